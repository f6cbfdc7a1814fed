// SPDX-License-Identifier: MIT

// Package rpc is a gRPC client that does its I/O on the caller's goroutine,
// which halves the cost of a short call. It supports unary and server-streaming
// methods. A Conn and its calls must be used by one goroutine at a time.
package rpc

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	// HTTP/2's initial values.
	frameHeaderBytes = 9
	frameBytes       = 16384
	defaultWindow    = 65535
	headerTableBytes = 4096

	// A call's window bounds what it buffers unread. It grows while the caller waits for the network.
	streamWindow    = 1 << 20
	maxStreamWindow = 8 << 20
	connWindow      = 1 << 30
	// A socket that was used this recently is assumed to be open.
	recently = 2 * time.Millisecond
	// The wait for a server's first frame, unless the context ends sooner.
	settingsWait = time.Minute
)

// ErrRefused means that the server did not process the call.
var ErrRefused = errors.New("the node is closing the connection")

// clearTextPeers has the addresses that have responded to HTTP/2 without TLS.
var clearTextPeers sync.Map

// Conn is an HTTP/2 connection.
type Conn struct {
	socket    socket
	in        *bufio.Reader
	out       bytes.Buffer
	framer    *http2.Framer
	encoder   headerWriter
	decoder   headerReader
	smallBody [1024]byte

	calls         []*Call // open ones
	nextID        uint32
	maxCalls      uint32
	initialWindow int64
	sendWindow    int64
	uncredited    uint32
	lastStart     time.Time
	draining      bool // no further call may start
	released      bool
	hasSettings   bool
	writeErr      error
}

// Dial connects to one address of the server name, both host:port. TLS verifies the name.
// security is nil for clear text, and authorization may be empty.
func Dial(ctx context.Context, name, address string, security *tls.Config, authorization string) (*Conn, error) {
	stream, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	raw, err := stream.(*net.TCPConn).SyscallConn()
	scheme, tcp := "http", &patientConn{Conn: stream}
	stream = tcp
	if err == nil && security != nil {
		scheme = "https"
		stream, err = handshake(ctx, stream, name, security.Clone())
	}
	if err != nil {
		stream.Close()
		return nil, err
	}
	c := &Conn{nextID: 1, maxCalls: math.MaxUint32, initialWindow: defaultWindow, sendWindow: defaultWindow}
	c.socket = socket{Conn: stream, readable: probe(raw), ping: c.ping}
	tcp.socket = &c.socket
	c.socket.SetReadDeadline(time.Now())
	c.in = bufio.NewReaderSize(&c.socket, 2*frameBytes)
	c.encoder.Encoder = hpack.NewEncoder(&c.encoder.block)
	c.decoder.Decoder = hpack.NewDecoder(headerTableBytes, c.decoder.add)
	c.framer = http2.NewFramer(&c.out, c.in)
	c.framer.SetReuseFrames()
	c.encoder.common = []hpack.HeaderField{
		{Name: ":method", Value: "POST"}, {Name: ":scheme", Value: scheme}, {Name: ":authority", Value: name},
		{Name: "content-type", Value: "application/grpc"}, {Name: "te", Value: "trailers"},
	}
	if security != nil && security.ServerName != "" {
		c.encoder.common[2].Value = security.ServerName
	}
	if authorization != "" {
		c.encoder.common = append(c.encoder.common, hpack.HeaderField{Name: "authorization", Value: authorization})
	}
	c.out.WriteString(http2.ClientPreface)
	c.framer.WriteSettings(http2.Setting{ID: http2.SettingEnablePush}, http2.Setting{ID: http2.SettingInitialWindowSize, Val: streamWindow})
	c.framer.WriteWindowUpdate(0, connWindow-defaultWindow)
	if authorization != "" && security == nil {
		if err := c.confirmClearText(ctx, address); err != nil {
			c.Release()
			return nil, err
		}
	}
	return c, nil
}

// confirmClearText waits for the frame with which an HTTP/2 server begins.
// A TLS port sends none, and so never receives a password in clear text.
func (c *Conn) confirmClearText(ctx context.Context, address string) error {
	if _, known := clearTextPeers.Load(address); known {
		return nil
	}
	c.socket.ctx, c.socket.maxSilence = ctx, settingsWait
	for c.flush(); !c.hasSettings; {
		if c.readFrame() {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		return errors.New("the response is not valid HTTP/2; if this port uses TLS, set tls=true")
	}
	c.socket.writeDeadline = time.Time{} // calls allow less silence
	clearTextPeers.Store(address, true)
	return nil
}

// SetHeader adds a header to all later calls, or replaces the one that it added last. An empty value changes nothing.
func (c *Conn) SetHeader(name, value string) {
	w, field := &c.encoder, hpack.HeaderField{Name: name, Value: value}
	last := len(w.common) - 1
	if value == "" || w.common[last] == field {
		return
	}
	if w.common[last].Name == name {
		w.common = w.common[:last]
	}
	w.common, w.cachedMethod = append(w.common, field), ""
}

func handshake(ctx context.Context, stream net.Conn, name string, config *tls.Config) (net.Conn, error) {
	config.NextProtos = []string{http2.NextProtoTLS}
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(name)
	}
	client := tls.Client(stream, config)
	return client, client.HandshakeContext(ctx)
}

