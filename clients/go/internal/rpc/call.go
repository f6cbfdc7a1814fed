// SPDX-License-Identifier: MIT

package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	prefixBytes    = 5 // a compression flag and the message's length
	creditBytes    = 32 << 10
	growthFactor   = 3 // of the window, per byte read; faster than TCP's slow start
	flushBytes     = 64 << 10
	maxReusedBytes = 4 << 10
	maxTimeoutMs   = 99_999_999 // grpc-timeout has eight digits
)

var errTruncated = errors.New("the response is truncated")

// ErrInterrupted means that the context ended while a resumable call was being read.
var ErrInterrupted = errors.New("the read was interrupted")

// Status is a gRPC status other than OK.
type Status struct {
	Code    int
	Message string
}

func (s *Status) Error() string { return s.Message }

// HTTPStatus is the status of a response that is not gRPC, such as a proxy's error page.
type HTTPStatus string

func (s HTTPStatus) Error() string { return "the response is not gRPC: HTTP status " + string(s) }

// Call is a request and its responses. Read it until an error, or cancel it.
type Call struct {
	// MaxSilence is how long the server may send nothing, in spite of a ping.
	MaxSilence time.Duration
	// Resumable keeps the call open when the context of Receive ends.
	Resumable bool

	conn       *Conn
	id         uint32
	windowUsed int64
	uncredited int
	growth     int  // of the receive window
	starved    bool // Receive has read the socket since the last credit
	responded  bool
	buffer     []byte              // unread bytes
	storage    []byte              // an array that the buffer has used
	trailers   []hpack.HeaderField // shared with other calls
	err        error               // set when the call has ended; io.EOF for the status OK
}

// Start sends a request, normally with one write. Receive reports any failure.
// call is nil, or one that has ended. Reusing it overwrites the messages that it returned.
func (c *Conn) Start(ctx context.Context, call *Call, method string, message []byte, maxSilence time.Duration) *Call {
	if call == nil {
		call = new(Call)
	}
	*call = Call{conn: c, id: c.nextID, MaxSilence: maxSilence, buffer: call.storage[:0], storage: call.storage}
	if len(message) > math.MaxInt32 {
		call.err = HTTPStatus("413")
		return call
	}
	if c.draining {
		call.err = ErrRefused
		return call
	}
	c.calls, c.nextID, c.lastStart = append(c.calls, call), c.nextID+2, time.Now()
	c.socket.ctx, c.socket.maxSilence = ctx, maxSilence
	call.sendHeaders(ctx, method)
	body := binary.BigEndian.AppendUint32(c.smallBody[:1], uint32(len(message)))
	call.sendBody(append(body, message...))
	c.flush()
	return call
}

func (call *Call) sendHeaders(ctx context.Context, method string) {
	c := call.conn
	c.encoder.begin(method)
	if deadline, ok := ctx.Deadline(); ok {
		if ms := deadline.Sub(c.lastStart).Milliseconds() + 2; 0 < ms && ms <= maxTimeoutMs { // never expires before ours
			c.encoder.WriteField(hpack.HeaderField{Name: "grpc-timeout", Value: strconv.FormatInt(ms, 10) + "m", Sensitive: true})
		}
	}
	block := &c.encoder.block
	c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: call.id, EndHeaders: block.Len() <= frameBytes, BlockFragment: block.Next(frameBytes)})
	for block.Len() > 0 {
		c.framer.WriteContinuation(call.id, block.Len() <= frameBytes, block.Next(frameBytes))
	}
}

func (call *Call) sendBody(body []byte) {
	c := call.conn
	for len(body) > 0 && call.err == nil && c.writeErr == nil {
		size := min(int64(len(body)), frameBytes, c.sendWindow, c.initialWindow-call.windowUsed)
		if size <= 0 {
			call.wait()
			continue
		}
		c.framer.WriteData(call.id, size == int64(len(body)), body[:size])
		body, c.sendWindow, call.windowUsed = body[size:], c.sendWindow-size, call.windowUsed+size
		if c.out.Len() >= flushBytes {
			c.flush()
			c.readAvailable() // the server may reject the request before its end
		}
	}
	if len(body) > 0 && call.trailers != nil {
		c.framer.WriteRSTStream(call.id, http2.ErrCodeCancel)
	}
}

func (call *Call) wait() {
	call.conn.flush()
	if err := call.conn.socket.ctx.Err(); err != nil {
		call.reset(err)
	} else {
		call.conn.readFrame()
	}
}

