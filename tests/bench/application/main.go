// The Go application that ../compare/application.py measures. Usage: application DRIVER DSN [deferred] CONNECTIONS.
// It reads jobs from standard input and prints a report for each, as lines of JSON.
package main

import (
	"encoding/json"
	"errors"
	"log"
	"math/rand"
	"os"
	"strconv"
	"sync"
	"time"

	"rqlited"
)

type step struct {
	SQL     string
	Args    []string // keys of job.Ranges
	Columns string   // one letter each: i for an integer, t for text
	Rows    int
}

type job struct {
	Steps    []step // several form a transaction
	Ranges   map[string]int64
	Clients  int
	Seconds  float64
	Times    int  // the least number of operations per client
	Tolerate bool // count failures, instead of retrying conflicts and exiting at any other error
}

type report struct {
	Latencies []int64 `json:"latencies_us"`
	Failed    int     `json:"failed"`
	Seconds   float64 `json:"seconds"`
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func (s *step) run(db session, values map[string]int64) error {
	args := make([]any, len(s.Args))
	for i, name := range s.Args {
		args[i] = values[name]
	}
	if s.Columns == "" {
		return db.exec(s.SQL, args)
	}
	row := make([]any, len(s.Columns))
	for i, kind := range s.Columns {
		if kind == 'i' {
			row[i] = new(int64)
		} else {
			row[i] = new(string)
		}
	}
	rows, err := db.query(s.SQL, args)
	if err != nil {
		return err
	}
	count := 0
	for ; rows.Next(); count++ {
		check(rows.Scan(row...))
	}
	if rows.Err() == nil && count != s.Rows {
		log.Fatalf("%s returned %d rows, expected %d", s.SQL, count, s.Rows)
	}
	return rows.Err()
}

func (j *job) attempt(db pool, values map[string]int64, r *report) error {
	if len(j.Steps) == 1 {
		return j.Steps[0].run(db, values)
	}
	repeated := false // rqlited.Transact retries by itself
	return db.transact(func(tx session) (err error) {
		if repeated {
			r.Failed++
		}
		repeated = true
		for i := 0; i < len(j.Steps) && err == nil; i++ {
			err = j.Steps[i].run(tx, values)
		}
		return err
	})
}

func (j *job) client(db pool, start time.Time) (r report) {
	random, values := rand.New(rand.NewSource(rand.Int63())), map[string]int64{}
	for done := 1; ; done++ {
		for name, limit := range j.Ranges {
			values[name] = 1 + random.Int63n(limit)
		}
		before := time.Now()
		err := j.attempt(db, values, &r)
		for ; !j.Tolerate && errors.Is(err, rqlited.ErrConflict); r.Failed++ {
			err = j.attempt(db, values, &r)
		}
		if err != nil && j.Tolerate {
			r.Failed++
		} else {
			check(err)
			r.Latencies = append(r.Latencies, time.Since(before).Microseconds())
		}
		if done >= j.Times && time.Since(start).Seconds() >= j.Seconds {
			return r
		}
	}
}

func (j *job) run(db pool) report {
	total, start := report{Latencies: []int64{}}, time.Now()
	reports := make([]report, j.Clients)
	var clients sync.WaitGroup
	for i := range reports {
		clients.Add(1)
		go func(r *report) {
			defer clients.Done()
			*r = j.client(db, start)
		}(&reports[i])
	}
	clients.Wait()
	total.Seconds = time.Since(start).Seconds()
	for _, r := range reports {
		total.Latencies, total.Failed = append(total.Latencies, r.Latencies...), total.Failed+r.Failed
	}
	return total
}

func main() {
	connections, err := strconv.Atoi(os.Args[len(os.Args)-1])
	check(err)
	db := open(os.Args[1], os.Args[2], connections, os.Args[3] == "deferred")
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var j job
		check(input.Decode(&j))
		check(json.NewEncoder(os.Stdout).Encode(j.run(db)))
	}
}
