// Transfer is tests/e2e/clients/transfer.c for the Go driver. Its argument is HOST:PORT.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	_ "rqlited"
)

func run(conn *sql.Conn, statement string, size int) (last int64, err error) {
	var arguments []any
	if size > 0 {
		arguments = append(arguments, make([]byte, size))
	}
	rows, err := conn.QueryContext(context.Background(), statement, arguments...)
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	columns, _ := rows.Columns()
	for err == nil && rows.Next() {
		err = rows.Scan([]any{&last, new(sql.RawBytes)}[:len(columns)]...)
	}
	if err == nil {
		err = rows.Err()
	}
	return last, err
}

func main() {
	db, err := sql.Open("rqlited", "rqlited://"+os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	conn, err := db.Conn(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		number, statement, _ := strings.Cut(lines.Text(), " ")
		size, _ := strconv.Atoi(number)
		if last, err := run(conn, statement, size); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println(last)
		}
	}
}
