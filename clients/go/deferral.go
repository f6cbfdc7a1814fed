// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
)

// A write beyond these limits is sent at once. The cluster keeps the results of so many for a retry.
const (
	maxDeferredBytes  = 256 << 10
	maxDeferredWrites = 500
)

// errDeferredWrite replaces an error that may belong to an earlier statement than the one that would return it.
var errDeferredWrite = &Error{Message: "a deferred write failed; return this error, so that Transact runs the function again", kind: ErrConflict}

type (
	deferralKey struct{} // of the *deferral that Transact gives to BeginTx
	flushKey    struct{} // marks an Exec that only sends the pending writes
)

// A deferral holds the writes of one attempt of Transact until the transaction's next request.
// database/sql serializes its use, also through a Result.
type deferral struct {
	conn       *conn // nil outside the transaction
	ctx        context.Context
	statements []byte // encoded, so the application may reuse its arguments
	pending    []*deferredResult
	stopped    bool  // no further write may be deferred
	committing bool  // the function has returned
	failure    error // of a request with deferred writes, after which nothing may run
	unreported error // of the writes that were pending when the function rolled back
}

type deferredResult struct {
	result
	deferral *deferral // nil once the result is known
}

func (r *deferredResult) await() error {
	switch d := r.deferral; {
	case d == nil:
		return nil
	case d.conn == nil:
		return sql.ErrTxDone
	default:
		return d.conn.flush(d.ctx)
	}
}

func (r *deferredResult) LastInsertId() (int64, error) {
	err := r.await()
	return r.lastInsertID, err
}

func (r *deferredResult) RowsAffected() (int64, error) {
	err := r.await()
	return r.rowsAffected, err
}

// isDue reports whether the transaction has more to send or to report than its state shows.
func (d *deferral) isDue() bool { return d != nil && (len(d.pending) > 0 || d.failure != nil) }

// hasWord also finds a keyword in strings and comments.
func hasWord(query, keyword string) bool {
	isLetter := func(i int) bool { return i >= 0 && i < len(query) && ((query[i]|0x20)-'a' < 26 || query[i] == '_') }
	for i := range len(query) {
		if query[i]&^0x20 == keyword[0] && startsWith(query[i:], keyword) && !isLetter(i-1) && !isLetter(i+len(keyword)) {
			return true
		}
	}
	return false
}

func mayLock(query string) bool { return hasWord(query, "FOR") && hasWord(query, "UPDATE") }

// isPlain reports whether a query is one statement with one of these verbs, and has no FOR UPDATE.
func isPlain(query string, verbs ...string) bool {
	text := skipBlanks(query)
	for _, verb := range verbs {
		if startsWith(text, verb) {
			return !mayBeScript(text) && !mayLock(query)
		}
	}
	return false
}

func isPlainWrite(query string) bool { return isPlain(query, "INSERT", "UPDATE", "DELETE", "REPLACE") }

func (d *deferral) hasSpaceFor(query string, args []driver.NamedValue) bool {
	const maxOverhead = 50 // of a value; it covers a number or a time
	size := len(d.statements) + len(query)
	for _, arg := range args {
		size += len(arg.Name) + maxOverhead
		switch v := arg.Value.(type) {
		case string:
			size += len(v)
		case []byte:
			size += len(v)
		}
	}
	return size <= maxDeferredBytes && len(d.pending) < maxDeferredWrites
}

// deferExec returns neither a result nor an error if the statement must run now.
func (c *conn) deferExec(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	d := c.tx.deferral
	if ctx.Value(flushKey{}) != nil {
		return result{}, c.flush(ctx)
	}
	if !isPlainWrite(query) { // its row count is derived from the state before it
		return nil, c.flush(ctx)
	}
	if d.stopped || c.lost || hasWord(query, "RETURNING") || !d.hasSpaceFor(query, args) {
		return nil, nil
	}
	if err := c.prepareFor(ctx, query); err != nil || !c.state.mayDefer {
		return nil, err
	}
	statements, err := appendStatement(d.statements, query, args)
	if err != nil {
		return nil, err
	}
	c.checkout.statements++
	r := &deferredResult{deferral: d}
	d.statements, d.pending = statements, append(d.pending, r)
	return r, nil
}

// flush sends the pending writes alone.
func (c *conn) flush(ctx context.Context) error {
	if !c.tx.deferral.isDue() {
		return nil
	}
	return c.control(ctx, "")
}

// orderAfterDeferred sends the pending writes first, unless the statement's request can take them along.
func (c *conn) orderAfterDeferred(ctx context.Context, query string) error {
	d := c.tx.deferral
	if d.failure != nil {
		return errDeferredWrite
	}
	if query == "" || d.committing || isPlain(query, "SELECT", "WITH") || isPlainWrite(query) {
		return nil
	}
	// A write must take its row locks at once, and a function that has committed must not run again.
	staysOpen := isPlain(query, "RELEASE") || isPlain(query, "ROLLBACK") && hasWord(bare(query), "TO") || !mayLeave.MatchString(query)
	d.stopped = d.stopped || mayLock(query) || !staysOpen
	return c.flush(ctx)
}

// finish takes the outcome of the request that had the pending writes, and returns the error for the application.
func (d *deferral) finish(r *rows, err error) error {
	pending := d.pending
	d.statements, d.pending = d.statements[:0], nil
	if err == nil {
		err = r.firstError()
	}
	if err == nil && len(r.written) != len(pending) {
		err = &Error{Message: "malformed response: a result is missing", kind: ErrResultsLost}
	}
	if err == nil {
		for i, write := range pending {
			write.result, write.deferral = r.written[i], nil
		}
		return nil
	}
	if r != nil {
		r.Close()
	}
	if e, ok := errors.AsType[*Error](err); ok && needsRerun(e, d.committing) {
		err = errDeferredWrite
	}
	d.stopped, d.failure = true, err
	return err
}

// needsRerun is false for an error that any statement could have returned, or after which the writes may be committed.
func needsRerun(e *Error, committing bool) bool {
	switch e.kind {
	case ErrConflict, ErrLocked, ErrUnavailable, ErrOutcomeUnknown:
		return false
	case ErrResultsLost:
		return !committing
	}
	return e.Code != sqliteInterrupt || !strings.Contains(e.Message, " cancelled") // time limits have that code too
}
