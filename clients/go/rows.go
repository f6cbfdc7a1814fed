// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"database/sql/driver"
	"io"
	"time"

	"rqlited/internal/rpc"
)

// In a transaction, a result of up to this size is read at once, so that a broken call can be retried.
const prefetchBytes = 4 << 20

const drainTime = 20 * time.Second

// errInterrupted means that a context ended, and that the call is still open.
var errInterrupted = &Error{}

// rows is the response stream of one call.
type rows struct {
	columns
	ctx       context.Context
	conn      *conn
	call      *rpc.Call // nil after its end
	batches   []batch
	received  int       // bytes
	state     connState // from the last message
	stateless bool
	lazyBegin bool // the request's first statement is the driver's BEGIN
	began     bool // which succeeded
	failed    bool
	deferred  int      // writes that follow it, or begin the request
	written   []result // of those that have succeeded

	// reusable is the call whose buffer the batches point into, until the application gets a blob from it.
	reusable *rpc.Call
	// What a short result needs is allocated with the rows.
	batchStorage  [1]batch
	columnStorage [8]*column
}

// receive buffers one message. The status is read with the last message, so a complete call is not cancelled.
func (r *rows) receive(ctx context.Context) *Error {
	for call := r.call; ; {
		message, err := call.Receive(ctx)
		if err == rpc.ErrInterrupted {
			return errInterrupted
		}
		if err == io.EOF && r.state.known() {
			r.call = nil
			return nil
		}
		if err == io.EOF || err == nil && (r.state.known() || !r.parse(message)) {
			err = errMalformed
		}
		if err != nil {
			call.Cancel()
			e := callError(err, call)
			r.call, r.failed, e.final = nil, true, r.state.final
			return e
		}
		if r.received += len(message); !r.state.known() {
			return nil
		}
	}
}

// prefetch reads until rows may be returned. A write in autocommit is acknowledged only by the call's status.
func (r *rows) prefetch(inTransaction bool) *Error {
	for {
		err := r.receive(r.ctx)
		if r.call == nil || r.columns != nil && (r.stateless || inTransaction && r.received > prefetchBytes) {
			return err
		}
	}
}

func (r *rows) incomplete(reason string) *Error {
	return &Error{Message: "the result is incomplete; run the query again: " + reason, kind: ErrUnavailable, cause: rpc.ContextError(r.ctx)}
}

// fetch buffers one more message of a result that is being returned, or its failure.
// It returns false if the context ended and the call is still open.
func (r *rows) fetch(ctx context.Context) (ok bool) {
	e := r.receive(ctx)
	if e == errInterrupted {
		return false
	}
	if e != nil {
		if e.Code == 0 && e.kind != ErrConflict {
			e = r.incomplete(e.Message)
		}
		r.batches = append(r.batches, batch{err: e})
	}
	if c := r.conn; r.call == nil && c.streaming == r {
		c.streaming = nil
		if c.adopt(r); e != nil {
			c.fail(e)
			c.tx.done = c.tx.done || c.tx.begin != "" // the rows came from a snapshot that cannot be continued
		}
	}
	return true
}

func (r *rows) parse(message []byte) (ok bool) {
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case 1<<3 | delimited:
			var b batch
			if r.columns == nil {
				b.columns = r.columnStorage[:0]
			}
			f.bad = !b.parse(f.bytes, r.conn.columns) || !r.add(b)
		case 3<<3 | delimited:
			f.bad = !r.state.parse(f.bytes)
		case 5<<3 | varint:
			r.stateless = r.stateless || f.number != 0
		}
	}
	return !f.bad
}

func (r *rows) add(b batch) (ok bool) {
	if r.lazyBegin && b.statement == 0 && b.err == nil {
		r.began = true
		return len(b.kinds) == 0
	}
	if len(r.written) < r.deferred && b.err == nil {
		r.written = append(r.written, b.written)
		return len(b.columns) == 0
	}
	if r.columns == nil && len(b.columns) > 0 {
		r.columns = b.columns
	}
	if len(b.kinds) > 0 && (len(r.columns) == 0 || len(b.kinds)%len(r.columns) != 0) {
		return false
	}
	if len(b.kinds) > 0 || b.err != nil {
		r.batches, r.failed = append(r.batches, b), r.failed || b.err != nil
	}
	return true
}

// firstError returns any statement error that has arrived.
func (r *rows) firstError() error {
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
		case !r.fetch(r.ctx):
			return r.incomplete(r.ctx.Err().Error())
		}
	}
}

// discard skips rows until io.EOF or another error.
func (r *rows) discard() error {
	for {
		if err := r.advance(); err != nil {
			return err
		}
		r.batches[0].kinds = nil
	}
}

func (r *rows) Next(dest []driver.Value) error {
	if err := r.advance(); err != nil {
		return err
	}
	if r.batches[0].lists[kindBlob] != nil {
		r.reusable = nil
	}
	for i := range dest {
		if dest[i] = r.batches[0].shift(); r.columns[i].isTime {
			dest[i] = parseTime(dest[i])
		}
		if r.conn.ConvertIntegers {
			dest[i] = convertInteger(dest[i], r.columns[i])
		}
	}
	return nil
}

// Close reads a result in a transaction to its end, because cancelling it would abort the transaction.
// If the context has ended, that is left to the next request.
func (r *rows) Close() (err error) {
	for r.conn.streaming == r {
		if r.ctx.Err() != nil {
			return nil
		}
		if e := r.discard(); e != io.EOF {
			err = e
		}
	}
	if r.call != nil {
		r.call.Cancel()
	} else if r.reusable != nil {
		r.conn.spare, r.reusable, r.batches = r.reusable, nil, nil
	}
	return err
}

type result struct{ lastInsertID, rowsAffected int64 }

func (r result) LastInsertId() (int64, error) { return r.lastInsertID, nil }

func (r result) RowsAffected() (int64, error) { return r.rowsAffected, nil }
