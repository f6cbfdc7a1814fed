"""Interleaved comparison with PostgreSQL, sqlite3, an earlier release and rqlite: the default mode of `make bench`."""
