// Increments a locked row with GORM until it is killed: counter URL
package main

import (
	"database/sql"
	"fmt"
	"log"
	"os"

	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"
	_ "rqlited"
)

type Counter struct{ ID, N int }

func main() {
	pool, err := sql.Open("rqlited", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	db, err := gorm.Open(sqlite.Dialector{Conn: pool})
	if err != nil {
		log.Fatal(err)
	}
	delete(db.ClauseBuilders, "FOR")
	db.Logger = logger.Discard
	for {
		var counter Counter
		err := db.Transaction(func(tx *gorm.DB) error {
			if err := tx.Clauses(clause.Locking{Strength: "UPDATE"}).First(&counter, 1).Error; err != nil {
				return err
			}
			counter.N++
			return tx.Save(&counter).Error
		})
		if err == nil {
			fmt.Println("done", counter.N)
		} else {
			fmt.Println("aborted", err)
		}
	}
}
