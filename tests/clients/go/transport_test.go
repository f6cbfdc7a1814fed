// The tests in this file need no node.
package app

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/jmoiron/sqlx"
	"golang.org/x/net/http2"
	"google.golang.org/protobuf/proto"
	"rqlited"
	pb "rqlited/rqlitev1"
)

const noRetries = "?retry_timeout=0"

var (
	message = response(&pb.PackedRows{Kinds: []byte{1, 3, 2, 4}, Integers: []int64{-300}, Texts: []string{"x"}, Reals: []float64{0.5}, Blobs: [][]byte{{'y'}}})
	body    = prefixed(message)
)

func succeed(x exchange) { x.reply(body) }

func mockDB(t *testing.T, dsn string) *sqlx.DB {
	db := sqlx.MustOpen("rqlited", dsn)
	t.Cleanup(func() { db.Close() })
	return db
}

// read checks that a query returns an error or all rows of body.
func read(t *testing.T, db *sqlx.DB) error {
	t.Helper()
	var rows []struct{ A, B string }
	err := db.Select(&rows, "SELECT a, b FROM t")
	if err == nil {
		equal(t, rows, []struct{ A, B string }{{"-300", "x"}, {"0.5", "y"}})
	}
	return err
}

func TestEveryTruncationIsAnError(t *testing.T) {
	frames := func(x exchange) []byte {
		var out bytes.Buffer
		x.Framer = http2.NewFramer(&out, nil)
		succeed(x)
		return out.Bytes()
	}
	check := func(size int, respond func(exchange)) {
		db := mockDB(t, startMock(t, respond).address+noRetries)
		for cut := 0; cut < size; cut++ {
			is(t, read(t, db), rqlited.ErrUnavailable)
		}
		is(t, read(t, db), nil)
	}
	check(len(message), func(x exchange) { x.reply(prefixed(message[:x.number-1])) })
	check(len(body), func(x exchange) { x.reply(body[:x.number-1]) })
	check(len(frames(exchange{id: 1})), func(x exchange) {
		x.socket.Write(frames(x)[:x.number-1])
		x.socket.CloseWrite()
	})
}

func TestMalformedResponsesAreErrors(t *testing.T) {
	rows := func(kinds string, integers ...int64) func(exchange) {
		return func(x exchange) {
			x.reply(prefixed(response(&pb.PackedRows{Kinds: []byte(kinds), Integers: integers})))
		}
	}
	for name, respond := range map[string]func(exchange){
		"missing value":  rows("\x01\x03", 1),
		"extra value":    rows("\x01\x00", 1, 2),
		"half a row":     rows("\x01", 1),
		"unknown kind":   rows("\x00\x09"),
		"compressed":     func(x exchange) { x.reply(append([]byte{1}, body[1:]...)) },
		"huge length":    func(x exchange) { x.reply([]byte{0, 255, 255, 255, 255}) },
		"no trailers":    func(x exchange) { x.begin(body); x.WriteData(x.id, true, nil) },
		"no status":      func(x exchange) { x.begin(body); x.headers(true, "a", "b") },
		"invalid status": func(x exchange) { x.begin(body); x.headers(true, "grpc-status", "x") },
		"open trailers":  func(x exchange) { x.begin(body); x.headers(false, "grpc-status", "0") },
		"no headers":     func(x exchange) { x.WriteData(x.id, false, body) },
		"reset":          func(x exchange) { x.begin(body); x.WriteRSTStream(x.id, http2.ErrCodeNo) },
		"late refusal":   func(x exchange) { x.begin(body); x.WriteGoAway(0, http2.ErrCodeNo, nil) },
		"other stream":   func(x exchange) { x.id += 2; succeed(x) },
		"invalid HPACK":  func(x exchange) { x.WriteRawFrame(http2.FrameHeaders, http2.FlagHeadersEndHeaders, x.id, []byte{0xfe}) },
		"error page":     func(x exchange) { x.headers(false, ":status", "502") },
		"HTTP 1":         func(x exchange) { io.WriteString(x.socket, "HTTP/1.1 400 Bad Request\r\n\r\n") },
	} {
		t.Run(name, func(t *testing.T) {
			db := mockDB(t, startMock(t, respond).address+noRetries)
			is(t, read(t, db), rqlited.ErrUnavailable)
			is(t, errorOf(db.Exec(insert, 1)), rqlited.ErrOutcomeUnknown)
		})
	}
}

