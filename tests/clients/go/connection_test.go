// A connection behaves as SQLite's does. Each test in this file needs one empty node.
package app

import (
	"context"
	"database/sql"
	"log"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jmoiron/sqlx"
	"rqlited"
)

const contents = "SELECT coalesce(group_concat(v), '') FROM t"

func openSingle(options string) *sqlx.DB {
	db := open(options)
	db.SetMaxOpenConns(1)
	return db
}

func each(db sqlx.ExecerContext, queries ...string) {
	for _, query := range queries {
		sqlx.MustExecContext(ctx, db, query)
	}
}

func TestCountersBelongToTheConnection(t *testing.T) {
	db, other := openSingle(""), open("")
	db.MustExec("CREATE TABLE w(p, t, PRIMARY KEY(p, t)) WITHOUT ROWID")
	for _, c := range []struct {
		query    string
		affected int64
	}{
		{"INSERT INTO t VALUES (7, 0) RETURNING id", 1},
		{"INSERT INTO w VALUES (last_insert_rowid(), 'a')", 1},
		{"INSERT INTO w SELECT last_insert_rowid(), value FROM json_each('[1, 2]')", 2},
		{"INSERT INTO w SELECT last_insert_rowid(), 'b' WHERE changes() = 2", 1},
		{"CREATE TABLE u(a)", 0},
		{"INSERT INTO t VALUES (7, 0) ON CONFLICT DO UPDATE SET v = 1", 1},
		{"INSERT OR IGNORE INTO t VALUES (7, 0)", 0},
		{"BEGIN; INSERT INTO w VALUES (last_insert_rowid(), 'c'); COMMIT", 1},
	} {
		result := db.MustExec(c.query)
		equal(t, []any{c.query, must(result.LastInsertId()), must(result.RowsAffected())}, []any{c.query, int64(7), c.affected})
		other.MustExec(insert, 0)
	}
	equal(t, one(db, "SELECT group_concat(p) FROM w"), "7,7,7,7,7")
}

func TestTempObjectsLastAsLongAsTheConnection(t *testing.T) {
	db := openSingle("")
	each(db, "INSERT INTO t(v) VALUES ('kept')", "CREATE TEMP TABLE keep AS SELECT v FROM t", "DROP TABLE t", "CREATE TABLE t(v)",
		"CREATE TEMP TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET v = v || '!'; END", "INSERT INTO t SELECT v FROM keep")
	equal(t, one(open(""), contents), "kept!")

	db = openSingle("?transaction_temp=true")
	each(db, "BEGIN", "CREATE TEMP TABLE x(a)", "INSERT INTO x VALUES (1)", "COMMIT")
	fails(t, errorOf(db.Exec("SELECT * FROM x")), "no such table")
}

func TestScriptsBindAsSingleStatementsDo(t *testing.T) {
	db := open("")
	fails(t, errorOf(db.Exec(insert+";"+insert)), "expected")
	fails(t, errorOf(db.Exec(insert+";"+insert, 1)), "expected")
	fails(t, errorOf(db.Exec(insert, 1, 2)), "expected 1 positional arguments, got 2")
	db.MustExec("BEGIN; INSERT INTO t(v) VALUES ($2 || $1); INSERT INTO t(v) VALUES ($1); COMMIT", "a", "b")
	db.MustExec("INSERT INTO t(v) VALUES (:a); INSERT INTO t(v) VALUES (:a)", sql.Named("a", "c"))
	fails(t, errorOf(db.Exec("SELECT json(v) FROM t; DELETE FROM t")), "malformed JSON")
	equal(t, one(db, "PRAGMA foreign_keys=ON;"+insert+";"+contents, "d"), "ba,a,c,c,d")
	for _, query := range []string{"SELECT :2 || :1", "SELECT @2 || @1", "SELECT ? || $1"} {
		equal(t, one(db, query, 1, 2), "21")
	}
}

func TestTransactionControlInSQL(t *testing.T) {
	other := open("")
	conn := must(open("").Conn(ctx))
	each(conn, "SAVEPOINT a", "INSERT INTO t VALUES (1, 'a')")
	equal(t, one(other, contents), "")
	each(conn, "RELEASE a", "BEGIN", "INSERT INTO t VALUES (2, 'b'); COMMIT", "BEGIN; DELETE FROM t", "ROLLBACK")
	is(t, errorOf(conn.ExecContext(ctx, "BEGIN; INSERT INTO t VALUES (3, 'c'); INSERT INTO t VALUES (1, 'd'); COMMIT")), rqlited.ErrConstraint)
	each(conn, "COMMIT")
	each(openSingle(""), "BEGIN", "DELETE FROM t", "ROLLBACK")
	equal(t, one(other, contents), "a,b,c")
}

