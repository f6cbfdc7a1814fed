// Each test in this file needs one empty node, which ../test_go_driver.py starts.
package app

import (
	"database/sql"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jmoiron/sqlx"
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

func TestKeepLeaseOutlastsPauses(t *testing.T) {
	db := open("?immediate=true&keep_lease=true&busy_timeout=1m")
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
	results := make(chan error)
	go func() { results <- incrementSlowly(db, withMethods) }()
	go func() { results <- incrementSlowly(db, withSQL) }()
	go func() { results <- incrementSlowly(db, withSQL) }()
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

func TestLeaseIsNotKeptByDefault(t *testing.T) {
	holder := open("?immediate=true").MustBegin()
	defer holder.Rollback()
	// With heartbeats, this would wait for a minute and fail.
	is(t, errorOf(sqlx.MustOpen("rqlited", *address+"?immediate=true&busy_timeout=30s").Begin()), nil)
}