func TestOversizedRequestIsNotRetried(t *testing.T) {
	proxy := startMock(t, func(x exchange) { x.headers(true, ":status", "413") })
	err := errorOf(mockDB(t, proxy.address).Exec(insert, make([]byte, 2<<20)))
	fails(t, err, "too large")
	equal(t, errors.Is(err, rqlited.ErrOutcomeUnknown), false)
	equal(t, proxy.calls.Load(), int32(1))
}

func TestClosingConnectionsNeedNoRetries(t *testing.T) {
	closed := make(chan error)
	node := startMock(t, func(x exchange) {
		switch x.number {
		case 1:
			x.WriteGoAway(x.id-2, http2.ErrCodeNo, nil)
		case 2:
			x.WriteGoAway(math.MaxInt32, http2.ErrCodeNo, nil)
			x.WritePing(false, [8]byte{})
			x.awaitPing()
			x.WriteGoAway(x.id, http2.ErrCodeNo, nil)
			succeed(x)
		case 3:
			succeed(x)
			closed <- x.socket.CloseWrite()
		default:
			succeed(x)
		}
	})
	db := mockDB(t, node.address+noRetries)
	is(t, read(t, db), nil)
	is(t, read(t, db), nil)
	is(t, <-closed, nil)
	time.Sleep(10 * time.Millisecond) // only a connection that has been idle is checked
	is(t, read(t, db), nil)
	equal(t, node.calls.Load(), int32(4))
}

func TestPingsDistinguishSlowNodesFromFrozenOnes(t *testing.T) {
	slow := startMock(t, func(x exchange) {
		for i := 0; i < 4; i++ {
			x.awaitPing()
		}
		succeed(x)
	})
	result := make(chan error)
	go func() { result <- read(t, mockDB(t, slow.address)) }()

	frozen := startMock(t, func(x exchange) { io.Copy(io.Discard, x.socket) })
	db := mockDB(t, frozen.address+","+startMock(t, succeed).address)
	idle := must(db.Conn(ctx))
	is(t, read(t, db), nil)
	is(t, errorOf(idle.ExecContext(ctx, insert, 1)), nil)
	equal(t, frozen.calls.Load(), int32(1))
	is(t, <-result, nil)
	equal(t, slow.calls.Load(), int32(1))
}

func TestCancellationInterruptsAWrite(t *testing.T) {
	for _, size := range []int{1, 1 << 20} { // waits for the response, or for the window
		cancellable, cancel := context.WithCancel(ctx)
		node := startMock(t, func(exchange) { cancel() })
		err := errorOf(mockDB(t, node.address).ExecContext(cancellable, insert, make([]byte, size)))
		is(t, err, context.Canceled)
		is(t, err, rqlited.ErrOutcomeUnknown)
	}
}

func TestATimeoutLeavesOnlyANodeThatServesNoOtherCall(t *testing.T) {
	for busy, moved := range map[bool]int32{true: 0, false: 1} {
		arrived, result := make(chan bool), make(chan error)
		node, other := startMock(t, func(x exchange) {
			if x.number == 1 {
				close(arrived)
			} else {
				succeed(x)
			}
		}), startMock(t, succeed)
		db := mockDB(t, node.address+","+other.address)
		conn := must(db.Conn(ctx))
		cancellable, cancel := context.WithCancel(ctx)
		go func() { result <- errorOf(conn.ExecContext(cancellable, insert, 1)) }()
		if <-arrived; busy {
			is(t, read(t, db), nil)
		}
		cancel()
		is(t, <-result, rqlited.ErrOutcomeUnknown)
		is(t, errorOf(conn.ExecContext(ctx, insert, 1)), nil)
		equal(t, other.calls.Load(), moved)
	}
}

func TestListedLeaderIsPreferred(t *testing.T) {
	leader := startMock(t, succeed)
	alias := strings.Replace(leader.address, "127.0.0.1", "localhost", 1)
	for _, c := range []struct {
		advertised, listed string
		atFollower         int32
	}{
		{leader.address, leader.address, 1},
		{alias, leader.address, 1},
		{leader.address, alias, 1},
		{leader.address, leader.address + "?level=none", 3},
		{leader.address, startMock(t, succeed).address, 3},
		{"not an address", leader.address, 3},
	} {
		advertised := c.advertised
		follower := startMock(t, func(x exchange) { x.reply(body, "rqlite-leader", advertised) })
		db := mockDB(t, follower.address+","+c.listed)
		for i := 0; i < 3; i++ {
			is(t, read(t, db), nil)
		}
		equal(t, follower.calls.Load(), c.atFollower)
	}
}

