// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
)

type stmt struct {
	conn *conn
	*statement
}

func (stmt) Close() error { return nil }

// NumInput leaves the check to bind, which also knows the names.
func (stmt) NumInput() int { return -1 }

func (s stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	if s.losesRows {
		return nil, errors.New("rqlited: a query after a write in one string returns no rows; nothing was applied; send them separately or use RETURNING")
	}
	r, err := s.conn.run(ctx, s.statement, args)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (s stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	r, err := s.conn.run(ctx, s.statement, args)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	out := result{returning: s.changesRows() && len(r.columns) > 0}
	if len(r.batches) > 0 && (s.changesRows() || s.verb == "") {
		out.lastInsertID, out.rowsAffected = r.batches[0].lastInsertID, r.batches[0].rowsAffected
	}
	row := make([]driver.Value, len(r.columns))
	for {
		if err := r.Next(row); err == io.EOF {
			return out, nil
		} else if err != nil {
			return nil, err
		}
		if out.returning {
			out.rowsAffected++
		}
	}
}

func (s stmt) Query(args []driver.Value) (driver.Rows, error) {
	return s.QueryContext(context.Background(), byPosition(args))
}

func (s stmt) Exec(args []driver.Value) (driver.Result, error) {
	return s.ExecContext(context.Background(), byPosition(args))
}

func byPosition(args []driver.Value) []driver.NamedValue {
	named := make([]driver.NamedValue, len(args))
	for i, value := range args {
		named[i] = driver.NamedValue{Ordinal: i + 1, Value: value}
	}
	return named
}
