// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"encoding/base64"
	"errors"
	"math"
	"math/rand"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// A transport is a channel to one node at a time.
type transport struct {
	*connector
	host    int
	channel *grpc.ClientConn // nil after a failure
}

func newTransport(c *connector) *transport {
	return &transport{connector: c, host: int(c.lastHost.Load())}
}

// connect finds a node that responds. Probing first keeps a refused connection
// from making the outcome of a write unknown.
func (t *transport) connect(ctx context.Context) error {
	if t.channel != nil {
		return nil
	}
	var failures []string
	for range t.Hosts {
		err := t.probe(ctx)
		if err != nil {
			failures = append(failures, t.Hosts[t.host]+": "+status.Convert(err).Message())
			t.nextHost()
		}
		t.lastHost.Store(int32(t.host))
		if err == nil {
			return nil
		}
		if contextError(ctx) != nil {
			break
		}
	}
	message := "cannot connect to a node's HTTP port: " + strings.Join(failures, "; ")
	return &Error{Message: message, kind: ErrUnavailable, cause: contextError(ctx)}
}

func (t *transport) probe(ctx context.Context) (err error) {
	security := insecure.NewCredentials()
	if t.TLS != nil {
		security = credentials.NewTLS(t.TLS)
	}
	t.channel, err = grpc.NewClient("passthrough:///"+t.Hosts[t.host],
		grpc.WithTransportCredentials(security),
		grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, t.ConnectTimeout)
	defer cancel()
	_, err = health.NewHealthClient(t.channel).Check(ctx, &health.HealthCheckRequest{Service: "liveness"})
	return err
}

func (t *transport) disconnect() {
	if t.channel != nil {
		t.channel.Close()
		t.channel = nil
	}
}

func (t *transport) nextHost() {
	t.disconnect()
	t.host = (t.host + 1) % len(t.Hosts)
}

// authorize replaces the context's outgoing metadata, which may hold credentials for another service.
func (t *transport) authorize(ctx context.Context) context.Context {
	md := metadata.MD{}
	if t.User != "" {
		md.Set("authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(t.User+":"+t.Password)))
	}
	return metadata.NewOutgoingContext(ctx, md)
}

// retry runs attempt, which must be safe to repeat, on one node after another
// until its outcome is known. commits says whether it can apply a write.
func (t *transport) retry(ctx context.Context, commits bool, attempt func() error) error {
	var deadline time.Time
	outcome := ErrUnavailable
	for failures := 0; ; failures++ {
		err := t.connect(ctx)
		if err == nil {
			err = attempt()
		}
		var e *Error
		if !errors.As(err, &e) || e.Code != 0 || e.kind == ErrConflict || e.kind == ErrResultsLost {
			return err
		}
		transient := e.kind == ErrUnavailable || e.kind == ErrOutcomeUnknown
		if commits && e.kind == ErrOutcomeUnknown {
			outcome = ErrOutcomeUnknown
		}
		// A rejected retry says nothing about an earlier attempt that is in doubt.
		if !transient && outcome != ErrOutcomeUnknown {
			return err
		}
		if failures == 0 {
			deadline = time.Now().Add(t.RetryTimeout)
		}
		t.nextHost()
		backoff(ctx, failures)
		if cause := contextError(ctx); cause != nil || !transient || time.Now().After(deadline) {
			return &Error{Message: outcome.Error() + ": " + e.Message, kind: outcome, cause: cause}
		}
	}
}

// contextError is ctx.Err, also when gRPC noticed the deadline before the context's timer fired.
func contextError(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		return context.DeadlineExceeded
	}
	return ctx.Err()
}

func backoff(ctx context.Context, failures int) {
	ms := math.Min(10*math.Exp2(float64(failures)), 500) * (1 + rand.Float64()) / 2
	select {
	case <-ctx.Done():
	case <-time.After(time.Duration(ms) * time.Millisecond):
	}
}
