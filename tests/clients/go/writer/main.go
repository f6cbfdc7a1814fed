// The Go counterpart of writer.py.
package main

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rqlited"
)

const insert = "INSERT INTO t VALUES (?, ?)"

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	planned := flag.Bool("planned", false, "add a writer whose transactions take 30 ms, and are never retried")
	flag.Parse()
	db, err := sql.Open("rqlited", "rqlited://"+flag.Arg(0)+"&retry_timeout="+flag.Arg(1)+"s")
	check(err)
	large, echo := strings.Repeat("x", 2_000_000), ""
	check(db.QueryRow("SELECT ?", large).Scan(&echo))
	if echo != large {
		log.Fatal("a large value changed")
	}

	var stopped atomic.Bool
	var writers sync.WaitGroup
	start := func(name string, write func(name string, n int) error) {
		writers.Add(1)
		go func() {
			defer writers.Done()
			n := 0
			for ; !stopped.Load(); n++ {
				check(write(name, n))
			}
			fmt.Println(name, n)
		}()
	}
	start("go", func(name string, n int) error {
		_, err := db.Exec(insert, name, n)
		return err
	})
	start("go-transaction", func(name string, n int) error {
		return rqlited.Transact(context.Background(), db, func(tx *sql.Tx) error {
			_, err := tx.Exec(insert, name, n)
			return err
		})
	})
	if *planned {
		start("go-once", func(name string, n int) error {
			tx, err := db.Begin()
			check(err)
			_, err = tx.Exec(insert, name, n)
			check(err)
			time.Sleep(30 * time.Millisecond)
			return tx.Commit()
		})
	}
	_, err = io.Copy(io.Discard, os.Stdin)
	check(err)
	stopped.Store(true)
	writers.Wait()
}