// Receive returns the next message, which the caller may keep until it reuses the call, or io.EOF after the status OK.
func (call *Call) Receive(ctx context.Context) ([]byte, error) {
	call.conn.socket.ctx, call.conn.socket.maxSilence = ctx, call.MaxSilence
	for {
		if b := call.buffer; len(b) >= prefixBytes {
			if b[0] != 0 {
				call.Cancel()
				return nil, errors.New("the response has an unexpected compression flag")
			}
			if end := prefixBytes + int64(binary.BigEndian.Uint32(b[1:])); end <= int64(len(b)) {
				call.buffer = b[end:]
				if call.credit(call.uncredited - len(call.buffer)) {
					// The server may close the connection after sending everything, while a slow caller still reads.
					call.conn.readAvailable()
				}
				return b[prefixBytes:end:end], nil
			}
		}
		if call.err == io.EOF && len(call.buffer) > 0 {
			return nil, errTruncated
		} else if call.err != nil {
			return nil, call.err
		}
		if call.uncredited > streamWindow/2 { // the message may exceed the window
			call.credit(call.uncredited)
		}
		call.starved = true
		if !call.Resumable {
			call.wait()
		} else if ctx.Err() != nil {
			return nil, ErrInterrupted
		} else {
			call.conn.readFrame()
		}
	}
}

func (call *Call) credit(size int) (sent bool) {
	if size < creditBytes || call.err != nil {
		return false
	}
	extra := 0
	if call.starved {
		if extra = maxStreamWindow - streamWindow - call.growth; extra > growthFactor*size {
			extra = growthFactor * size
		}
	}
	call.uncredited, call.growth, call.starved = call.uncredited-size, call.growth+extra, false
	call.conn.framer.WriteWindowUpdate(call.id, uint32(size+extra))
	call.conn.flush()
	return true
}

// Finish discards the remaining messages, and returns nil for the status OK.
func (call *Call) Finish(ctx context.Context) error {
	for {
		if _, err := call.Receive(ctx); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// Ended reports whether Receive can no longer block.
func (call *Call) Ended() bool { return call.err != nil }

// Trailer returns a trailer of a call that has ended, or "".
func (call *Call) Trailer(name string) string { return lookUp(call.trailers, name) }

func lookUp(fields []hpack.HeaderField, name string) string {
	for _, field := range fields {
		if field.Name == name {
			return field.Value
		}
	}
	return ""
}

// Cancel stops the call, unless it has ended.
func (call *Call) Cancel() { call.reset(context.Canceled) }

func (call *Call) reset(err error) {
	if call.err == nil {
		call.conn.framer.WriteRSTStream(call.id, http2.ErrCodeCancel)
		call.conn.flush()
		call.end(err)
	}
}

func (call *Call) refuse() {
	if call.responded {
		call.end(errTruncated)
	} else {
		call.end(ErrRefused)
	}
}

func (call *Call) end(err error) {
	c := call.conn
	for i := range c.calls {
		if c.calls[i] == call {
			last := len(c.calls) - 1
			c.calls[i], c.calls[last] = c.calls[last], nil
			c.calls, call.err = c.calls[:last], err
			break
		}
	}
	if c.released {
		c.Release()
	}
}

// handle returns an error only if the whole connection is broken.
func (call *Call) handle(frame http2.Frame) error {
	switch f := frame.(type) {
	case *http2.HeadersFrame, *http2.ContinuationFrame:
		call.handleHeaders(call.conn.decoder.fields, call.conn.decoder.endsStream)
	case *http2.DataFrame:
		if call.uncredited += int(f.Length); !call.responded || call.uncredited > streamWindow+call.growth {
			return errors.New("unexpected DATA frame")
		}
		if call.buffer = append(call.buffer, f.Data()...); cap(call.storage) < cap(call.buffer) && cap(call.buffer) <= maxReusedBytes {
			call.storage = call.buffer
		}
		if f.StreamEnded() {
			call.end(errTruncated)
		}
	case *http2.WindowUpdateFrame:
		call.windowUsed -= int64(f.Increment)
	case *http2.RSTStreamFrame:
		if f.ErrCode == http2.ErrCodeRefusedStream {
			call.refuse()
		} else {
			call.end(fmt.Errorf("the call was reset with %v", f.ErrCode))
		}
	}
	return nil
}

func (call *Call) handleHeaders(fields []hpack.HeaderField, last bool) {
	status, first := lookUp(fields, ":status"), !call.responded
	if first && strings.HasPrefix(status, "1") && !last {
		return
	}
	call.responded = true
	code := lookUp(fields, "grpc-status")
	switch {
	case last && code != "" && code != "0":
		s := &Status{Message: lookUp(fields, "grpc-message")}
		s.Code, _ = strconv.Atoi(code)
		if s.Message == "" {
			s.Message = "gRPC status " + code
		} else if text, err := url.PathUnescape(s.Message); err == nil {
			s.Message = text
		}
		call.trailers = call.conn.decoder.keep()
		call.end(s)
	case first && (status != "200" || !strings.HasPrefix(lookUp(fields, "content-type"), "application/grpc")):
		call.reset(HTTPStatus(status))
	case last && code == "0":
		call.trailers = call.conn.decoder.keep()
		call.end(io.EOF)
	case last || !first:
		call.reset(errTruncated)
	}
}
