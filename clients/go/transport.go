// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"encoding/base64"
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"rqlited/internal/rpc"
)

const (
	// A silent node is abandoned quickly only if the request can be retried.
	shortSilence = 3 * time.Second
	longSilence  = 20 * time.Second
	// The time allowed for a move to the leader, and the minimum between two.
	moveTime = time.Second
)

// A transport is a channel to one node at a time.
type transport struct {
	*connector
	host       *host
	channel    *rpc.Conn // nil after a failure
	spare      *rpc.Call // has ended, and the next call may reuse its memory
	maxSilence time.Duration
	leader     string // as named by the current node
	movedAt    time.Time
	split      bool // likewise reported
}

func newTransport(c *connector) *transport {
	return &transport{connector: c, host: c.hosts.last.Load(), maxSilence: shortSilence}
}

// connect finds a node that responds.
func (t *transport) connect(ctx context.Context) error {
	err := t.connectAny(ctx)
	if err == nil && t.split {
		t.searchRecovered(ctx)
	}
	return err
}

func (t *transport) connectAny(ctx context.Context) error {
	if t.leader != "" {
		t.moveToLeader(ctx)
	}
	if t.channel != nil && !t.host.avoided() && t.channel.Usable(ctx) {
		return nil
	}
	t.disconnect()
	var failures, contested []string
	t.hosts.each(ctx, t.host, func(h *host, err error) bool {
		if err == nil {
			err = t.moveTo(ctx, h)
		} else if h.name == t.host.name {
			t.startAt(&host{name: (h.name + 1) % len(t.Hosts)})
		}
		if refusal, ok := errors.AsType[contestedError](err); ok {
			contested = append(contested, refusal.cluster)
		}
		if err != nil {
			failures = append(failures, t.Hosts[h.name]+": "+err.Error())
		}
		return err == nil || rpc.ContextError(ctx) != nil
	})
	if t.channel != nil {
		return nil
	}
	// A host of any other usable cluster would have been connected.
	if rpc.ContextError(ctx) == nil && !t.hosts.borrows && t.hosts.lineage.chooseContested(contested, int(t.hosts.count.Load())) {
		return t.connectAny(ctx)
	}
	message := "cannot connect to a node's HTTP port: " + strings.Join(failures, "; ")
	if strings.Contains(message, replacedText) {
		message += replacedHint
	}
	return &Error{Message: message, kind: ErrUnavailable, cause: rpc.ContextError(ctx)}
}

// startAt makes this connection and new ones try a host first.
func (t *transport) startAt(h *host) {
	t.host = h
	t.hosts.last.Store(h)
}

func (c *connector) dial(ctx context.Context, h *host) (*rpc.Conn, error) {
	authorization := ""
	if c.User != "" {
		authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(c.User+":"+c.Password))
	}
	channel, err := rpc.Dial(ctx, c.Hosts[h.name], h.address, c.TLS, authorization)
	if err == nil {
		channel.SetHeader(clusterHeader, c.hosts.lineage.header())
	}
	return channel, err
}

// greet connects to a host, and returns its finished health check.
func (c *connector) greet(ctx context.Context, h *host) (*rpc.Conn, *rpc.Call, error) {
	channel, err := c.dial(ctx, h)
	if err != nil {
		return nil, nil, err
	}
	check := channel.Start(ctx, nil, "/grpc.health.v1.Health/Check", appendString(nil, 1, "liveness"), c.ConnectTimeout)
	if err = check.Finish(ctx); err != nil {
		channel.Release()
		return nil, nil, err
	}
	return channel, check, nil
}

// open returns a channel if the host passes a health check. Without the
// check, a proxy whose node is down would make the outcome of a write unknown.
func (t *transport) open(ctx context.Context, h *host) (*rpc.Conn, error) {
	channel, check, err := t.greet(ctx, h)
	if err != nil {
		return nil, err
	}
	if err = t.admit(ctx, check); err != nil {
		channel.Release()
		return nil, err
	}
	return channel, nil
}

// moveTo replaces the channel if the host is healthy.
func (t *transport) moveTo(parent context.Context, h *host) error {
	ctx, cancel := context.WithTimeout(parent, t.ConnectTimeout)
	defer cancel()
	started := time.Now()
	channel, err := t.open(ctx, h)
	if h.unreachable.Store(err != nil); err != nil {
		// A caller's short deadline is too little evidence to move established connections.
		if waited := time.Since(started); waited > moveTime/2 || waited >= t.ConnectTimeout {
			h.avoid()
		}
		if t.channel == nil {
			t.startAt(t.hosts.after(h))
		}
		return err
	}
	t.disconnect()
	t.channel = channel
	h.failedAt.Store(nil)
	t.startAt(h)
	if t.staysAtNode(t.Level) { // the name server may spread such reads over the nodes
		t.hosts.last.Store(&host{name: h.name})
	}
	return nil
}

