// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"regexp"
	"sync"
	"time"

	"rqlited/internal/rpc"
	pb "rqlited/rqlitev1"
)

// With KeepLease, heartbeats keep the write lease while the application pauses in a transaction.
// A failed heartbeat is ignored: COMMIT still validates the transaction.

const heartbeatPeriod = 250 * time.Millisecond // the lease expires after 1.5 s of silence

var mayBegin = regexp.MustCompile(`(?i)(^|;|\x{feff})` + blank + `(BEGIN|SAVEPOINT)\b`)

// heartbeats is the one timer of the process. It runs only while a transaction is watched.
var heartbeats = heartbeatTimer{watches: map[*conn]*watch{}}

type heartbeatTimer struct {
	mutex   sync.Mutex
	watches map[*conn]*watch
	running bool
}

// A watch is an open transaction. The timer's mutex guards it.
type watch struct {
	*connector
	host    *host
	request []byte
	usedAt  time.Time
	// A second channel, because the connection's own belongs to the application's goroutine.
	channel *rpc.Conn // nil while sending
	sending bool
}

// announcesHeartbeats reports whether a statement's request must set RunRequest.heartbeat.
// An autocommit write does not, because that would limit its wait for the lease.
func (c *conn) announcesHeartbeats(query string) bool {
	return c.KeepLease && (c.inTransaction() || c.tx.begin != "" || mayBegin.MatchString(query))
}

// updateHeartbeats must follow each change of the connection's state.
func (c *conn) updateHeartbeats() {
	switch {
	case !c.KeepLease:
	case c.inTransaction() && !c.lost && !c.tx.readOnly:
		heartbeats.watch(c, appendFlag(appendString(nil, fieldState, c.state.opaque), fieldHeartbeat, true))
	default:
		heartbeats.forget(c)
	}
}

func (t *heartbeatTimer) watch(c *conn, request []byte) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	w := t.watches[c]
	if w == nil || w.host != c.host {
		t.remove(c)
		w = &watch{connector: c.connector, host: c.host}
		t.watches[c] = w
	}
	w.request, w.usedAt = request, time.Now()
	if !t.running {
		t.running = true
		time.AfterFunc(heartbeatPeriod, t.tick)
	}
}

func (t *heartbeatTimer) forget(c *conn) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.remove(c)
}

func (t *heartbeatTimer) remove(c *conn) {
	if w := t.watches[c]; w != nil && w.channel != nil {
		go w.channel.Release() // closing a TLS connection can block
	}
	delete(t.watches, c)
}

// tick sends each heartbeat from its own goroutine, so that a slow node delays no other transaction.
func (t *heartbeatTimer) tick() {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for c, w := range t.watches {
		if !w.sending && time.Since(w.usedAt) >= heartbeatPeriod {
			go t.beat(c, w, w.channel, w.request)
			w.channel, w.sending = nil, true
		}
	}
	if t.running = len(t.watches) > 0; t.running {
		time.AfterFunc(heartbeatPeriod, t.tick)
	}
}

func (t *heartbeatTimer) beat(c *conn, w *watch, channel *rpc.Conn, request []byte) {
	channel = w.sendHeartbeat(w.host, channel, request)
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if w.sending = false; t.watches[c] == w {
		w.channel = channel
	} else if channel != nil {
		go channel.Release()
	}
}

// sendHeartbeat connects if necessary, and returns the channel for the next heartbeat, or nil.
func (c *connector) sendHeartbeat(h *host, channel *rpc.Conn, request []byte) *rpc.Conn {
	ctx, cancel := context.WithTimeout(context.Background(), defaultConnectTimeout)
	defer cancel()
	if channel != nil && !channel.Usable(ctx) {
		channel.Release()
		channel = nil
	}
	if channel == nil {
		var err error
		if channel, err = c.dial(ctx, h); err != nil {
			return nil
		}
	}
	if channel.Start(ctx, nil, pb.Database_Run_FullMethodName, request, shortSilence).Finish(ctx) != nil {
		channel.Release()
		return nil
	}
	return channel
}