// Usable reports whether a call may start. It notices if the server closed the idle connection.
func (c *Conn) Usable(ctx context.Context) bool {
	if time.Since(c.lastStart) > recently {
		c.socket.ctx = ctx
		c.readAvailable()
	}
	return !c.draining && uint32(len(c.calls)) < c.maxCalls && c.nextID < math.MaxInt32
}

// Release closes the connection as soon as it has no open call.
func (c *Conn) Release() {
	c.draining, c.released = true, true
	if len(c.calls) == 0 {
		c.socket.Close()
	}
}

func (c *Conn) fail(err error) {
	for len(c.calls) > 0 {
		c.calls[0].end(err)
	}
	c.Release()
}

// flush leaves calls open if the server has closed the socket, since their responses may still be readable.
func (c *Conn) flush() {
	if c.writeErr == nil && c.out.Len() > 0 {
		if _, c.writeErr = c.socket.Write(c.out.Bytes()); c.writeErr != nil {
			c.draining = true
			if c.writeErr == ErrSilent || c.socket.ctx.Err() != nil {
				c.fail(c.writeErr)
			}
		}
	}
	c.out.Reset()
}

func (c *Conn) ping() {
	c.framer.WritePing(false, [8]byte{})
	c.flush()
}

func (c *Conn) readAvailable() {
	for (c.in.Buffered() > 0 || c.socket.readable()) && c.readFrame() {
	}
}

// readFrame handles the next frame. If the context ends first, the connection stays intact.
func (c *Conn) readFrame() (ok bool) {
	header, err := c.in.Peek(frameHeaderBytes)
	if err == nil {
		size := int(header[0])<<16 | int(header[1])<<8 | int(header[2])
		if size > frameBytes {
			c.fail(errors.New("the response is not valid HTTP/2"))
			return false
		}
		_, err = c.in.Peek(frameHeaderBytes + size)
	}
	if err != nil && err == c.socket.ctx.Err() {
		return false
	}
	var frame http2.Frame
	if err == nil {
		frame, err = c.framer.ReadFrame()
	}
	if err == nil {
		err = c.handle(frame)
	}
	if err != nil {
		c.fail(fmt.Errorf("reading the response: %w", err))
	}
	c.flush()
	return err == nil
}

func (c *Conn) handle(frame http2.Frame) error {
	switch f := frame.(type) {
	case *http2.DataFrame:
		if c.uncredited += f.Length; c.uncredited > connWindow/2 {
			c.framer.WriteWindowUpdate(0, c.uncredited)
			c.uncredited = 0
		}
	case *http2.WindowUpdateFrame:
		if f.StreamID == 0 {
			c.sendWindow += int64(f.Increment)
		}
	case *http2.SettingsFrame:
		if !f.IsAck() {
			c.hasSettings = true
			c.framer.WriteSettingsAck()
			return f.ForeachSetting(c.apply)
		}
	case *http2.PingFrame:
		if !f.IsAck() {
			c.framer.WritePing(true, f.Data)
		}
	case *http2.GoAwayFrame:
		c.draining = true
		for _, call := range slices.Backward(c.calls) {
			if call.id > f.LastStreamID {
				call.refuse()
			}
		}
	case *http2.PushPromiseFrame:
		return errors.New("unexpected server push")
	case headerFrame:
		if err := c.decoder.read(f); err != nil || !f.HeadersEnded() {
			return err
		}
	}
	id := frame.Header().StreamID
	if id >= c.nextID || id != 0 && id%2 == 0 {
		return errors.New("frame for an unknown stream")
	}
	for _, call := range c.calls {
		if call.id == id {
			return call.handle(frame)
		}
	}
	return nil
}

func (c *Conn) apply(setting http2.Setting) error {
	switch setting.ID {
	case http2.SettingHeaderTableSize:
		c.encoder.SetMaxDynamicTableSize(setting.Val)
		c.encoder.cachedMethod = ""
	case http2.SettingMaxConcurrentStreams:
		c.maxCalls = setting.Val
	case http2.SettingInitialWindowSize:
		c.initialWindow = int64(setting.Val)
	}
	return setting.Valid()
}
