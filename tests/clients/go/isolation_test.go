// Each test in this file needs one empty node, which ../test_go_driver.py starts.
package app

import (
	"database/sql"
	"testing"

	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"rqlited"
)

const readCommitted = "?isolation_level=read_committed"

func TestOnlyTheOptionLetsARequestWeakenTheLevel(t *testing.T) {
	plain, weak := open(""), open(readCommitted)
	seesLaterCommit := func(tx *sql.Tx) bool {
		var before, after int
		is(t, tx.QueryRow("SELECT count(*) FROM t").Scan(&before), nil)
		plain.MustExec(insert, 0)
		is(t, tx.QueryRow("SELECT count(*) FROM t").Scan(&after), nil)
		return after > before
	}
	for level := sql.LevelDefault; level <= sql.LevelLinearizable; level++ {
		for _, db := range []*sql.DB{plain.DB, weak.DB} {
			tx := must(db.BeginTx(ctx, &sql.TxOptions{Isolation: level}))
			equal(t, seesLaterCommit(tx), db == weak.DB && level <= sql.LevelReadCommitted)
			is(t, tx.Commit(), nil)
		}
	}
	attempts := 0
	is(t, rqlited.Transact(ctx, weak.DB, func(tx *sql.Tx) error {
		equal(t, seesLaterCommit(tx), true)
		if attempts++; attempts == 1 {
			return rqlited.ErrConflict
		}
		return nil
	}), nil)
}

func TestGormLocksAndSkipsRowsAtBothLevels(t *testing.T) {
	impatient := open(readCommitted + "&busy_timeout=1ms")
	impatient.MustExec("INSERT INTO t VALUES (1, 0), (2, 0)")
	for _, options := range []string{"", readCommitted} {
		db := must(gorm.Open(sqlite.Dialector{Conn: open(options).DB}))
		delete(db.ClauseBuilders, "FOR")
		claim := func(tx *gorm.DB) int {
			var row struct{ ID int }
			is(t, tx.Table("t").Clauses(clause.Locking{Strength: "UPDATE", Options: "SKIP LOCKED"}).First(&row).Error, nil)
			return row.ID
		}
		holder, other := db.Begin(), db.Begin()
		equal(t, claim(holder), 1)
		equal(t, claim(other), 2)
		is(t, errorOf(impatient.Exec("UPDATE t SET v = 1 WHERE id = 1")), rqlited.ErrLocked)
		is(t, holder.Commit().Error, nil) // has released the lock when it returns
		equal(t, claim(other), 1)
		is(t, other.Commit().Error, nil)
	}
}