func TestFailedFirstStatementLeavesTheTransactionOpen(t *testing.T) {
	db := openSingle("")
	for _, query := range []string{insert, "nonsense", "INSERT INTO t(id) VALUES (1), (1)", "BEGIN", "\xff"} {
		tx := db.MustBegin()
		fails(t, errorOf(tx.Exec(query)), "rqlited: ")
		tx.MustExec(insert, 1)
		is(t, tx.Rollback(), nil)
		equal(t, one(db, contents), "")
	}
}

func TestAbandonedTransactionDoesNotReachTheNextUser(t *testing.T) {
	db, other := openSingle(""), open("")
	db.MustExec("PRAGMA foreign_keys=ON")
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	for i, abandon := range []func(){
		func() {
			conn := must(db.Conn(ctx))
			each(conn, "BEGIN IMMEDIATE")
			is(t, errorOf(conn.ExecContext(cancelled, "ROLLBACK")), context.Canceled)
			conn.Close()
		},
		func() {
			conn := must(db.Conn(ctx))
			each(conn, "BEGIN", "DELETE FROM t")
			conn.Close()
		},
		func() {
			fails(t, errorOf(db.Exec("BEGIN; DELETE FROM t; DELETE FROM absent; COMMIT")), "no such table")
		},
	} {
		abandon()
		db.MustExec(insert, i)
		equal(t, one(other, "SELECT count(*) FROM t"), int64(i+1))
	}
	equal(t, one(db, "PRAGMA foreign_keys"), int64(1))
}

func TestPoolKeepsATransactionOfAnEarlierCheckout(t *testing.T) {
	db := openSingle("")
	each(db, "BEGIN", "INSERT INTO t(v) VALUES (1)")
	conn := must(db.Conn(ctx))
	is(t, conn.PingContext(ctx), nil)
	each(conn, "SELECT 1")
	conn.Close()
	db.MustExec(insert, 2)
	equal(t, one(db, contents), "1,2")

	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	conn = must(db.Conn(ctx))
	is(t, errorOf(conn.ExecContext(brief, endless+" WHERE i < 0")), context.DeadlineExceeded)
	conn.Close()
	for i := 0; i < 2; i++ {
		is(t, errorOf(db.Exec(insert, 3)), rqlited.ErrConflict)
		fails(t, errorOf(db.Begin()), "within a transaction")
	}
	db.MustExec("ROLLBACK")
	equal(t, one(db, contents), "")
}

func TestTxThatSQLEndedDoesNotAutocommit(t *testing.T) {
	db := open("")
	for _, end := range []string{"ROLLBACK", "COMMIT", "SELECT 1; END"} {
		tx := db.MustBegin()
		each(tx, end, "PRAGMA foreign_keys=ON; -- a")
		is(t, errorOf(tx.Exec(insert, 1)), sql.ErrTxDone)
		is(t, errorOf(tx.Exec("PRAGMA foreign_keys=ON;"+insert, 1)), sql.ErrTxDone)
		is(t, tx.Commit(), sql.ErrTxDone)
	}
	equal(t, one(db, contents), "")
}

func TestCancellingOpenRowsKeepsTheTransaction(t *testing.T) {
	db := openSingle("")
	abandonRows := func(tx *sqlx.Tx, limit int) {
		query, cancel := context.WithCancel(ctx)
		rows := must(tx.QueryContext(query, "SELECT zeroblob(10000) FROM ("+endless+" LIMIT ?)", limit))
		equal(t, rows.Next(), true)
		cancel()
		is(t, rows.Close(), nil)
	}
	tx := db.MustBegin()
	tx.MustExec(insert, 1)
	abandonRows(tx, -1)
	is(t, tx.Rollback(), nil)

	tx = db.MustBegin()
	abandonRows(tx, 1200)
	tx.MustExec(insert, 2)
	abandonRows(tx, 1200)
	is(t, tx.Commit(), nil)
	equal(t, one(db, contents), "2")
}

