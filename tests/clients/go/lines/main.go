// Runs each input line on one connection. sql_lines.py describes the output.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"rqlited"
)

// literal scans a value as its SQL literal.
type literal string

func (l *literal) Scan(value any) error {
	switch value := value.(type) {
	case nil:
		*l = "NULL"
	case string:
		*l = literal("'" + value + "'")
	default:
		*l = literal(fmt.Sprint(value))
	}
	return nil
}

func run(conn *sql.Conn, query string) error {
	rows, err := conn.QueryContext(context.Background(), query)
	if err != nil {
		return err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return err
	}
	values, targets := make([]string, len(columns)), make([]any, len(columns))
	for i := range values {
		targets[i] = (*literal)(&values[i])
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		fmt.Println(strings.Join(values, ","))
	}
	return rows.Err()
}

func main() {
	db, err := sql.Open("rqlited", "rqlited://"+os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	conn, err := db.Conn(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		failure := &rqlited.Error{}
		if err := run(conn, lines.Text()); err != nil && !errors.As(err, &failure) {
			failure.Message = err.Error()
		}
		fmt.Println("end", failure.ExtendedCode, "?", failure.Message)
	}
}
