// Runs one transaction for each URL on standard input, and prints "ok" or the error.
package main

import (
	"bufio"
	"database/sql"
	"fmt"
	"os"

	_ "rqlited"
)

func transact(url string) error {
	db, err := sql.Open("rqlited", url)
	if err != nil {
		return err
	}
	defer db.Close()
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.Exec("DELETE FROM t"); err != nil {
		return err
	}
	return tx.Commit()
}

func main() {
	for urls := bufio.NewScanner(os.Stdin); urls.Scan(); {
		if err := transact(urls.Text()); err != nil {
			fmt.Printf("%q\n", err)
		} else {
			fmt.Println("ok")
		}
	}
}
