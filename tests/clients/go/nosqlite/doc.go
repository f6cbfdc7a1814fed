// Package sqlite3 replaces the cgo driver that the SQLite dialects of GORM and golang-migrate
// import. The tests do not use it, and compiling it takes minutes.
package sqlite3
