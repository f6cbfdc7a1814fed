// Each test in this file needs one empty node, which ../test_go_driver.py starts.
package app

import (
	"bytes"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"flag"
	"math"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jmoiron/sqlx"
	"rqlited"
)

const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n"

var (
	address = flag.String("address", "", "the hosts to test")
	ctx     = context.Background()
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func equal(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func is(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("got error %v, want %v", got, want)
	}
}

func fails(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want %q", err, text)
	}
}

func open(options string) *sqlx.DB {
	db := sqlx.MustConnect("rqlited", "rqlited://"+*address+options)
	db.MustExec("CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, v)")
	return db
}

func one(db sqlx.Queryer, query string, args ...any) any {
	return must(db.QueryRowx(query, args...).SliceScan())[0]
}

func TestValuesAreExact(t *testing.T) {
	db := open("")
	for _, v := range []any{nil, int64(math.MinInt64), 1.0, math.Inf(1), "", "é\x00x", "\xff", []byte{}, make([]byte, 5<<20)} {
		id := must(db.MustExec("INSERT INTO t(v) VALUES (?)", v).LastInsertId())
		equal(t, one(db, "SELECT v FROM t WHERE id = ?", id), v)
	}
	equal(t, must(db.MustExec("WITH x AS (SELECT 1) DELETE FROM t RETURNING id").RowsAffected()), int64(9))
}

func TestParametersAndScripts(t *testing.T) {
	db := open("")
	equal(t, one(db, "SELECT :a || ? || @b || :a || '?' -- ?", sql.Named("b", 3), 2, sql.Named("a", 1)), "1231?")
	equal(t, one(db, "SELECT $2 || $1", 1, 2), "21")
	equal(t, one(db, "SELECT ?2 || ?1; -- end", 1, 2), "21")
	fails(t, errorOf(db.Exec("INSERT INTO t VALUES (?, ?)", 1)), "expected 2")
	fails(t, errorOf(db.Exec("SELECT :a", sql.Named("b", 1))), "missing argument")
	db.MustExec(`BEGIN; CREATE TRIGGER twice AFTER INSERT ON t BEGIN UPDATE t SET v = 2 * v WHERE id = new.id; END;
		INSERT INTO t(v) VALUES (?); INSERT INTO t(v) VALUES (?); COMMIT`, 1, 2)
	db.MustExec("-- nothing")
	db.MustExec("")
	equal(t, one(db, "SELECT group_concat(v) FROM t"), "2,4")
}

func TestStatementThatRollsBackIsNotAConflict(t *testing.T) {
	tx := open("").MustBegin()
	is(t, errorOf(tx.Exec("INSERT OR ROLLBACK INTO t(id) VALUES (1), (1)")), rqlited.ErrConstraint)
	is(t, errorOf(tx.Exec("INSERT INTO t(id) VALUES (2)")), sql.ErrTxDone)
	is(t, tx.Commit(), sql.ErrTxDone)
}

func TestSqlxAndColumnTypes(t *testing.T) {
	type person struct {
		Name   string
		Born   time.Time
		Active bool
		Score  *float64
	}
	db := open("")
	db.MustExec("CREATE TABLE people(name varchar(20), born DATETIME, active BOOLEAN, score REAL)")
	want := []person{{"a", time.Unix(1e9, 5).UTC(), true, nil}, {"b", time.Unix(0, 0).UTC(), false, new(float64)}}
	must(db.NamedExec("INSERT INTO people (name, born, active, score) VALUES (:name, :born, :active, :score)", want))
	query, args, _ := sqlx.In("SELECT * FROM people WHERE name IN (?)", []string{"a", "b"})
	var got []person
	is(t, must(db.Preparex(db.Rebind(query))).Select(&got, args...), nil)
	equal(t, got, want)
	types := must(must(db.Query("SELECT * FROM people WHERE 0")).ColumnTypes())
	equal(t, types[0].DatabaseTypeName(), "VARCHAR")
	equal(t, types[1].ScanType(), reflect.TypeOf(sql.NullTime{}))
}

