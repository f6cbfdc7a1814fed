// Runs the lines of ordinary_sql.py, and prints each statement with its result.
package main

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"rqlited"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func parse(field string) any {
	switch text := field[1:]; field[0] {
	case 'i':
		return must(strconv.ParseInt(text, 10, 64))
	case 'r':
		return must(strconv.ParseFloat(text, 64))
	case 't':
		return string(must(hex.DecodeString(text)))
	case 'b':
		return must(hex.DecodeString(text))
	}
	return nil
}

func read(conn *sql.Conn, query string, args []any) error {
	rows, err := conn.QueryContext(context.Background(), query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	var targets []any
	for _, column := range must(rows.ColumnTypes()) {
		fmt.Printf("%q %q %v, ", column.Name(), column.DatabaseTypeName(), column.ScanType())
		targets = append(targets, new(any))
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		for _, target := range targets {
			fmt.Printf("%T %#[1]v, ", *target.(*any))
		}
	}
	return rows.Err()
}

func write(conn *sql.Conn, query string, args []any) error {
	result, err := conn.ExecContext(context.Background(), query, args...)
	if err == nil {
		fmt.Print(must(result.LastInsertId()), must(result.RowsAffected()))
	}
	return err
}

func run(conn *sql.Conn, kind, query string, args ...any) {
	send, failure := write, &rqlited.Error{}
	if kind == "read" {
		send = read
	}
	fmt.Print(query, "\t")
	err := send(conn, query, args)
	isSQL := errors.As(err, &failure)
	fmt.Println("", err, isSQL, failure.ExtendedCode)
}

func main() {
	db := must(sql.Open("rqlited", "rqlited://"+os.Args[1]))
	defer db.Close()
	conn := must(db.Conn(context.Background()))
	defer conn.Close()
	for _, line := range strings.Split(strings.TrimSpace(string(must(io.ReadAll(os.Stdin)))), "\n") {
		fields := strings.Split(line, "\t")
		var args []any
		for _, field := range fields[2:] {
			args = append(args, parse(field))
		}
		run(conn, fields[0], fields[1], args...)
	}
	moment := time.Date(2024, 2, 29, 1, 2, 3, 456789012, time.FixedZone("", 7200))
	for _, value := range []any{true, false, float32(0.1), uint8(200), []byte(nil), sql.NullString{}, moment, moment.UTC()} {
		run(conn, "write", "INSERT INTO log VALUES(:b), (@a)", sql.Named("a", value), sql.Named("b", 1))
	}
}