func TestOlderNodesAreSkipped(t *testing.T) {
	old := startMock(t, func(x exchange) { x.headers(true, ":status", "200", "grpc-status", "12") })
	is(t, read(t, mockDB(t, old.address+","+startMock(t, succeed).address)), nil)
	err := errorOf(mockDB(t, old.address).Exec(insert, 1))
	is(t, err, rqlited.ErrUnavailable)
	fails(t, err, "upgrade the servers first")
	equal(t, old.calls.Load(), int32(2))
}

func TestRetriesAreMarkedAndStopWhenFutile(t *testing.T) {
	node := startMock(t, func(x exchange) {
		equal(t, []any{x.request.Serial, x.request.Retry}, []any{uint64(2), x.number == 3})
		x.begin(prefixed(must(proto.Marshal(&pb.Response{Connection: &pb.Connection{State: []byte{2}, Autocommit: true, Final: x.number == 3}}))))
		x.headers(true, "grpc-status", "2", "rqlite-error", map[int32]string{1: "NOT_EXECUTED"}[x.number])
	})
	is(t, errorOf(mockDB(t, node.address).Exec(insert, 1)), rqlited.ErrOutcomeUnknown)
	equal(t, node.calls.Load(), int32(3))
}

func TestOutcomeIsUnknownIfTheSQLMayCommit(t *testing.T) {
	db := mockDB(t, startMock(t, func(x exchange) { x.socket.Close() }).address+noRetries)
	none, unknown := rqlited.ErrUnavailable, rqlited.ErrOutcomeUnknown
	for query, want := range map[string][2]error{ // in autocommit, and in a transaction
		"-- a\n/* b */ select 1;":                  {none, none},
		"WITH a AS (SELECT 1) SELECT * FROM a":     {none, none},
		"WITH a AS (SELECT 1) DELETE FROM t":       {unknown, none},
		"/* SELECT */ INSERT INTO t /**/ SELECT 1": {unknown, none},
		"SELECT 1; DELETE FROM t":                  {unknown, none},
		"SELECT ';' [;], 1 `;` /*;*/; -- ;":        {none, none},
		`WITH "into" AS (SELECT 1) SELECT 2`:       {none, none},
		`SELECT "'"; DELETE FROM t --'`:            {unknown, none},
		"SELECT '--', '/*'; DELETE FROM t":         {unknown, none},
		"SELECT $a('); DELETE FROM t --'":          {unknown, none},
		"DELETE FROM t; -- a\nend":                 {unknown, unknown},
	} {
		is(t, errorOf(db.Exec(query)), want[0])
		is(t, errorOf(db.MustBegin().Exec(query)), want[1])
	}
}

func TestUnknownOutcomeInvalidatesTheCounters(t *testing.T) {
	db := mockDB(t, startMock(t, func(x exchange) {
		if equal(t, x.request.Abort, x.number == 3); x.number < 3 {
			x.socket.Close()
		} else {
			succeed(x)
		}
	}).address+noRetries)
	is(t, errorOf(db.Exec("SELECT 1")), rqlited.ErrUnavailable)
	is(t, errorOf(db.Exec(insert, 1)), rqlited.ErrOutcomeUnknown)
	each(db, "SELECT 1", "SELECT 1")
}

func TestReadTransactionAwaitsOnlyItsReads(t *testing.T) {
	requests, committed := make(chan string, 3), make(chan struct{})
	db := mockDB(t, startMock(t, func(x exchange) {
		text := ""
		for _, statement := range x.request.Statements {
			text += statement.Sql + ";"
		}
		if requests <- text; x.number == 2 {
			<-committed
			x.WriteGoAway(x.id-2, http2.ErrCodeNo, nil)
			return
		}
		x.reply(prefixed(must(proto.Marshal(&pb.Response{Connection: &pb.Connection{State: []byte{2}, ReadOnly: true}}))))
	}).address)
	tx := db.MustBegin()
	tx.MustExec("SELECT 1")
	is(t, tx.Commit(), nil)
	equal(t, <-requests+<-requests, "BEGIN;SELECT 1;ROLLBACK;")
	equal(t, len(requests), 0)
	close(committed)
	db.Close()
	equal(t, <-requests, "ROLLBACK;") // the refused one is repeated
}
