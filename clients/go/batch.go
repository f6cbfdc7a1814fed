// SPDX-License-Identifier: MIT

package rqlited

import (
	"database/sql/driver"
	"encoding/binary"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// The kinds of value, which are also the field numbers of Value and PackedRows.
const (
	kindNull = iota
	kindInteger
	kindReal
	kindText
	kindBlob
	kindRawText
	kindCount
)

// Neighbouring texts share an allocation. This bounds the extra memory that one of them keeps alive.
const sharedTextBytes = 256

// A batch is a Result message. Its values are validated at once, and decoded on demand.
type batch struct {
	columns   columns
	statement uint64
	written   result
	err       *Error

	kinds []byte
	lists [kindCount][]byte // packed numbers, or the message from the next string of that kind
	texts string            // a copy of the start of lists[kindText]
}

func (b *batch) parse(message []byte, known columnCache) (ok bool) {
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case 1<<3 | varint:
			b.statement = f.number
		case 2<<3 | delimited:
			c := known.parse(f.bytes)
			b.columns, f.bad = append(b.columns, c), c == nil
		case 3<<3 | delimited: // rows, although packed ones were requested
			return false
		case 4<<3 | delimited:
			f.bad = b.kinds != nil || !b.parseRows(f.bytes)
		case 5<<3 | varint:
			b.written.lastInsertID = int64(f.number)
		case 6<<3 | varint:
			b.written.rowsAffected = int64(f.number)
		case 7<<3 | delimited:
			b.err = parseError(f.bytes)
			f.bad = b.err == nil
		}
	}
	return !f.bad
}

// parseError returns nil for a malformed message.
func parseError(message []byte) *Error {
	code, text := 0, ""
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case 1<<3 | varint:
			code = int(int32(f.number))
		case 2<<3 | delimited:
			text = string(f.bytes)
		}
	}
	if f.bad {
		return nil
	}
	if code == sqliteRange {
		text = bindingMessage(text)
	}
	return sqliteError(code, text)
}

// parseRows checks that each list has exactly the values that the kinds announce.
func (b *batch) parseRows(message []byte) (ok bool) {
	var counts [kindCount]int
	f := fields{rest: message}
	for from := f.rest; f.next(); from = f.rest {
		switch kind := f.tag >> 3; f.tag {
		case 6<<3 | delimited:
			b.kinds = f.bytes
		case kindInteger<<3 | delimited, kindInteger<<3 | varint, kindReal<<3 | delimited, kindReal<<3 | fixed64:
			if b.lists[kind] == nil {
				b.lists[kind] = f.bytes[:len(f.bytes):len(f.bytes)]
			} else {
				b.lists[kind] = append(b.lists[kind], f.bytes...)
			}
		case kindText<<3 | delimited, kindBlob<<3 | delimited, kindRawText<<3 | delimited:
			if counts[kind]++; counts[kind] == 1 {
				b.lists[kind] = from
			}
		}
	}
	for list := b.lists[kindInteger]; len(list) > 0; counts[kindInteger]++ {
		_, n := protowire.ConsumeVarint(list)
		if n < 0 {
			return false
		}
		list = list[n:]
	}
	counts[kindReal] = len(b.lists[kindReal]) / 8
	for _, kind := range b.kinds {
		if kind >= kindCount {
			return false
		}
		counts[kind]--
	}
	counts[kindNull] = 0
	return !f.bad && len(b.lists[kindReal])%8 == 0 && counts == [kindCount]int{}
}

// shift removes the next value.
func (b *batch) shift() driver.Value {
	kind := b.kinds[0]
	b.kinds = b.kinds[1:]
	list := b.lists[kind]
	switch kind {
	case kindNull:
		return nil
	case kindInteger:
		value, n := protowire.ConsumeVarint(list)
		b.lists[kind] = list[n:]
		return protowire.DecodeZigZag(value)
	case kindReal:
		b.lists[kind] = list[8:]
		return math.Float64frombits(binary.LittleEndian.Uint64(list))
	}
	f := fields{rest: list}
	for f.next() && f.tag != uint64(kind)<<3|delimited {
	}
	if b.lists[kind] = f.rest; kind == kindBlob {
		return f.bytes[:len(f.bytes):len(f.bytes)]
	}
	end := len(list) - len(f.rest)
	if kind == kindRawText {
		return string(f.bytes)
	}
	if len(b.texts) < end {
		size := min(end+sharedTextBytes, len(list))
		b.texts = string(list[:size])
	}
	text := b.texts[end-len(f.bytes) : end]
	b.texts = b.texts[end:]
	return text
}
