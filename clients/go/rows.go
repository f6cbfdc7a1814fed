// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"reflect"
	"strings"

	"google.golang.org/grpc"
	pb "rqlited/rqlitev1"
)

// rows is the response stream of one call.
type rows struct {
	ctx     context.Context
	cancel  context.CancelFunc
	stream  grpc.ClientStream // nil after the status OK
	session *pb.Session
	batches []*pb.Result
	columns []*pb.Column
	isTime  []bool
}

// receive buffers one message, or all. The status is always read with the last
// message, so a complete call is not cancelled.
func (r *rows) receive(all bool) error {
	for {
		var message pb.Response
		if err := r.stream.RecvMsg(&message); err == io.EOF {
			r.stream = nil
			return nil
		} else if err != nil {
			return callError(err, r.stream.Trailer())
		}
		r.batches, r.session = append(r.batches, message.Results...), message.Session
		if !all && r.session == nil {
			return nil
		}
	}
}

// start reads the columns, and returns any statement error that has arrived.
func (r *rows) start() error {
	for _, batch := range r.batches {
		if e := batch.Error; e != nil {
			return sqliteError(int(e.SqliteCode), e.Message)
		}
		if r.columns == nil {
			r.columns = batch.Columns
		}
	}
	for i := range r.columns {
		name := r.ColumnTypeDatabaseTypeName(i)
		r.isTime = append(r.isTime, name == "DATE" || name == "DATETIME" || name == "TIMESTAMP")
	}
	return nil
}

// advance waits until the first batch has a row.
func (r *rows) advance() error {
	for {
		switch {
		case len(r.batches) > 0 && len(r.batches[0].PackedRows.GetKinds()) > 0:
			return nil
		case len(r.batches) > 0:
			if e := shift(&r.batches).Error; e != nil {
				return sqliteError(int(e.SqliteCode), e.Message)
			}
		case r.stream == nil:
			return io.EOF
		default:
			var e *Error
			if errors.As(r.receive(false), &e) {
				message := "the result is incomplete; run the query again: " + e.Message
				return &Error{Message: message, kind: ErrUnavailable, cause: contextError(r.ctx)}
			}
		}
	}
}

func (r *rows) Next(dest []driver.Value) error {
	if err := r.advance(); err != nil {
		return err
	}
	for i := range dest {
		if dest[i] = shiftPacked(r.batches[0].PackedRows); r.isTime[i] {
			dest[i] = parseTime(dest[i])
		}
	}
	return nil
}

func (r *rows) Close() error {
	r.cancel()
	return nil
}

func (r *rows) Columns() []string {
	names := make([]string, len(r.columns))
	for i, column := range r.columns {
		names[i] = column.Name
	}
	return names
}

func (r *rows) ColumnTypeDatabaseTypeName(i int) string {
	name, _, _ := strings.Cut(r.columns[i].DeclaredType, "(")
	return strings.ToUpper(strings.TrimSpace(name))
}

// ColumnTypeScanType follows https://sqlite.org/datatype3.html#determination_of_column_affinity.
func (r *rows) ColumnTypeScanType(i int) reflect.Type {
	has := func(part string) bool { return strings.Contains(r.ColumnTypeDatabaseTypeName(i), part) }
	switch {
	case r.isTime[i]:
		return reflect.TypeOf(sql.NullTime{})
	case has("INT"):
		return reflect.TypeOf(sql.NullInt64{})
	case has("CHAR"), has("CLOB"), has("TEXT"):
		return reflect.TypeOf(sql.NullString{})
	case has("BLOB"):
		return reflect.TypeOf([]byte{})
	case has("REAL"), has("FLOA"), has("DOUB"):
		return reflect.TypeOf(sql.NullFloat64{})
	case has("BOOL"):
		return reflect.TypeOf(sql.NullBool{})
	}
	return reflect.TypeOf(new(any)).Elem()
}

type result struct {
	lastInsertID, rowsAffected int64
	returning                  bool
}

func (r result) RowsAffected() (int64, error) { return r.rowsAffected, nil }

func (r result) LastInsertId() (int64, error) {
	if r.returning {
		return 0, errors.New("rqlited: there is no LastInsertId with RETURNING; use QueryRow")
	}
	return r.lastInsertID, nil
}
