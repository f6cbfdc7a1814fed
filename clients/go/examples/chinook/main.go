// SPDX-License-Identifier: MIT

// Chinook queries and updates the Chinook sample database.
//
//	go run ./examples/chinook rqlited://localhost:4001
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"

	"rqlited"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: chinook rqlited://HOST:PORT")
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, dsn string) error {
	db, err := sql.Open("rqlited", dsn)
	if err != nil {
		return err
	}
	defer db.Close()

	var artist string
	var id, albums, tracks int64
	err = db.QueryRowContext(ctx, `SELECT ArtistId, Name, count(*) FROM Artist JOIN Album USING (ArtistId)
		GROUP BY ArtistId ORDER BY 3 DESC LIMIT 1`).Scan(&id, &artist, &albums)
	if err != nil {
		return err
	}
	fmt.Printf("%s: %d albums\n", artist, albums)

	err = rqlited.Transact(ctx, db, func(tx *sql.Tx) error {
		var playlist int64
		err := tx.QueryRowContext(ctx, "INSERT INTO Playlist(Name) VALUES (?) RETURNING PlaylistId", artist).Scan(&playlist)
		if err != nil {
			return err
		}
		added, err := tx.ExecContext(ctx, `INSERT INTO PlaylistTrack
			SELECT :playlist, TrackId FROM Track JOIN Album USING (AlbumId) WHERE ArtistId = :artist`,
			sql.Named("playlist", playlist), sql.Named("artist", id))
		if err != nil {
			return err
		}
		tracks, err = added.RowsAffected()
		return err
	})
	if err == nil {
		fmt.Printf("new playlist: %d tracks\n", tracks)
	}
	return err
}
