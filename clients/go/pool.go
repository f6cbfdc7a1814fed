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
	abandoned  bool // the application cannot be expected to end the open transaction
}

// IsValid rolls back an abandoned transaction, which would swallow the next
// user's writes. The connection is kept, because it holds PRAGMA settings.
//
// After a single statement the transaction stays open: a program with one
// connection may send BEGIN, its statements and COMMIT through sql.DB.
func (c *conn) IsValid() bool {
	if c.checkout.statements > 1 || c.checkout.abandoned {
		c.rollback()
	}
	// On a new connection the name of a lost TEMP table could mean a real one, so an error must come first.
	if c.state.tempLost && c.checkout.failed && !c.inTransaction() {
		return false
	}
	c.checkout = checkout{}
	return true
}

// ResetSession repeats the check for driver wrappers that do not forward IsValid.
func (c *conn) ResetSession(context.Context) error {
	if !c.IsValid() {
		return driver.ErrBadConn
	}
	return nil
}
