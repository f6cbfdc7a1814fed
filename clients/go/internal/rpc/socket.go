// SPDX-License-Identifier: MIT

package rpc

import (
	"context"
	"errors"
	"net"
	"os"
	"time"
)

const (
	// Watching a context takes a goroutine, so a read starts one only after this time.
	unwatchedWait = 10 * time.Millisecond
	// A write of this size fits in the kernel's buffer.
	unwatchedBytes = 4096
	pingAfter      = time.Second
)

// ErrSilent means that the server neither responded nor acknowledged a ping in time.
var ErrSilent = errors.New("the node does not respond")

// A socket ends a read or write when the context ends or the server is silent for too long.
type socket struct {
	net.Conn
	readable      func() bool
	ping          func()
	ctx           context.Context
	maxSilence    time.Duration
	writeDeadline time.Time
}

// A patientConn continues a write that has timed out, if the server is still receiving. The kernel wakes a writer only
// once a third of its buffer is free, which takes long on a slow link. TLS cannot resume a write, so this is below it.
type patientConn struct {
	net.Conn
	socket *socket // nil during the handshake
}

func (c *patientConn) Write(p []byte) (int, error) {
	total, err := c.Conn.Write(p)
	for timedOut(err) && c.socket != nil {
		var n int
		if n, err = c.writeWithin(p[total:], unwatchedWait); n == 0 { // a new attempt takes any room that there is
			break
		}
		total += n
		if err == nil || timedOut(err) {
			n, err = c.writeWithin(p[total:], c.socket.maxSilence)
			total += n
		}
	}
	return total, err
}

func (c *patientConn) writeWithin(p []byte, limit time.Duration) (int, error) {
	c.SetWriteDeadline(time.Now().Add(limit))
	if c.socket.ctx.Err() != nil { // checked afterwards, because the watcher may just have set a deadline
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Write(p)
}

// ContextError is ctx.Err, also if the deadline has passed but its timer has yet to fire.
func ContextError(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		return context.DeadlineExceeded
	}
	return ctx.Err()
}

func timedOut(err error) bool { return err != nil && errors.Is(err, os.ErrDeadlineExceeded) }

// watch expires a deadline if the context ends before stop is called.
func (s *socket) watch(setDeadline func(time.Time) error) (stop func()) {
	done := s.ctx.Done()
	if done == nil {
		return func() {}
	}
	stopped := make(chan struct{})
	go func() {
		select {
		case <-done:
			setDeadline(time.Now())
			<-stopped
		case <-stopped:
		}
	}()
	return func() { stopped <- struct{}{} }
}

// Read renews the short deadline only when it has expired, which saves a timer update per call.
func (s *socket) Read(p []byte) (int, error) {
	for range 2 {
		if n, err := s.Conn.Read(p); n > 0 || !timedOut(err) {
			return n, err
		}
		s.SetReadDeadline(time.Now().Add(unwatchedWait))
	}
	defer func() { s.SetReadDeadline(time.Now().Add(unwatchedWait)) }()
	n, err := s.readWithin(p, pingAfter)
	if err == ErrSilent {
		s.ping()
		n, err = s.readWithin(p, s.maxSilence-pingAfter)
	}
	if err == ErrSilent && s.readable() { // this process was the one that paused
		return s.readWithin(p, pingAfter)
	}
	return n, err
}

func (s *socket) readWithin(p []byte, limit time.Duration) (int, error) {
	s.SetReadDeadline(time.Now().Add(limit))
	defer s.watch(s.SetReadDeadline)()
	n, err := s.Conn.Read(p)
	return n, s.cause(err)
}

func (s *socket) Write(p []byte) (int, error) {
	if time.Until(s.writeDeadline) < s.maxSilence || len(p) > unwatchedBytes {
		s.writeDeadline = time.Now().Add(s.maxSilence + s.maxSilence/8)
		s.SetWriteDeadline(s.writeDeadline)
	}
	if len(p) > unwatchedBytes {
		s.writeDeadline = time.Time{} // the watcher may change it
		defer s.watch(s.SetWriteDeadline)()
	}
	n, err := s.Conn.Write(p)
	return n, s.cause(err)
}

func (s *socket) cause(err error) error {
	if !timedOut(err) {
		return err
	}
	if err := s.ctx.Err(); err != nil {
		return err
	}
	return ErrSilent
}