// staysAtNode reports whether a read level shows that the node was chosen on purpose. With LocalReads, another transport has that node.
func (t *transport) staysAtNode(level Level) bool {
	return !t.LocalReads && (level == None || level == Auto)
}

// noteLeader makes the next request go to the leader.
func (t *transport) noteLeader(call *rpc.Call, level Level) {
	if t.hosts.count.Load() > 1 && !t.staysAtNode(level) && !t.staysAtNode(t.Level) {
		t.leader = call.Trailer(leaderTrailer)
	}
}

// moveToLeader uses only listed hosts, and keeps the current node if the leader is unreachable.
func (t *transport) moveToLeader(ctx context.Context) {
	leader := t.leader
	if t.leader = ""; time.Since(t.movedAt) < moveTime {
		return
	}
	limit := moveTime
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline)/4 < limit {
		limit = time.Until(deadline) / 4 // the rest is for the request
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if hosts := t.hosts.find(ctx, leader); indexOf(hosts, t.host.address) < 0 {
		for _, h := range hosts {
			if !h.avoided() && t.moveTo(ctx, h) == nil {
				break
			}
		}
	}
	t.movedAt = time.Now()
}

func (t *transport) disconnect() {
	if t.channel != nil {
		t.channel.Release()
		t.channel, t.leader = nil, ""
	}
}

func (t *transport) nextHost() {
	t.disconnect()
	t.host = t.hosts.after(t.host)
}

// leave moves on from a node where a call failed.
func (t *transport) leave(e *Error) {
	if errors.Is(e.network, rpc.ErrSilent) {
		t.host.avoid()
		t.maxSilence *= 2 // on a slow link, a ping waits behind the request
	} else if e.status == codes.Unimplemented {
		t.host.avoid()
	}
	t.nextHost()
}

func (t *transport) start(ctx context.Context, method string, request []byte) *rpc.Call {
	spare := t.spare
	t.spare = nil
	t.channel.SetHeader(clusterHeader, t.hosts.lineage.header())
	return t.channel.Start(ctx, spare, method, request, t.maxSilence)
}

// retry runs attempt, which must connect and be safe to repeat, on one node after another
// until its outcome is known. commits says whether it can apply a write.
func (t *transport) retry(ctx context.Context, commits func() bool, attempt func() error) error {
	if cause := rpc.ContextError(ctx); cause != nil {
		return &Error{Message: ErrUnavailable.Error() + ": " + cause.Error(), kind: ErrUnavailable, cause: cause}
	}
	if t.maxSilence = shortSilence; t.RetryTimeout < 0 {
		t.maxSilence = longSilence
	}
	var deadline time.Time
	outcome := ErrUnavailable
	var tooOld map[*host]bool
	for failures := 0; ; failures++ {
		first, served := t.host, t.host.served.Load()
		err := attempt()
		e, ok := err.(*Error)
		if !ok || e.Code != 0 || e.kind == ErrConflict || e.kind == ErrResultsLost {
			return err
		}
		transient := e.kind == ErrUnavailable || e.kind == ErrOutcomeUnknown
		if e.kind == ErrOutcomeUnknown && (e.final || commits()) {
			outcome = ErrOutcomeUnknown
		}
		// A rejected retry says nothing about an earlier attempt that is in doubt.
		if !transient && outcome != ErrOutcomeUnknown {
			return err
		}
		if failures == 0 {
			deadline, tooOld = time.Now().Add(t.RetryTimeout), map[*host]bool{}
			if e.network == rpc.ErrRefused { // routine, for example after the server's idle timeout
				t.disconnect()
				continue
			}
		}
		if e.status == codes.Unimplemented {
			tooOld[t.host] = true
		}
		// A node that serves others is only busy, and a new connection after each timeout would add to its load.
		if busy := rpc.ContextError(ctx) != nil && t.host == first && first.served.Load() != served; !busy {
			t.leave(e)
		}
		backoff(ctx, failures)
		futile := !transient || e.final || t.hosts.covers(tooOld)
		if cause := rpc.ContextError(ctx); cause != nil || futile || time.Now().After(deadline) {
			return &Error{Message: outcome.Error() + ": " + e.Message, kind: outcome, cause: cause}
		}
	}
}

func backoff(ctx context.Context, failures int) {
	ms := min(10*math.Exp2(float64(failures)), 500) * (1 + rand.Float64()) / 2
	select {
	case <-ctx.Done():
	case <-time.After(time.Duration(ms) * time.Millisecond):
	}
}
