// SPDX-License-Identifier: MIT

package rqlited

import (
	"fmt"
	"regexp"
	"strings"
)

var (
	rowidCall      = regexp.MustCompile(`(?i)^last_insert_rowid\s*\(\s*\)`)
	rewrittenRowid = regexp.MustCompile(`(?i)\(/\*(last_insert_rowid\s*\(\s*\))\*/.*?/\*\*/\)`)
	manyRows       = regexp.MustCompile(`(?i)\)\s*,\s*\(|\b(FROM|UNION|RETURNING)\b`)
	upsert         = regexp.MustCompile(`(?i)\bDO\s+UPDATE\b`)
)

func (s *statement) inserts() bool { return s.verb == "INSERT" || s.verb == "REPLACE" }

// withRowid writes the connection's last_insert_rowid() into the SQL, because nodes keep no session.
func (c *conn) withRowid(s *statement) string {
	if c.lastRowid == 0 || !s.usesRowid || !(s.reads() || s.changesRows()) {
		return s.sql
	}
	value := fmt.Sprintf("%d + 0", c.lastRowid)
	if c.tx.token != "" || s.reads() { // the server's value is 0 until the transaction inserts
		value = fmt.Sprintf("coalesce(nullif(last_insert_rowid(), 0), %d)", c.lastRowid)
	} else if s.inserts() && manyRows.MatchString(s.sql) { // the value may change while the statement runs
		return s.sql
	}
	var out strings.Builder
	for sql := s.sql; sql != ""; {
		if call := rowidCall.FindString(sql); call != "" {
			fmt.Fprintf(&out, "(/*%s*/%s/**/)", call, value)
			sql = sql[len(call):]
			continue
		}
		_, rest := cutToken(sql)
		out.WriteString(sql[:len(sql)-len(rest)])
		sql = rest
	}
	return out.String()
}

// trackRowid records the rowid of an insert, and undoes withRowid in column names.
func (c *conn) trackRowid(s *statement, r *rows) {
	if s.verb == "" || s.inserts() && len(r.columns) > 0 {
		c.lastRowid = 0
	} else if s.inserts() && len(r.batches) > 0 && r.batches[0].rowsAffected > 0 {
		if id := r.batches[0].lastInsertID; id != 0 || !upsert.MatchString(s.sql) {
			c.lastRowid = id
		}
	}
	if s.usesRowid {
		for i, column := range r.columns {
			r.columns[i].name = rewrittenRowid.ReplaceAllString(column.name, "$1")
		}
	}
}
