// SPDX-License-Identifier: MIT

package rpc

import (
	"bytes"
	"errors"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const maxHeaderBytes = 16 << 20

// A headerWriter encodes request headers.
type headerWriter struct {
	*hpack.Encoder
	block        bytes.Buffer
	common       []hpack.HeaderField // of every call
	cached       []byte
	cachedMethod string // empty if the table may have changed
}

// begin starts a block. One that only refers to the HPACK table leaves it unchanged, and can be repeated.
func (w *headerWriter) begin(method string) {
	if w.block.Reset(); method == w.cachedMethod {
		w.block.Write(w.cached)
		return
	}
	w.WriteField(hpack.HeaderField{Name: ":path", Value: method})
	for _, field := range w.common {
		w.WriteField(field)
	}
	if w.cachedMethod = ""; w.block.Len() == 1+len(w.common) { // only a reference fits in one byte
		w.cached, w.cachedMethod = append(w.cached[:0], w.block.Bytes()...), method
	}
}

// A headerReader decodes response headers. Unlike Framer.ReadMetaHeaders, it reuses its memory.
type headerReader struct {
	*hpack.Decoder
	fields     []hpack.HeaderField
	kept       []hpack.HeaderField
	size       int
	endsStream bool
}

// A headerFrame is a HEADERS or CONTINUATION frame. The framer checks their order.
type headerFrame interface {
	HeaderBlockFragment() []byte
	HeadersEnded() bool
}

func (r *headerReader) add(field hpack.HeaderField) {
	r.fields, r.size = append(r.fields, field), r.size+int(field.Size())
}

// keep returns a read-only copy of the fields. Trailers rarely change, so equal ones share a copy.
func (r *headerReader) keep() []hpack.HeaderField {
	same := len(r.kept) == len(r.fields)
	for i := 0; same && i < len(r.fields); i++ {
		same = r.kept[i] == r.fields[i]
	}
	if !same {
		r.kept = append([]hpack.HeaderField(nil), r.fields...)
	}
	return r.kept
}

func (r *headerReader) read(frame headerFrame) error {
	if first, ok := frame.(*http2.HeadersFrame); ok {
		r.fields, r.size, r.endsStream = r.fields[:0], 0, first.StreamEnded()
	}
	if r.size += len(frame.HeaderBlockFragment()); r.size > maxHeaderBytes {
		return errors.New("the headers are too large")
	}
	if _, err := r.Write(frame.HeaderBlockFragment()); err != nil || !frame.HeadersEnded() {
		return err
	}
	return r.Close()
}
