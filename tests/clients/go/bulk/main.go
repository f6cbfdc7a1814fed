// Command bulk inserts rows in one transaction: bulk HOSTS ROWS.
package main

import (
	"database/sql"
	"os"
	"strconv"

	_ "rqlited"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	tx := must(must(sql.Open("rqlited", "rqlited://"+os.Args[1])).Begin())
	insert := must(tx.Prepare("INSERT INTO bulk VALUES (?, ?, ?)"))
	for i, rows := 0, must(strconv.Atoi(os.Args[2])); i < rows; i++ {
		must(insert.Exec(i, "name "+strconv.Itoa(i), i))
	}
	must(0, tx.Commit())
}
