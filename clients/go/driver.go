// SPDX-License-Identifier: MIT

// Package rqlited is a database/sql driver for rqlited, over gRPC.
//
//	db, err := sql.Open("rqlited", "rqlited://host1:4001,host2:4001")
//
// It fails over between the hosts, and retries without applying a write twice.
package rqlited

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"encoding/base64"
	"errors"
)

func init() { sql.Register("rqlited", Driver{}) }

// Driver is registered as "rqlited". See ParseDSN for its data source names.
type Driver struct {
	connector *connector // set in the result of sql.DB.Driver, for Changes
}

// Open implements driver.Driver.
func (d Driver) Open(dsn string) (driver.Conn, error) {
	c, err := d.OpenConnector(dsn)
	if err != nil {
		return nil, err
	}
	return c.Connect(context.Background())
}

// OpenConnector implements driver.DriverContext.
func (Driver) OpenConnector(dsn string) (driver.Connector, error) {
	config, err := ParseDSN(dsn)
	if err != nil {
		return nil, err
	}
	return NewConnector(config), nil
}

// NewConnector returns a connector for sql.OpenDB.
func NewConnector(config Config) driver.Connector {
	c := newConnector(config)
	if c.LocalReads && len(c.Hosts) > 0 {
		c.localNode = newLocalNode(c.Config, c.hosts.lineage)
	}
	return c
}

func newConnector(config Config) *connector {
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = defaultConnectTimeout
	}
	if config.RetryTimeout == 0 {
		config.RetryTimeout = defaultRetryTimeout
	}
	err := config.applyEnvironment()
	return &connector{Config: config, invalid: err, hosts: newHostList(config.Hosts, config.ConnectTimeout), options: encodeOptions(config)}
}

type connector struct {
	Config
	hosts     *hostList
	options   []byte
	invalid   error      // why no connection can be made
	localNode *localNode // nil without LocalReads
}

func (c *connector) Driver() driver.Driver { return Driver{c} }

func (c *connector) Connect(ctx context.Context) (driver.Conn, error) {
	if c.invalid != nil {
		return nil, c.invalid
	}
	if len(c.Hosts) == 0 {
		return nil, errors.New("rqlited: Config.Hosts is empty")
	}
	var id [15]byte
	rand.Read(id[:])
	t := newTransport(c)
	if err := t.connect(ctx); err != nil {
		return nil, err
	}
	connection := &conn{transport: t, id: base64.URLEncoding.EncodeToString(id[:]), state: connState{autocommit: true}, columns: columnCache{}}
	if c.localNode != nil {
		connection.local = newTransport(c.localNode.connector)
	}
	return connection, nil
}

const transactAttempts = 10

// Transact runs work in an optimistic transaction and commits it. After a conflict
// it runs work again under the write lease, up to ten times in all.
// With Config.Locking or at READ COMMITTED, every attempt is of that kind instead.
//
// Without row locks, the first attempt defers INSERT, UPDATE and DELETE: Exec returns at once, and the
// write travels with the next query, the commit, or a call on its Result. If such a write fails, work
// runs once more without deferral, and then gets the error from that Exec.
func Transact(ctx context.Context, db *sql.DB, work func(*sql.Tx) error) error {
	ctx = context.WithValue(ctx, concurrentKey{}, true)
	err := transactDeferring(ctx, db, work)
	for attempt := 1; ; attempt++ {
		if attempt == transactAttempts || !(errors.Is(err, ErrConflict) || errors.Is(err, ErrLocked)) {
			return err
		}
		backoff(ctx, attempt)
		ctx = context.WithValue(ctx, retryKey{}, true)
		err = transactOnce(ctx, db, work)
	}
}

func transactDeferring(ctx context.Context, db *sql.DB, work func(*sql.Tx) error) error {
	d := &deferral{}
	err := transactOnce(context.WithValue(ctx, deferralKey{}, d), db, func(tx *sql.Tx) error {
		err := work(tx)
		if ctx.Err() == nil && d.unreported != nil {
			return d.unreported
		}
		if err != nil && len(d.pending) > 0 { // their error would have come first
			_, earlier := tx.ExecContext(context.WithValue(ctx, flushKey{}, true), "")
			if d.failure != nil && ctx.Err() == nil {
				return earlier
			}
		}
		return err
	})
	if d.failure == errDeferredWrite {
		return transactOnce(ctx, db, work)
	}
	return err
}

func transactOnce(ctx context.Context, db *sql.DB, work func(*sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}
