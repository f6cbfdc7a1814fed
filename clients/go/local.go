// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"errors"
	"regexp"
	"sync/atomic"
	"time"
)

// This file implements Config.LocalReads. Every node forwards what it cannot serve, so the choice of a node is only a hint.

const probeInterval = time.Second

var begins = regexp.MustCompile(`(?i)^` + blank + `BEGIN\b`)

// A localNode is the first listed host. The connections of a pool share it.
type localNode struct {
	*connector // for that host alone
	failed     atomic.Bool
	probing    atomic.Bool
}

func newLocalNode(config Config, cluster *lineage) *localNode {
	config.Hosts, config.LocalReads = config.Hosts[:1], false
	config.RetryTimeout = time.Nanosecond // one attempt; a negative value would wait longer for a silent node
	c := newConnector(config)
	c.hosts.lineage, c.hosts.borrows = cluster, true
	return &localNode{connector: c}
}

// available never blocks. After a failure, it is false until a probe in the background succeeds.
func (n *localNode) available() bool {
	failed := n.failed.Load()
	if failed && n.probing.CompareAndSwap(false, true) {
		go func() {
			defer n.probing.Store(false)
			if n.servesReads() {
				n.failed.Store(false)
			} else {
				time.Sleep(probeInterval)
			}
		}()
	}
	return !failed
}

// servesReads runs a query, because a node that is cut off from its cluster still accepts connections.
func (n *localNode) servesReads() bool {
	ctx, cancel := context.WithTimeout(context.Background(), n.ConnectTimeout)
	defer cancel()
	c, err := n.Connect(ctx)
	if err != nil {
		return false
	}
	defer c.Close()
	return c.(*conn).Ping(ctx) == nil
}

// readsLocally reports whether a statement outside a transaction goes to the local node first.
func (c *conn) readsLocally(ctx context.Context, query string) bool {
	if c.local == nil || c.state.hasTemp || query == "" || mayCommit(query, false) || begins.MatchString(query) {
		return false
	}
	level := c.level(ctx)
	return level != Linearizable && level != Strong && c.localNode.available()
}

// deliverRead tries the local node once, and then the others.
func (c *conn) deliverRead(ctx context.Context, message []byte, query string) (*rows, error) {
	c.local.spare, c.spare = c.spare, nil
	r, err := c.deliver(ctx, c.local, message, query, false)
	if !errors.Is(err, ErrUnavailable) {
		return r, err
	}
	c.localNode.failed.Store(true)
	return c.deliver(ctx, c.transport, message, query, false)
}
