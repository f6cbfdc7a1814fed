// A scripted HTTP/2 server, for responses that a node never sends.
package app

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/proto"
	pb "rqlited/rqlitev1"
)

type mock struct {
	address string
	calls   atomic.Int32 // those with statements
}

// An exchange is a call whose first DATA frame has arrived.
type exchange struct {
	*http2.Framer
	socket  *net.TCPConn
	id      uint32
	number  int32 // from 1
	request *pb.RunRequest
}

func startMock(t *testing.T, respond func(exchange)) *mock {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	m := &mock{address: listener.Addr().String()}
	go func() {
		for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
			go m.serve(socket.(*net.TCPConn), respond)
		}
	}()
	return m
}

func (m *mock) serve(socket *net.TCPConn, respond func(exchange)) {
	defer socket.Close()
	io.CopyN(io.Discard, socket, int64(len(http2.ClientPreface)))
	x := exchange{Framer: http2.NewFramer(socket, socket), socket: socket}
	x.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	x.WriteSettings()
	for frame, err := x.ReadFrame(); err == nil; frame, err = x.ReadFrame() {
		switch f := frame.(type) {
		case *http2.PingFrame:
			if !f.IsAck() {
				x.WritePing(true, f.Data)
			}
		case *http2.DataFrame:
			if f.StreamID == x.id {
				continue
			}
			x.id, x.request = f.StreamID, &pb.RunRequest{}
			if x.id == 1 { // the health check
				x.reply(prefixed(nil))
			} else if proto.Unmarshal(f.Data()[5:], x.request) == nil && len(x.request.Statements) == 0 {
				x.reply(prefixed(response(nil)))
			} else {
				x.number = m.calls.Add(1)
				respond(x)
			}
		}
	}
}

// headers always uses a CONTINUATION frame.
func (x exchange) headers(end bool, pairs ...string) {
	var block bytes.Buffer
	for i := 0; i < len(pairs); i += 2 {
		hpack.NewEncoder(&block).WriteField(hpack.HeaderField{Name: pairs[i], Value: pairs[i+1]})
	}
	x.WriteHeaders(http2.HeadersFrameParam{StreamID: x.id, BlockFragment: block.Next(3), EndStream: end})
	x.WriteContinuation(x.id, true, block.Bytes())
}

func (x exchange) begin(body []byte) {
	x.headers(false, ":status", "200", "content-type", "application/grpc")
	x.WriteDataPadded(x.id, false, body[:len(body)/2], make([]byte, 3))
	x.WriteData(x.id, false, body[len(body)/2:])
}

func (x exchange) reply(body []byte, trailers ...string) {
	x.begin(body)
	x.headers(true, append(trailers, "grpc-status", "0")...)
}

func (x exchange) awaitPing() {
	for frame, err := x.ReadFrame(); err == nil; frame, err = x.ReadFrame() {
		if ping, ok := frame.(*http2.PingFrame); ok {
			if !ping.IsAck() {
				x.WritePing(true, ping.Data)
			}
			return
		}
	}
}

func prefixed(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

// response encodes a complete result with two columns.
func response(rows *pb.PackedRows) []byte {
	result := &pb.Result{Columns: []*pb.Column{{Name: "a"}, {Name: "b"}}, PackedRows: rows}
	return must(proto.Marshal(&pb.Response{Results: []*pb.Result{result}, Connection: &pb.Connection{State: []byte{1}, Autocommit: true}}))
}
