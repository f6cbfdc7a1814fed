# SPDX-License-Identifier: MIT
"""Query and update the Chinook sample database: python chinook.py [HOSTS]"""
import sys

import rqlited

db = rqlited.connect(*sys.argv[1:2])
db.row_factory = rqlited.Row
artist = db.execute("""SELECT ArtistId, Name, count(*) AS Albums FROM Artist JOIN Album USING (ArtistId)
                       GROUP BY ArtistId ORDER BY Albums DESC LIMIT 1""").fetchone()
print(f"{artist['Name']}: {artist['Albums']} albums")


def create_playlist(db: rqlited.Connection) -> int:
    playlist = db.execute("INSERT INTO Playlist(Name) VALUES (?)", (artist["Name"],)).lastrowid
    return db.execute("""INSERT INTO PlaylistTrack
                         SELECT :playlist, TrackId FROM Track JOIN Album USING (AlbumId) WHERE ArtistId = :artist""",
                      {"playlist": playlist, "artist": artist["ArtistId"]}).rowcount


print(f"new playlist: {db.transact(create_playlist)} tracks")
db.close()
