// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"database/sql/driver"
)

// A checkout is the use of a connection since it left the pool.
type checkout struct {
	statements int
	failed     bool
	inherited  bool // an earlier checkout began the open transaction
	triedToEnd bool // a COMMIT or ROLLBACK failed
}

// IsValid rolls back an abandoned transaction, which would swallow the next
// user's writes. The connection is kept, because it holds PRAGMA settings.
//
// A transaction that a single statement began stays open until the program ends
// it: with one connection, it may send BEGIN, statements and COMMIT through sql.DB.
func (c *conn) IsValid() bool {
	if use := c.checkout; use.triedToEnd || !use.inherited && (use.statements > 1 || use.failed) {
		c.reportDiscardedWrites()
		c.rollback()
	}
	// On a new connection the name of a lost TEMP table could mean a real one, so an error must come first.
	if c.state.tempLost && c.checkout.failed && !c.inTransaction() {
		return false
	}
	c.checkout = checkout{inherited: c.inTransaction()}
	return true
}

// ResetSession repeats the check for driver wrappers that do not forward IsValid.
func (c *conn) ResetSession(context.Context) error {
	if !c.IsValid() {
		return driver.ErrBadConn
	}
	return nil
}
