// ../test_go_driver.py provides the users and faults that these tests expect.
package app

import (
	"database/sql"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jmoiron/sqlx"
	"rqlited"
)

const insert = "INSERT INTO t(v) VALUES (?)"

func transactInsert(db *sqlx.DB, v int64) error {
	return rqlited.Transact(ctx, db.DB, func(tx *sql.Tx) error { return errorOf(tx.Exec(insert, v)) })
}

// TestLeaderKills writes until its standard input is closed.
func TestLeaderKills(t *testing.T) {
	db := open("?retry_timeout=2m&level=linearizable")
	db.SetMaxIdleConns(4)
	changes := must(rqlited.Changes(ctx, db.DB, rqlited.ChangeOptions{}))
	var written atomic.Int64
	var stop atomic.Bool
	var writers sync.WaitGroup
	for i := 0; i < 4; i++ {
		writers.Add(1)
		go func() {
			defer writers.Done()
			for !stop.Load() {
				db.MustExec(insert, written.Add(1))
				is(t, transactInsert(db, written.Add(1)), nil)
			}
		}()
	}
	must(io.ReadAll(os.Stdin))
	stop.Store(true)
	writers.Wait()
	equal(t, one(db, "SELECT count(*) FROM t"), written.Load())
	equal(t, one(db, "SELECT count(DISTINCT v) FROM t"), written.Load())
	seen := map[any]bool{}
	for i := written.Load(); i > 0; i-- {
		seen[must(changes.Next()).After["v"]] = true
	}
	equal(t, int64(len(seen)), written.Load())
}

func TestLostResponses(t *testing.T) {
	db := open("")
	db.MustExec(insert, 1)
	is(t, transactInsert(db, 2), nil)
	is(t, errorOf(sqlx.MustOpen("rqlited", *address+"?retry_timeout=0").Exec(insert, 3)), rqlited.ErrOutcomeUnknown)
	equal(t, one(db, "SELECT group_concat(v) FROM t"), "1,2,3")

	changes := must(rqlited.Changes(ctx, db.DB, rqlited.ChangeOptions{}))
	db.MustExec("INSERT INTO t SELECT 1000 + i, zeroblob(2000) FROM (" + endless + " LIMIT 300)")
	for id := int64(1001); id <= 1300; id++ {
		equal(t, must(changes.Next()).NewRowID, id)
	}
}

func TestUsers(t *testing.T) {
	login := func(user string) (*sqlx.DB, error) {
		return sqlx.Connect("rqlited", "rqlited://"+user+":p%40ss@"+*address)
	}
	reader, writer := must(login("query")), must(login("execute"))
	writer.MustExec("CREATE TABLE t(v)")
	is(t, transactInsert(writer, 1), nil)
	is(t, transactInsert(reader, 2), rqlited.ErrAccessDenied)
	equal(t, one(reader.MustBegin(), "SELECT sum(v) FROM t"), int64(1))
	is(t, errorOf(login("other")), rqlited.ErrAccessDenied)
	fails(t, errorOf(sqlx.Connect("rqlited", *address+"&tls_server_name=other")), "certificate")
}

// TestLostTempTable prints a line, and expects a new leader when its standard input is closed.
func TestLostTempTable(t *testing.T) {
	db := openSingle("")
	each(db, "INSERT INTO t(v) VALUES ('kept')", "CREATE TEMP TABLE keep AS SELECT v FROM t")
	os.Stdout.WriteString("ready\n")
	must(io.ReadAll(os.Stdin))
	equal(t, one(db, contents), "kept")
	fails(t, errorOf(db.Exec("DROP TABLE t")), "TEMP")
	db.MustExec(insert, "new")
	equal(t, one(db, contents), "kept,new")
}

func TestLimitedUser(t *testing.T) {
	db := sqlx.MustConnect("rqlited", "rqlited://"+*address)
	tx := db.MustBegin()
	tx.MustExec("CREATE TABLE own(v)")
	is(t, errorOf(tx.Exec("CREATE TABLE other(v)")), rqlited.ErrAccessDenied)
	is(t, tx.Commit(), nil)
	equal(t, one(db, "SELECT count(*) FROM own"), int64(0))
}

func TestQueryOnlyUser(t *testing.T) {
	tx := sqlx.MustConnect("rqlited", "rqlited://query:p%40ss@"+*address).MustBegin()
	each(tx, "SAVEPOINT a", "SELECT 1", "RELEASE a")
	is(t, tx.Commit(), nil)
}

func TestLargeWriteIsDenied(t *testing.T) {
	for _, size := range []int{200_000, 2_000_000} {
		is(t, errorOf(sqlx.MustOpen("rqlited", *address).Exec(insert, make([]byte, size))), rqlited.ErrAccessDenied)
	}
}

func TestLargeWriteExceedsTheProxysLimit(t *testing.T) {
	db := open("")
	fails(t, errorOf(db.Exec(insert, make([]byte, 2_000_000))), "rqlited: the request is too large")
	equal(t, one(db, "SELECT count(*) FROM t"), int64(0))
}
