// Command counter prints the number of rows, and then inserts one for each line of input.
package main

import (
	"bufio"
	"database/sql"
	"fmt"
	"log"
	"os"

	_ "modernc.org/sqlite"
)

func main() {
	db, err := sql.Open("sqlite", "app.db?_pragma=journal_mode(WAL)")
	if err != nil {
		log.Fatal(err)
	}
	for input := bufio.NewScanner(os.Stdin); ; {
		var rows int
		if err := db.QueryRow("SELECT count(*) FROM t").Scan(&rows); err != nil {
			log.Fatal(err)
		}
		fmt.Println(rows)
		if !input.Scan() {
			return
		}
		if _, err := db.Exec("INSERT INTO t VALUES(randomblob(3000))"); err != nil {
			log.Fatal(err)
		}
	}
}