func TestOptimisticTransactionsLeaveTheLeaseFree(t *testing.T) {
	other := open("?busy_timeout=0")
	write := func(tx *sql.Tx) error {
		must(tx.Exec(insert, 1))
		return errorOf(other.Exec("BEGIN IMMEDIATE; SELECT 1 FROM t"))
	}
	tx := must(open("").Begin())
	is(t, write(tx), rqlited.ErrLocked)
	is(t, tx.Commit(), nil)
	is(t, write(must(open("?concurrent=true").Begin())), nil)
	other.MustExec("ROLLBACK")
	is(t, rqlited.Transact(ctx, open("").DB, func(tx *sql.Tx) error {
		is(t, write(tx), nil)
		return errorOf(other.Exec("ROLLBACK"))
	}), nil)
}

func TestReadTransactionsEndOnTheServer(t *testing.T) {
	db := openSingle("?busy_timeout=0")
	for i := int64(0); i < 300; i++ { // more than -tx-max-open
		tx := db.MustBegin()
		equal(t, one(tx, "SELECT count(*) FROM t"), i/100)
		if is(t, tx.Commit(), nil); i%100 == 99 {
			db.MustExec(insert, i)
		}
	}
	equal(t, one(open(""), contents), "99,199,299")
}

func TestLargeResultsInATransaction(t *testing.T) {
	const large = "SELECT zeroblob(10000) FROM (" + endless + " LIMIT 800)"
	db := open("")
	tx := db.MustBegin()
	rows, count := must(tx.Query(large)), 0
	for tx.MustExec(insert, 1); rows.Next(); {
		count++
	}
	is(t, rows.Err(), nil)
	equal(t, count, 800)
	is(t, must(tx.Query(large)).Close(), nil)
	equal(t, one(db, contents), "")
	is(t, tx.Commit(), nil)
	equal(t, one(db, contents), "1")
}

func TestIntegersAreConvertedOnRequest(t *testing.T) {
	each(open(""), "CREATE TABLE e(s TIMESTAMP, ms DATETIME, b BOOLEAN, i INT)", "INSERT INTO e VALUES (1700000000, 1700000000005, 1, 1)")
	row := func(options string) []any { return must(open(options).QueryRowx("SELECT * FROM e").SliceScan()) }
	equal(t, row(""), []any{int64(1700000000), int64(1700000000005), int64(1), int64(1)})
	equal(t, row("?convert_integers=true"), []any{time.Unix(1700000000, 0).UTC(), time.Unix(1700000000, 5e6).UTC(), true, int64(1)})
}

// writeAfterFailedScript returns the table's contents, and what the driver logged.
func writeAfterFailedScript(t *testing.T, options string, then ...string) (any, string) {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	db := open(options)
	conn := must(db.Connx(ctx))
	is(t, errorOf(conn.ExecContext(ctx, "BEGIN; INSERT INTO t VALUES (1, 'a'); INSERT INTO t VALUES (1, 'b'); COMMIT")), rqlited.ErrConstraint)
	each(conn, append([]string{"INSERT INTO t(v) VALUES ('later')"}, then...)...)
	is(t, conn.Close(), nil)
	return one(db, contents), logged.String()
}

func TestWritesLostAfterAFailedScriptAreLogged(t *testing.T) {
	rows, logged := writeAfterFailedScript(t, "")
	equal(t, []any{rows, strings.Count(logged, "discarded the later writes")}, []any{"", 1})
}

func TestCommitOfHalfAScriptIsLogged(t *testing.T) {
	_, logged := writeAfterFailedScript(t, "", "COMMIT")
	equal(t, strings.Count(logged, "stored the statements before its error"), 1)
	_, logged = writeAfterFailedScript(t, "", "ROLLBACK")
	equal(t, logged, "")
}

func TestEnvironmentSetsTransactionTempAndConcurrent(t *testing.T) {
	t.Setenv("RQLITE_TRANSACTION_TEMP", "1")
	t.Setenv("RQLITE_CONCURRENT", "1")
	db, other := openSingle("?busy_timeout=0"), open("?busy_timeout=0").MustBegin()
	each(other, "INSERT INTO t VALUES (100, 'holds no lease')")
	for _, v := range []string{"1", "2", "3"} {
		tx := db.MustBegin()
		each(tx, "UPDATE t SET v = v", "CREATE TEMP TABLE IF NOT EXISTS s(v)", "INSERT INTO s VALUES ("+v+")", "INSERT INTO t(v) SELECT v FROM s")
		is(t, tx.Commit(), nil)
	}
	equal(t, one(db, contents), "1,2,3")
	t.Setenv("RQLITE_CONCURRENT", "perhaps")
	fails(t, errorOf(sqlx.Connect("rqlited", "rqlited://"+*address)), "invalid RQLITE_CONCURRENT")
}
