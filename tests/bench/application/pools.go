package main

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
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
func open(driver, dsn string, connections int) pool {
	if driver == "pgxpool" {
		return openNative(dsn, connections)
	}
	db, err := sql.Open(driver, dsn)
	check(err)
	db.SetMaxIdleConns(connections)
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

func openNative(dsn string, connections int) pool {
	config, err := pgxpool.ParseConfig(dsn)
	check(err)
	config.MaxConns = int32(connections)
	db, err := pgxpool.NewWithConfig(ctx, config)
	check(err)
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
