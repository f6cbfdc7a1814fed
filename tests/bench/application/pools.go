package main

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"

	"rqlited"
)

var ctx = context.Background()

// rows close themselves after the last one.
type rows interface {
	Next() bool
	Scan(...any) error
	Err() error
}

type session interface {
	exec(text string, args []any) error
	query(text string, args []any) (rows, error)
}

type pool struct {
	session
	transact func(work func(session) error) error
}

// open accepts the name of a database/sql driver, or "pgxpool" for pgx's native interface.
// If deferred, a transaction's writes travel with its next query or its commit.
func open(driver, dsn string, connections int, deferred bool) pool {
	if driver == "pgxpool" {
		return openNative(dsn, connections, deferred)
	}
	db, err := sql.Open(driver, dsn)
	check(err)
	db.SetMaxIdleConns(connections)
	if deferred {
		return pool{standard{db}, func(work func(session) error) error {
			return rqlited.Transact(ctx, db, func(tx *sql.Tx) error { return work(standard{tx}) })
		}}
	}
	return pool{standard{db}, func(work func(session) error) error {
		tx, err := db.Begin()
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := work(standard{tx}); err != nil {
			return err
		}
		return tx.Commit()
	}}
}

type standard struct {
	db interface {
		Exec(string, ...any) (sql.Result, error)
		Query(string, ...any) (*sql.Rows, error)
	}
}

func (s standard) exec(text string, args []any) error {
	_, err := s.db.Exec(text, args...)
	return err
}

func (s standard) query(text string, args []any) (rows, error) { return s.db.Query(text, args...) }

func openNative(dsn string, connections int, deferred bool) pool {
	config, err := pgxpool.ParseConfig(dsn)
	check(err)
	config.MaxConns = int32(connections)
	db, err := pgxpool.NewWithConfig(ctx, config)
	check(err)
	if deferred {
		return pool{native{db}, func(work func(session) error) error {
			return db.AcquireFunc(ctx, func(conn *pgxpool.Conn) error { return (&pipeline{conn: conn}).transact(work) })
		}}
	}
	return pool{native{db}, func(work func(session) error) error {
		return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error { return work(native{tx}) })
	}}
}

type native struct {
	db interface {
		Exec(context.Context, string, ...any) (pgconn.CommandTag, error)
		Query(context.Context, string, ...any) (pgx.Rows, error)
	}
}

func (n native) exec(text string, args []any) error {
	_, err := n.db.Exec(ctx, text, args...)
	return err
}

func (n native) query(text string, args []any) (rows, error) { return n.db.Query(ctx, text, args...) }

// A pipeline gives PostgreSQL the same round trips as rqlited.Transact has.
type pipeline struct {
	conn    *pgxpool.Conn
	pending pgx.Batch
	results pgx.BatchResults // of the last round trip
}

func (p *pipeline) exec(text string, args []any) error {
	p.pending.Queue(text, args...)
	return nil
}

func (p *pipeline) query(text string, args []any) (rows, error) {
	if err := p.send(text, args); err != nil {
		return nil, err
	}
	return p.results.Query()
}

// send adds a last statement to the pending ones, and reads all results but that one's.
func (p *pipeline) send(text string, args []any) (err error) {
	if p.results != nil {
		if err := p.results.Close(); err != nil {
			return err
		}
	}
	batch := p.pending
	p.pending = pgx.Batch{}
	batch.Queue(text, args...)
	p.results = p.conn.SendBatch(ctx, &batch)
	for i := 1; i < batch.Len() && err == nil; i++ {
		_, err = p.results.Exec()
	}
	return err
}

// transact needs no rollback: the pool closes a connection that returns in a transaction.
func (p *pipeline) transact(work func(session) error) error {
	p.pending.Queue("BEGIN")
	if err := work(p); err != nil {
		return err
	}
	if err := p.send("COMMIT", nil); err != nil {
		return err
	}
	return p.results.Close()
}
