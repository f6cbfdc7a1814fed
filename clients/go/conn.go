// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	pb "rqlited/rqlitev1"
)

// A conn never returns driver.ErrBadConn: database/sql would repeat a write without its idempotency key.
type conn struct {
	*transport
	settings    string
	busyTimeout time.Duration
	lastRowid   int64 // of the last insert; 0 if unknown
	tx          txState
}

type txState struct {
	token    string
	managed  bool // begun by BeginTx
	readOnly bool
	wrote    bool
	lost     bool // statements fail until rollback, so that no partial transaction commits
}

var (
	commitStatement   = &statement{sql: "COMMIT", verb: "COMMIT"}
	rollbackStatement = &statement{sql: "ROLLBACK", verb: "ROLLBACK"}
)

func milliseconds(d time.Duration) uint32 {
	return uint32(math.Max(0, math.Min(math.Ceil(float64(d)/float64(time.Millisecond)), math.MaxInt32)))
}

func (c *conn) request(ctx context.Context, s *statement, args []driver.NamedValue) (*pb.Request, error) {
	bound, err := s.bind(args)
	if err != nil {
		return nil, err
	}
	bound.Sql = c.withRowid(s)
	request := &pb.Request{
		Statements:      []*pb.Statement{bound},
		Session:         &pb.Session{Transaction: c.tx.token, Settings: c.settings},
		Begin:           s.verb == "BEGIN",
		Level:           c.Level,
		FreshnessMs:     milliseconds(c.Freshness),
		FreshnessStrict: c.FreshnessStrict,
		DbTimeoutMs:     milliseconds(c.StatementTimeout),
		BusyTimeoutMs:   int32(milliseconds(c.busyTimeout)),
		Packed:          true,
	}
	if c.busyTimeout < 0 {
		request.BusyTimeoutMs = -1
	}
	if level, ok := ctx.Value(levelKey{}).(Level); ok {
		request.Level = level
	}
	if c.tx.token == "" && !request.Begin && !s.reads() {
		var key [16]byte
		_, err = rand.Read(key[:])
		request.IdempotencyKey = hex.EncodeToString(key[:])
	}
	return request, err
}

func (c *conn) call(ctx context.Context, query bool, request *pb.Request) (*rows, error) {
	message, err := proto.Marshal(request)
	if err == nil {
		err = c.connect(ctx)
	}
	if err != nil {
		return nil, err
	}
	method := pb.Database_Execute_FullMethodName
	if query {
		method = pb.Database_Query_FullMethodName
	}
	call := c.start(ctx, method, message)
	r := &rows{ctx: ctx, call: call}
	if err := r.receive(!query || request.Begin || c.tx.token != ""); err != nil {
		return nil, err
	}
	c.noteLeader(call, request.Level)
	call.MaxSilence = longSilence
	return r, nil
}

func (c *conn) route(ctx context.Context, s *statement, request *pb.Request) (*rows, error) {
	r, err := c.call(ctx, s.reads() || c.tx.readOnly, request)
	if errors.Is(err, ErrAccessDenied) {
		switch s.verb { // a user who may only query can run these too
		case "BEGIN", "COMMIT", "ROLLBACK", "ROLLBACK TO", "SAVEPOINT", "RELEASE", "PRAGMA":
			return c.call(ctx, true, request)
		}
	}
	return r, err
}

func (c *conn) send(ctx context.Context, s *statement, args []driver.NamedValue) (r *rows, err error) {
	if c.tx.lost {
		return nil, &Error{Message: "the transaction was aborted; roll back and retry it", kind: ErrConflict}
	}
	if c.tx.managed && c.tx.token == "" {
		return nil, sql.ErrTxDone
	}
	request, err := c.request(ctx, s, args)
	if err != nil {
		return nil, err
	}
	err = c.retry(ctx, s.verb == "COMMIT" || request.IdempotencyKey != "", func() (err error) {
		r, err = c.route(ctx, s, request)
		return err
	})
	if errors.Is(err, ErrConstraint) { // ROLLED_BACK ends the transaction, and Commit must fail
		c.tx.token, c.tx.wrote = "", true
	}
	if err != nil {
		c.tx.lost = c.tx.token != "" && !errors.Is(err, ErrAccessDenied)
		return nil, err
	}
	if r.session != nil {
		c.tx.token, c.settings = r.session.Transaction, r.session.Settings
	}
	c.tx.wrote = !request.Begin && (c.tx.wrote || !s.reads())
	if err := r.start(); err != nil {
		r.Close()
		return nil, err
	}
	c.trackRowid(s, r)
	return r, nil
}

