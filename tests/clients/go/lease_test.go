// Each test in this file needs one empty node, which ../test_go_driver.py starts.
package app

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jmoiron/sqlx"
	"rqlited"
)

func incrementSlowly(db *sqlx.DB, begin func(*sql.Conn) (func() error, error)) error {
	conn := must(db.Conn(ctx))
	defer conn.Close()
	commit, err := begin(conn)
	if err != nil {
		return err
	}
	var n int
	if err := conn.QueryRowContext(ctx, "SELECT v FROM t").Scan(&n); err != nil {
		return err
	}
	time.Sleep(2 * time.Second)
	must(conn.ExecContext(ctx, "UPDATE t SET v = ?", n+1))
	return commit()
}

func TestLeaseOutlastsPauses(t *testing.T) {
	db := open("?immediate=true&busy_timeout=1m")
	db.MustExec(insert, 0)
	var stalled atomic.Bool // a stall of either process rightly costs the holder its lease
	go func() {
		for !stalled.Load() {
			started := time.Now()
			time.Sleep(100 * time.Millisecond)
			stalled.Store(db.Ping() == nil && time.Since(started) > 800*time.Millisecond)
		}
	}()
	withMethods := func(conn *sql.Conn) (func() error, error) {
		tx, err := conn.BeginTx(ctx, nil)
		return tx.Commit, err
	}
	withSQL := func(conn *sql.Conn) (func() error, error) {
		commit := func() error { return errorOf(conn.ExecContext(ctx, "COMMIT")) }
		return commit, errorOf(conn.ExecContext(ctx, "/* comment */ begin immediate"))
	}
	withLargeWrite := func(conn *sql.Conn) (func() error, error) {
		tx := must(conn.BeginTx(ctx, nil))
		rows := must(tx.Query("UPDATE t SET v = v WHERE id = 1; UPDATE padding SET v = v RETURNING zeroblob(100000)"))
		time.Sleep(2 * time.Second)
		return tx.Commit, rows.Close()
	}
	plain := open("?busy_timeout=1m")
	plain.MustExec("CREATE TABLE padding AS SELECT i AS v FROM (" + endless + " LIMIT 100)")
	results := make(chan error)
	go func() { results <- incrementSlowly(db, withMethods) }()
	go func() { results <- incrementSlowly(db, withSQL) }()
	go func() { results <- incrementSlowly(plain, withLargeWrite) }()
	go func() { results <- incrementSlowly(db, withMethods) }()
	committed := int64(0)
	for i := 0; i < 4; i++ {
		if err := <-results; err == nil {
			committed++
		} else if !stalled.Load() {
			t.Error(err)
		}
	}
	equal(t, one(db, "SELECT v FROM t"), committed)
}

func TestEndedContextStopsItsWrite(t *testing.T) {
	db := open("")
	for i := 0; i < 2; i++ {
		short, cancel := context.WithCancel(ctx)
		go func() {
			defer cancel()
			awaitActivity("RECURSIVE", true)
		}()
		is(t, errorOf(db.ExecContext(short, "INSERT INTO t(v) SELECT count(*) FROM ("+endless+")")), context.Canceled)
		awaitActivity("RECURSIVE", false)
	}
	db.MustExec("INSERT INTO t(v) VALUES ('next')")
	equal(t, one(db, "SELECT group_concat(v) FROM t"), "next")
}

func awaitActivity(text string, listed bool) {
	for ; ; time.Sleep(20 * time.Millisecond) {
		response := must(http.Get("http://" + *address + "/db/activity"))
		body := string(must(io.ReadAll(response.Body)))
		if response.Body.Close(); strings.Contains(body, text) == listed {
			return
		}
	}
}

func TestRowLocks(t *testing.T) {
	db := open("?locking=true&busy_timeout=1ms")
	db.MustExec("INSERT INTO t (id, v) VALUES (1, 1), (2, 2)")
	holder, other := db.MustBegin(), db.MustBegin()
	holder.MustExec("SELECT v FROM t WHERE id = 1 /* FOR UPDATE */")
	other.MustExec("UPDATE t SET v = 20 WHERE id = 2")
	for _, hint := range []string{"FOR UPDATE NOWAIT", "FOR UPDATE"} { // only the timeout ends the transaction
		if _, err := other.Exec("SELECT v FROM t WHERE id = 1 /* " + hint + " */"); !errors.Is(err, rqlited.ErrLocked) {
			t.Fatalf("%s: %v", hint, err)
		}
	}
	if errorOf(other.Exec("UPDATE t SET v = 30 WHERE id = 2")) == nil || other.Commit() == nil {
		t.Fatal("the transaction outlasted its timeout")
	}
	attempts := 0
	err := rqlited.Transact(ctx, db.DB, func(tx *sql.Tx) error {
		if attempts++; attempts == 3 { // under the lease, the second would have succeeded
			holder.Rollback()
		}
		return errorOf(tx.Exec("UPDATE t SET v = 10 WHERE id = 1"))
	})
	var sum int
	if db.Get(&sum, "SELECT sum(v) FROM t"); err != nil || attempts != 3 || sum != 12 {
		t.Fatalf("%d attempts, sum %d: %v", attempts, sum, err)
	}
}
