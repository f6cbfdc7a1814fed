// SPDX-License-Identifier: MIT

package rqlited

import (
	"log"
	"regexp"
)

// This file warns when a program continues in the transaction that a failed script left open.

const scriptRemedy = "run ROLLBACK after the error"

var commits = regexp.MustCompile(`(?i)(^|;)` + blank + `(COMMIT|END|RELEASE)\b`)

// A failedScript describes a transaction that a script began before its error.
type failedScript struct {
	open   bool
	joined bool // a later statement has written in it
}

// noteScript follows such a transaction, given a response whose state has yet to be adopted.
func (c *conn) noteScript(r *rows, wasOpen bool) {
	switch {
	case r.state.autocommit:
		c.script = failedScript{}
	case !wasOpen:
		c.script = failedScript{open: r.failed && !c.tx.managed}
	}
}

// noteWrite is called after a statement has succeeded, with the script as it was before.
func (c *conn) noteWrite(query string, before failedScript) {
	if before.open && !c.script.open && commits.MatchString(query) {
		log.Print("rqlited: a failed script left its transaction open, and COMMIT has stored the statements before its error; " +
			scriptRemedy)
	}
	c.script.joined = c.script.joined || c.script.open && mayCommit(query, false)
}

// reportDiscardedWrites logs, because database/sql drops errors from a connection that returns to its pool.
func (c *conn) reportDiscardedWrites() {
	if c.script.joined {
		log.Print("rqlited: a failed script left its transaction open, and closing the connection has discarded the later " +
			"writes that joined it; " + scriptRemedy)
	}
}
