// Tests libsql-client-go against the URL in DATABASE_URL. Prints "kill" and reads a line
// when the leader is to be killed. With arguments, it executes those statements instead.
package main

import (
	"database/sql"
	"fmt"
	"math"
	"os"
	"reflect"
	"strings"

	_ "github.com/tursodatabase/libsql-client-go/libsql"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func expect[T any](row *sql.Row, want T) {
	var got T
	check(row.Scan(&got))
	if !reflect.DeepEqual(got, want) {
		panic(fmt.Sprintf("got %v, want %v", got, want))
	}
}

func expectError(err error, text string) {
	if err == nil || !strings.Contains(err.Error(), text) {
		panic(fmt.Sprintf("got %v, want an error with %q", err, text))
	}
}

func main() {
	const insert = "INSERT INTO items(name) VALUES (?)"
	db := must(sql.Open("libsql", os.Getenv("DATABASE_URL")))
	if len(os.Args) > 1 {
		for _, statement := range os.Args[1:] {
			must(db.Exec(statement))
		}
		return
	}
	blob := []byte{0, 255, 255, 254}

	tx := must(db.Begin())
	expect(tx.QueryRow("INSERT INTO items VALUES (NULL, 'kept', ?, ?) RETURNING id", int64(math.MaxInt64), blob), 1)
	expect(db.QueryRow("SELECT count(*) FROM items"), 0)
	check(tx.Commit())
	expect(db.QueryRow("SELECT big FROM items WHERE name = :name", sql.Named("name", "kept")), int64(math.MaxInt64))
	expect(db.QueryRow("SELECT data FROM items"), blob)

	tx = must(db.Begin())
	id := must(must(tx.Exec(insert, "rolled back")).LastInsertId())
	expect(tx.QueryRow("SELECT max(id) FROM items"), id)
	check(tx.Rollback())

	_, err := db.Exec(insert, "kept")
	expectError(err, "UNIQUE constraint failed")

	tx = must(db.Begin())
	must(tx.Exec(insert, "before the failover"))
	fmt.Println("kill")
	must(fmt.Scanln())
	for i := 0; i < 2; i++ {
		_, err = tx.Exec(insert, "after the failover")
		expectError(err, "database is locked")
	}
	expectError(tx.Commit(), "database is locked")
	expect(db.QueryRow("UPDATE items SET big = big RETURNING name"), "kept")
}
