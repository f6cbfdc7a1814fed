// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"errors"
	"log"
	"regexp"
)

// This file implements Config.LegacyTransactions, and reports where a program may need it.

const (
	snapshotQuery = "/* nostats */ SELECT 1 FROM sqlite_master LIMIT 1"
	scriptRemedy  = "run ROLLBACK after the error, or set RQLITE_LEGACY_TRANSACTIONS=1"
)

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

func (c *conn) undoFailedScript() {
	if c.LegacyTransactions && c.script.open {
		c.rollback()
	}
}

// reportDiscardedWrites logs, because database/sql drops errors from a connection that returns to its pool.
func (c *conn) reportDiscardedWrites() {
	if c.script.joined {
		log.Print("rqlited: a failed script left its transaction open, and closing the connection has discarded the later " +
			"writes that joined it; " + scriptRemedy)
	}
}

// takeSnapshot reads in a transaction that has just begun. It rolls back if that fails.
func (c *conn) takeSnapshot(ctx context.Context) error {
	if !c.LegacyTransactions {
		return nil
	}
	r, err := c.run(ctx, snapshotQuery, nil)
	if err == nil {
		return r.Close()
	}
	if errors.Is(err, ErrAccessDenied) { // a user who may only write
		return nil
	}
	c.rollback()
	return err
}