func TestTransactionsAndTypedErrors(t *testing.T) {
	db := open("?foreign_keys=true&busy_timeout=0&concurrent=true")
	tx := db.MustBegin()
	tx.MustExec("INSERT INTO t VALUES (1, 'mine')")
	db.MustExec("INSERT INTO t VALUES (1, 'theirs')")
	is(t, tx.Commit(), rqlited.ErrConflict)

	tx = db.MustBeginTx(rqlited.WithImmediate(ctx), nil)
	is(t, errorOf(db.BeginTx(rqlited.WithImmediate(ctx), nil)), rqlited.ErrLocked)
	var e *rqlited.Error
	equal(t, errors.As(errorOf(tx.Exec("INSERT INTO t VALUES (1, 1)")), &e) && e.ExtendedCode == 1555, true)
	tx.MustExec("CREATE TABLE child(t REFERENCES t DEFERRABLE INITIALLY DEFERRED); INSERT INTO child VALUES (9)")
	is(t, tx.Commit(), rqlited.ErrConstraint)

	tx = db.MustBeginTx(rqlited.WithImmediate(ctx), nil)
	is(t, errorOf(tx.Exec("INSERT OR ROLLBACK INTO t VALUES (1, 1)")), rqlited.ErrConstraint)
	fails(t, errorOf(tx.Exec("DELETE FROM t")), "transaction")
	is(t, tx.Rollback(), nil)

	tx = db.MustBeginTx(ctx, &sql.TxOptions{ReadOnly: true, Isolation: sql.LevelLinearizable})
	fails(t, errorOf(tx.Exec("DELETE FROM t")), "attempt to")
	is(t, tx.Commit(), nil)

	conn := must(db.Conn(ctx))
	for _, query := range []string{"BEGIN", "DELETE FROM t", "ROLLBACK", "BEGIN;", "UPDATE t SET v = v || '!'", "END"} {
		must(conn.ExecContext(ctx, query))
	}
	equal(t, one(db, "SELECT v FROM t"), "theirs!")
}

func TestRowsStreamAndContextsCancel(t *testing.T) {
	db := open("")
	rows, count := must(db.Query(endless)), 0
	for count < 100000 && rows.Next() {
		count++
	}
	equal(t, count, 100000)
	rows.Close()
	fails(t, db.Select(new([]int), endless+" WHERE json(iif(i < 100000, 1, 'x'))"), "JSON")
	brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	is(t, db.GetContext(brief, &count, endless+" WHERE i < 0"), context.DeadlineExceeded)
	is(t, db.PingContext(rqlited.WithLevel(ctx, rqlited.None)), nil)
}

func TestChangesStartFromSnapshotOrPosition(t *testing.T) {
	db := open("")
	db.MustExec("INSERT INTO t VALUES (1, 'a')")
	stream := must(rqlited.Changes(ctx, db.DB, rqlited.ChangeOptions{Snapshot: true}))
	equal(t, must(stream.Next()).After, map[string]any{"id": int64(1), "v": "a"})
	db.MustExec("UPDATE t SET v = 'b'")
	db.MustExec("DELETE FROM t")
	equal(t, must(stream.Next()).Op, "update")
	position, _ := stream.Position()
	other := rqlited.ChangeOptions{Since: &position, ClusterID: stream.ClusterID() ^ 1}
	is(t, errorOf(rqlited.Changes(ctx, db.DB, other)), rqlited.ErrPositionUnavailable)
	stream = must(rqlited.Changes(ctx, db.DB, rqlited.ChangeOptions{Since: &position, ClusterID: stream.ClusterID()}))
	equal(t, must(stream.Next()).Before["v"], "b")
	stream.Close()
	is(t, errorOf(stream.Next()), context.Canceled)
}

func TestParseDSN(t *testing.T) {
	equal(t, must(rqlited.ParseDSN("rqlited://u:p%2F@a,[::1]:5/?level=none&freshness=1s")), rqlited.Config{
		Hosts: []string{"a:4001", "[::1]:5"}, User: "u", Password: "p/", Level: rqlited.None, Freshness: time.Second})
	for _, dsn := range []string{"", "a,", "a:x", "a/db", "http://a", "https://u:p@a", "a?levle=none", "a?level=x", "a?tls_key=x"} {
		fails(t, errorOf(rqlited.ParseDSN(dsn)), "rqlited: ")
	}
}

