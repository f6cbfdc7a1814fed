// Runs each input line through a pool, and prints "ok" or the error.
package main

import (
	"bufio"
	"database/sql"
	"fmt"
	"log"
	"os"

	_ "rqlited"
)

func main() {
	db, err := sql.Open("rqlited", "rqlited://"+os.Args[1]+"?retry_timeout=1s")
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if _, err := db.Exec(lines.Text()); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("ok")
		}
	}
}