func (c *conn) run(ctx context.Context, s *statement, args []driver.NamedValue) (*rows, error) {
	open := c.tx.token != ""
	switch {
	case s.verb == "BEGIN" && open:
		return nil, sqliteError(1, "cannot start a transaction within a transaction")
	case s.verb == "SAVEPOINT" && !open:
		return nil, errors.New("rqlited: SAVEPOINT needs an open transaction; use BeginTx")
	case s.verb == "COMMIT" && open && !c.tx.managed:
		return &rows{}, tx{c, ctx}.Commit()
	case s.verb == "ROLLBACK" && open && !c.tx.managed:
		return &rows{}, tx{c, ctx}.Rollback()
	case s.verb == "PRAGMA" && len(s.tokens) > 3 && strings.EqualFold(s.tokens[1], "busy_timeout"):
		if wait, err := parseWait(s.tokens[3] + "ms"); err == nil {
			c.busyTimeout = wait
		}
	case s.verb == "PRAGMA" && len(s.tokens) == 2 && strings.EqualFold(s.tokens[1], "busy_timeout") && c.busyTimeout != 0:
		// The server does not keep the value, but echoes an assignment.
		s = &statement{sql: fmt.Sprintf("PRAGMA busy_timeout=%d", milliseconds(c.busyTimeout)), verb: s.verb}
	}
	return c.send(ctx, s, args)
}

// Prepare needs no request: each execution sends the SQL.
func (c *conn) Prepare(query string) (driver.Stmt, error) {
	s, err := scan(query)
	return stmt{c, s}, err
}

// Ping checks that the cluster serves this user at the configured read level.
func (c *conn) Ping(ctx context.Context) error {
	r, err := c.send(ctx, &statement{sql: "PRAGMA user_version", verb: "PRAGMA"}, nil)
	if err != nil {
		return err
	}
	return r.Close()
}

func (c *conn) Close() error {
	defer c.disconnect()
	return tx{conn: c}.Rollback()
}

func (c *conn) Begin() (driver.Tx, error) {
	return c.BeginTx(context.Background(), driver.TxOptions{})
}

// BeginTx accepts every isolation level, since transactions are serializable.
func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	begin := &statement{sql: "BEGIN", verb: "BEGIN"}
	if !options.ReadOnly && (c.Immediate || ctx.Value(immediateKey{}) != nil) {
		begin.sql = "BEGIN IMMEDIATE"
	}
	if sql.IsolationLevel(options.Isolation) == sql.LevelLinearizable {
		ctx = WithLevel(ctx, Linearizable)
	}
	if _, err := c.run(ctx, begin, nil); err != nil {
		return nil, err
	}
	c.tx.managed, c.tx.readOnly = true, options.ReadOnly
	return tx{c, ctx}, nil
}

type tx struct {
	conn *conn
	ctx  context.Context
}

// Commit always ends the transaction, as database/sql assumes.
func (t tx) Commit() error {
	defer t.Rollback()
	if state := t.conn.tx; !state.wrote && !state.lost {
		return nil
	}
	_, err := t.conn.send(t.ctx, commitStatement, nil)
	return err
}

// Rollback never fails: a transaction that the request does not reach expires on the server.
func (t tx) Rollback() error {
	c := t.conn
	ctx, cancel := context.WithTimeout(context.Background(), c.ConnectTimeout)
	defer cancel()
	// Without its request number, the token is valid even if a response was missed.
	if token, _, _ := strings.Cut(c.tx.token, "."); token != "" && c.connect(ctx) == nil {
		_, _ = c.route(ctx, rollbackStatement, &pb.Request{
			Statements: []*pb.Statement{{Sql: rollbackStatement.sql}},
			Session:    &pb.Session{Transaction: token},
		})
	}
	c.tx = txState{}
	return nil
}