func TestConnectionState(t *testing.T) {
	db := open("")
	db.SetMaxOpenConns(1)
	db.MustExec("INSERT INTO t(id) VALUES (5)")
	open("").MustExec("INSERT INTO t(id) VALUES (9)")
	row := map[string]any{}
	is(t, db.QueryRowx("SELECT LAST_INSERT_ROWID(), 'last_insert_rowid()' s").MapScan(row), nil)
	equal(t, row, map[string]any{"LAST_INSERT_ROWID()": int64(5), "s": "last_insert_rowid()"})
	db.MustExec("INSERT INTO t VALUES (?, last_insert_rowid())", 10)
	tx := db.MustBegin()
	tx.MustExec("INSERT INTO t(v) VALUES (last_insert_rowid()), (last_insert_rowid())")
	is(t, tx.Commit(), nil)
	equal(t, one(db, "INSERT INTO t(v) VALUES (0); SELECT 2"), int64(2))
	db.MustExec("INSERT INTO t(v) VALUES (1); SELECT 2")
	equal(t, one(db, "SELECT group_concat(v) FROM t"), "5,10,11,0,1")

	db.MustExec("PRAGMA busy_timeout=2007")
	equal(t, one(db, "PRAGMA busy_timeout"), int64(2007))
	db.MustExec("PRAGMA busy_timeout=0")
	equal(t, one(db, "PRAGMA busy_timeout"), int64(0))
}

func TestStatementsRunWhileRowsAreOpen(t *testing.T) {
	conn := must(open("").Conn(ctx))
	rows := must(conn.QueryContext(ctx, "SELECT i, zeroblob(10000) FROM ("+endless+" LIMIT 400)"))
	var count, id int64
	for rows.Next() {
		is(t, rows.Scan(&id, new([]byte)), nil)
		if count++; count%100 == 1 {
			equal(t, must(must(conn.ExecContext(ctx, "INSERT INTO t(id) VALUES (?)", id)).LastInsertId()), count)
		}
	}
	is(t, rows.Err(), nil)
	equal(t, count, int64(400))
}

func TestMixedValuesOfEveryLength(t *testing.T) {
	rows := must(open("").Queryx("SELECT substr(?1, i), i, CAST(substr(?2, i) AS TEXT), substr(?2, i), NULL, '' || i FROM ("+endless+" LIMIT 600)",
		strings.Repeat("abc", 200), []byte(strings.Repeat("\xff", 600))))
	i := 0
	for ; rows.Next(); i++ {
		raw := strings.Repeat("\xff", 600-i)
		equal(t, must(rows.SliceScan()), []any{strings.Repeat("abc", 200)[i:], int64(i + 1), raw, []byte(raw), nil, strconv.Itoa(i + 1)})
	}
	equal(t, i, 600)
}

// The driver's own interface is used, because database/sql copies blobs.
func TestKeptValuesSurviveLaterStatements(t *testing.T) {
	must(open("").Conn(ctx)).Raw(func(conn any) error {
		query := func(text string, arg any) driver.Rows {
			return must(conn.(driver.QueryerContext).QueryContext(ctx, text, []driver.NamedValue{{Ordinal: 1, Value: arg}}))
		}
		next := func(rows driver.Rows) any {
			row := make([]driver.Value, 1)
			is(t, rows.Next(row), nil)
			return row[0]
		}
		var kept, want []any
		var closed driver.Rows
		for _, size := range []int{9000, 3000, 100, 20, 20} {
			for _, v := range []any{strings.Repeat("a", size), bytes.Repeat([]byte("b"), size), strings.Repeat("\xff", size)} {
				first := query("SELECT ?", v)
				if closed != nil {
					closed.Close() // a second time
				}
				second := query("SELECT ?", strings.Repeat("x", size))
				second.Close()
				kept, want = append(kept, next(first)), append(want, v)
				first.Close()
				closed = first
				query("SELECT ?", strings.Repeat("y", size)).Close()
			}
		}
		equal(t, reflect.DeepEqual(kept, want), true)
		return nil
	})
}

func TestShortStatementsAllocateLittle(t *testing.T) {
	db := open("")
	db.MustExec("INSERT INTO t VALUES (1, 2)")
	var v int
	fewest := math.Inf(1) // a slow response allocates for its timeouts
	for i := 0; i < 100; i++ {
		fewest = math.Min(fewest, testing.AllocsPerRun(1, func() { db.QueryRow("SELECT v FROM t WHERE id = 1").Scan(&v) }))
	}
	if equal(t, v, 2); fewest > 12 {
		t.Errorf("a point read takes %v allocations", fewest)
	}
}
