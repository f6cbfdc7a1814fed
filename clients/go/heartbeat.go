// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"database/sql"
	"strings"
	"sync"
	"time"

	"rqlited/internal/rpc"
	pb "rqlited/rqlitev1"
)

const heartbeatPeriod = 250 * time.Millisecond // the lease expires after 1.5 s of silence

// A heartbeat keeps the write lease while the application pauses in a transaction.
// A failed one is ignored: COMMIT still validates the transaction.
type heartbeat struct {
	mutex   sync.Mutex
	state   []byte // of the open transaction, or empty
	host    *host
	used    bool // since the previous tick
	running bool // sendHeartbeats
}

// announcesHeartbeats reports whether a statement's request must set RunRequest.heartbeat.
// An autocommit write does not, because that would limit its wait for the lease. At READ COMMITTED it does,
// so that it fails after busy_timeout instead of overwriting a locked row.
func (c *conn) announcesHeartbeats(query string) bool {
	return c.inTransaction() || c.tx.begin != "" || mayBegin(query) ||
		c.readsCommitted(sql.LevelDefault) && mayCommit(query, false)
}

// mayBegin runs for each autocommit statement, for which a regular expression is too slow.
func mayBegin(query string) bool {
	for more := true; more; _, query, more = strings.Cut(query, ";") {
		if text := skipBlanks(query); startsWith(text, "BEGIN") || startsWith(text, "SAVEPOINT") {
			return true
		}
	}
	return false
}

func startsWith(text, keyword string) bool {
	return len(text) >= len(keyword) && strings.EqualFold(text[:len(keyword)], keyword)
}

// skipBlanks removes leading white space, comments and byte order marks.
func skipBlanks(text string) string {
	for {
		switch {
		case text != "" && text[0] <= ' ':
			text = text[1:]
		case strings.HasPrefix(text, "--"):
			_, text, _ = strings.Cut(text, "\n")
		case strings.HasPrefix(text, "/*"):
			_, text, _ = strings.Cut(text[2:], "*/")
		case strings.HasPrefix(text, "\ufeff"):
			text = text[len("\ufeff"):]
		default:
			return text
		}
	}
}

// updateHeartbeats must follow each change of the connection's state.
func (c *conn) updateHeartbeats() {
	h := &c.heartbeat
	if !c.inTransaction() || c.lost || c.tx.readOnly && !c.tx.blocks {
		h.stop()
		return
	}
	h.mutex.Lock()
	h.state, h.host, h.used = append(h.state[:0], c.state.opaque...), c.host, true
	if !h.running {
		h.running = true
		go c.connector.sendHeartbeats(h)
	}
	h.mutex.Unlock()
}

// stop belongs to the application's goroutine, which alone writes the state.
func (h *heartbeat) stop() {
	if len(h.state) > 0 {
		h.mutex.Lock()
		h.state = h.state[:0]
		h.mutex.Unlock()
	}
}

// tick returns the request that is due, if any. Once no transaction is open, it returns no host.
func (h *heartbeat) tick() (*host, []byte) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.running = len(h.state) > 0; !h.running {
		return nil, nil
	}
	if h.used {
		h.used = false
		return h.host, nil
	}
	return h.host, appendHeartbeat(appendString(nil, fieldState, h.state), true)
}

// sendHeartbeats uses a second channel, because the connection's own belongs to the application's goroutine.
func (c *connector) sendHeartbeats(h *heartbeat) {
	var channel *rpc.Conn
	var connected *host
	for {
		time.Sleep(heartbeatPeriod)
		target, request := h.tick()
		if channel != nil && target != connected {
			channel.Release()
			channel = nil
		}
		if target == nil {
			return
		}
		if request != nil {
			channel, connected = c.sendHeartbeat(target, channel, request), target
		}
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
