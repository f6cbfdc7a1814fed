// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"

	"google.golang.org/protobuf/proto"
	"rqlited/internal/rpc"
	pb "rqlited/rqlitev1"
)

// rows is the response stream of one call.
type rows struct {
	ctx     context.Context
	call    *rpc.Call // nil after the status OK
	session *pb.Session
	batches []batch
	columns
}

// receive buffers one message, or all. The status is always read with the last
// message, so a complete call is not cancelled.
func (r *rows) receive(all bool) *Error {
	for {
		message, err := r.call.Receive(r.ctx)
		if err == io.EOF && r.session != nil {
			r.call = nil
			return nil
		}
		if err == io.EOF || err == nil && !r.parse(message) {
			err = errMalformed
		}
		if err != nil {
			r.call.Cancel()
			return callError(err, r.call)
		}
		if !all && r.session == nil {
			return nil
		}
	}
}

func (r *rows) parse(message []byte) (ok bool) {
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case 1<<3 | delimited:
			var b batch
			if f.bad = !b.parse(f.bytes); r.columns == nil {
				r.columns = b.columns
			}
			f.bad = f.bad || len(b.kinds) > 0 && (len(r.columns) == 0 || len(b.kinds)%len(r.columns) != 0)
			r.batches = append(r.batches, b)
		case 2<<3 | delimited:
			r.session = &pb.Session{}
			f.bad = proto.Unmarshal(f.bytes, r.session) != nil
		}
	}
	return !f.bad
}

// start returns any statement error that has arrived.
func (r *rows) start() error {
	for i := range r.batches {
		if e := r.batches[i].err; e != nil {
			return e
		}
	}
	return nil
}

// advance waits until the first batch has a row.
func (r *rows) advance() error {
	for {
		switch {
		case len(r.batches) > 0 && len(r.batches[0].kinds) > 0:
			return nil
		case len(r.batches) > 0:
			if e := shift(&r.batches).err; e != nil {
				return e
			}
		case r.call == nil:
			return io.EOF
		default:
			if e := r.receive(false); e != nil {
				message := "the result is incomplete; run the query again: " + e.Message
				return &Error{Message: message, kind: ErrUnavailable, cause: rpc.ContextError(r.ctx)}
			}
		}
	}
}

func (r *rows) Next(dest []driver.Value) error {
	if err := r.advance(); err != nil {
		return err
	}
	for i := range dest {
		if dest[i] = r.batches[0].shift(); r.columns[i].isTime {
			dest[i] = parseTime(dest[i])
		}
	}
	return nil
}

func (r *rows) Close() error {
	if r.call != nil {
		r.call.Cancel()
	}
	return nil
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
