// Runs the functions of ../../deferral_scripts.py. Usage: deferral DSN deferred|plain.
// It reads one function and prints its outcome per line, as JSON.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"os"

	"rqlited"
)

type step struct {
	SQL, Read string
	Args      []any
	Catch     bool
	HasID     bool `json:"has_id"`
}

type outcome struct {
	Values []any  `json:"values"`
	Error  string `json:"error"`
	Runs   int    `json:"runs"`
}

type run struct {
	outcome
	unread map[string][]func() error // by step.Read
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func (r *run) query(tx *sql.Tx, s step) error {
	var value any
	err := tx.QueryRow(s.SQL, s.Args...).Scan(&value)
	if err == nil {
		r.Values = append(r.Values, value)
	}
	return err
}

func (r *run) exec(tx *sql.Tx, s step) error {
	var buffer []byte
	args := append([]any(nil), s.Args...)
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			buffer = []byte(text)
			args[i] = buffer
		}
	}
	result, err := tx.Exec(s.SQL, args...)
	clear(buffer)
	if err != nil {
		return err
	}
	r.unread[s.Read] = append(r.unread[s.Read], func() error {
		count, err := result.RowsAffected()
		if r.Values = append(r.Values, count); err == nil && s.HasID {
			id, err := result.LastInsertId()
			r.Values = append(r.Values, id)
			return err
		}
		return err
	})
	return r.read("now")
}

func (r *run) read(when string) error {
	for _, read := range r.unread[when] {
		if err := read(); err != nil {
			return err
		}
	}
	delete(r.unread, when)
	return nil
}

func (r *run) work(tx *sql.Tx, steps []step) error {
	*r = run{outcome{Values: []any{}, Runs: r.Runs + 1}, map[string][]func() error{}}
	for _, s := range steps {
		var err error
		switch s.Read {
		case "raise":
			if len(steps)%2 == 0 {
				check(tx.Rollback())
			}
			return errors.New("the function failed")
		case "row":
			err = r.query(tx, s)
		default:
			err = r.exec(tx, s)
		}
		if err != nil && !s.Catch {
			return err
		} else if err != nil {
			r.Values = append(r.Values, err.Error())
		}
	}
	return r.read("last")
}

func plain(_ context.Context, db *sql.DB, work func(*sql.Tx) error) error {
	tx, err := db.Begin()
	check(err)
	defer tx.Rollback()
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

func main() {
	db, err := sql.Open("rqlited", os.Args[1])
	check(err)
	db.SetMaxOpenConns(1)
	transact := rqlited.Transact
	if os.Args[2] == "plain" {
		transact = plain
	}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var steps []step
		var r run
		check(input.Decode(&steps))
		if err := transact(context.Background(), db, func(tx *sql.Tx) error { return r.work(tx, steps) }); err != nil {
			r.Error = err.Error()
		}
		check(r.read("afterwards"))
		check(json.NewEncoder(os.Stdout).Encode(r.outcome))
	}
}
