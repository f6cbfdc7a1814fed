// Each test in this file needs three empty nodes, and uses default options.
package app

import (
	"fmt"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/golang-migrate/migrate/v4"
	"github.com/golang-migrate/migrate/v4/database/sqlite3"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/jmoiron/sqlx"
	"github.com/pressly/goose/v3"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"rqlited"
)

const rebuildParent = `CREATE TEMP TABLE saved AS SELECT * FROM parent;
DROP TABLE parent;
CREATE TABLE parent(id INTEGER PRIMARY KEY, name NOT NULL);
INSERT INTO parent SELECT id, name || '+' FROM saved;
DROP TABLE saved;
`

var migrations = []struct {
	inTransaction bool
	sql           string
}{
	{false, `PRAGMA foreign_keys=on;
CREATE TABLE parent(id INTEGER PRIMARY KEY, name);
CREATE TABLE child(parent REFERENCES parent ON DELETE CASCADE);
INSERT INTO parent VALUES (7, 'a');
INSERT INTO child VALUES (last_insert_rowid());`},
	{false, "PRAGMA foreign_keys=off;\n" + rebuildParent + "PRAGMA foreign_keys=on;"},
	{false, "PRAGMA foreign_keys=off;\nBEGIN;\n" + rebuildParent + "COMMIT;\nPRAGMA foreign_keys=on;"},
	{true, "COMMIT;\nPRAGMA foreign_keys=off;\nBEGIN;\n" + rebuildParent + "COMMIT;\nPRAGMA foreign_keys=on;\nBEGIN;"},
	{true, "CREATE TEMP TABLE staged AS SELECT * FROM child;"},
	{true, "INSERT INTO child SELECT * FROM staged;\nDROP TABLE staged;"},
}

func checkMigrated(t *testing.T, db *sqlx.DB) {
	equal(t, one(db, "SELECT group_concat(name) FROM child JOIN parent ON id = child.parent"), "a+++,a+++")
	is(t, errorOf(db.Exec("INSERT INTO child VALUES (8)")), rqlited.ErrConstraint)
}

func TestGoose(t *testing.T) {
	db, files := open(""), fstest.MapFS{}
	for i, m := range migrations {
		text := "-- +goose Up\n" + m.sql
		if !m.inTransaction {
			text = "-- +goose NO TRANSACTION\n" + text
		}
		files[fmt.Sprintf("%d_step.sql", i+1)] = &fstest.MapFile{Data: []byte(text)}
	}
	goose.SetBaseFS(files)
	is(t, goose.SetDialect("sqlite3"), nil)
	is(t, goose.Up(db.DB, "."), nil)
	equal(t, must(goose.GetDBVersion(db.DB)), int64(len(migrations)))
	checkMigrated(t, db)
}

func TestGolangMigrate(t *testing.T) {
	db, files := open(""), fstest.MapFS{}
	for i, m := range migrations {
		files[fmt.Sprintf("%d_step.up.sql", i+1)] = &fstest.MapFile{Data: []byte(m.sql)}
		target := must(sqlite3.WithInstance(db.DB, &sqlite3.Config{NoTxWrap: !m.inTransaction}))
		is(t, must(migrate.NewWithInstance("iofs", must(iofs.New(files, ".")), "sqlite3", target)).Up(), nil)
	}
	equal(t, one(db, "SELECT version FROM schema_migrations WHERE NOT dirty"), int64(len(migrations)))
	checkMigrated(t, db)
}

func TestEightGormWriters(t *testing.T) {
	type item struct {
		ID int
		K  string
	}
	pool := open("")
	db := must(gorm.Open(sqlite.Dialector{Conn: pool.DB}))
	is(t, db.AutoMigrate(&item{}), nil)
	type write func(call int) *gorm.DB
	together := func(six, two write, wantRows int64) {
		var writers sync.WaitGroup
		for _, w := range []write{six, six, six, six, six, six, two, two} {
			writers.Add(1)
			go func(w write) {
				defer writers.Done()
				for call := 1; call <= 25; call++ {
					is(t, w(call).Error, nil)
				}
			}(w)
		}
		writers.Wait()
		equal(t, one(pool, "SELECT count(*) FROM items"), wantRows)
	}
	create := func(int) *gorm.DB { return db.Create(&item{K: "x"}) }
	remove := func(id int) *gorm.DB { return db.Delete(&item{}, id) }
	together(create, func(int) *gorm.DB { return db.Model(&item{}).Where("k = 'x'").Update("k", "y") }, 150)
	together(remove, remove, 125)
	together(create, func(int) *gorm.DB { return db.Exec("INSERT INTO items(k) VALUES ('z')") }, 325)
}
