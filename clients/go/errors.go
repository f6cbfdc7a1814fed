// SPDX-License-Identifier: MIT

package rqlited

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"rqlited/internal/rpc"
)

// The kinds of *Error, for errors.Is.
var (
	// ErrConstraint means that a statement violated a constraint.
	ErrConstraint = errors.New("constraint violation")
	// ErrConflict means that nothing of the transaction was applied. Retry all of it.
	ErrConflict = errors.New("transaction conflict")
	// ErrLocked means that the wait for the write lease or a row lock timed out, or NOWAIT found a lock.
	ErrLocked = errors.New("database is locked")
	// ErrUnavailable means that no node completed the request. Nothing was applied.
	ErrUnavailable = errors.New("nothing was applied")
	// ErrOutcomeUnknown means that a write must be checked before it is repeated.
	ErrOutcomeUnknown = errors.New("the write may have been applied")
	// ErrResultsLost means that the request ran, but its results are incomplete.
	ErrResultsLost = errors.New("results lost")
	// ErrAccessDenied means wrong credentials or a missing permission.
	ErrAccessDenied = errors.New("access denied")
	// ErrPositionUnavailable means that no node has that position of the change stream.
	ErrPositionUnavailable = errors.New("position unavailable")
)

const (
	sqliteBusy       = 5
	sqliteInterrupt  = 9
	sqliteConstraint = 19
	sqliteAuth       = 23
	sqliteRange      = 25
)

// Error is the failure of a statement or request.
type Error struct {
	Code         int // SQLite's primary result code, or 0 if the failure is not SQLite's
	ExtendedCode int // such as 2067 for SQLITE_CONSTRAINT_UNIQUE
	Message      string
	kind, cause  error
	network      error // why the call ended without a status
	status       codes.Code
	final        bool // no retry can resolve the outcome
}

func (e *Error) Error() string { return "rqlited: " + e.Message }

// Is reports whether target is the kind of this error.
func (e *Error) Is(target error) bool { return target == e.kind }

// Unwrap returns the context's error, if that ended the request.
func (e *Error) Unwrap() error { return e.cause }

func sqliteError(code int, message string) *Error {
	e := &Error{Code: code & 0xff, ExtendedCode: code, Message: message}
	switch e.Code {
	case sqliteBusy:
		e.kind = ErrLocked
	case sqliteConstraint:
		e.kind = ErrConstraint
	case sqliteAuth: // also the code of statements that no user may run
		if strings.Contains(message, " needs the permission ") {
			e.kind = ErrAccessDenied
		}
	}
	return e
}

var argumentCount = regexp.MustCompile(`^.* args to execute query: want (\d+) got (\d+)$`)

// bindingMessage puts the server's binding errors in this driver's words, which programs may match.
func bindingMessage(text string) string {
	text = argumentCount.ReplaceAllString(text, "expected $1 positional arguments, got $2")
	return strings.Replace(text, "no value for the parameter", "missing argument for", 1)
}

var rejections = map[codes.Code]error{
	codes.Unauthenticated:  ErrAccessDenied,
	codes.PermissionDenied: ErrAccessDenied,
	codes.OutOfRange:       ErrPositionUnavailable,
}

func networkError(err error) *Error {
	switch err {
	case rpc.ErrRefused:
		return &Error{Message: err.Error(), kind: ErrUnavailable, network: err}
	case rpc.HTTPStatus("413"):
		return &Error{Message: "the request is too large (HTTP status 413); send less at once, or raise the proxy's limit", network: err}
	}
	return &Error{Message: err.Error(), kind: ErrOutcomeUnknown, network: err}
}

func callError(err error, call *rpc.Call) *Error {
	status, ok := err.(*rpc.Status)
	if !ok {
		return networkError(err)
	}
	e := &Error{Message: status.Message, kind: ErrOutcomeUnknown, status: codes.Code(status.Code)}
	if e.status == codes.Unimplemented {
		e.Message, e.kind = "the node is too old for this driver; upgrade the servers first: "+e.Message, ErrUnavailable
		return e
	}
	switch call.Trailer("rqlite-error") {
	case "NOT_EXECUTED":
		e.kind = ErrUnavailable
	case "REJECTED":
		e.kind = rejections[e.status]
	case "CONFLICT":
		e.kind = ErrConflict
	case "EXECUTED":
		e.kind = ErrResultsLost
	case "LOCKED":
		return sqliteError(sqliteBusy, e.Message)
	case "ROLLED_BACK":
		code, _ := strconv.Atoi(call.Trailer("rqlite-sqlite-code"))
		return sqliteError(code, e.Message)
	}
	return e
}
