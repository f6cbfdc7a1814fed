// SPDX-License-Identifier: MIT

package rqlited

import (
	"encoding/binary"
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
)

// Statements and results bypass the generated code, which allocates several objects per value.

var errMalformed = errors.New("the response is malformed")

// A tag is a field number, shifted left by three bits, plus one of these wire types.
const (
	varint    = uint64(protowire.VarintType)
	fixed64   = uint64(protowire.Fixed64Type)
	delimited = uint64(protowire.BytesType)
)

func appendVarint(b []byte, field protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), value)
}

func appendString[T string | []byte](b []byte, field protowire.Number, value T) []byte {
	return append(appendLength(b, field, len(value)), value...)
}

func appendLength(b []byte, field protowire.Number, length int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(length))
}

func appendNonZero(b []byte, field protowire.Number, value uint64) []byte {
	if value == 0 {
		return b
	}
	return appendVarint(b, field, value)
}

func appendFlag(b []byte, field protowire.Number, value bool) []byte {
	return appendNonZero(b, field, protowire.EncodeBool(value))
}

// beginMessage starts a nested message, with one byte for its length.
func beginMessage(b []byte, field protowire.Number) (_ []byte, start int) {
	b = appendLength(b, field, 0)
	return b, len(b)
}

func endMessage(b []byte, start int) []byte {
	length := uint64(len(b) - start)
	if extra := protowire.SizeVarint(length) - 1; extra > 0 {
		b = append(b, make([]byte, extra)...)
		copy(b[start+extra:], b[start:])
	}
	binary.PutUvarint(b[start-1:], length)
	return b
}

// fields iterates over a protobuf message.
type fields struct {
	rest   []byte
	tag    uint64
	number uint64 // the value of a varint
	bytes  []byte // the content of a delimited field, or the encoding of any other
	bad    bool
}

func (f *fields) next() bool {
	b := f.rest
	if len(b) == 0 || f.bad {
		return false
	}
	// Most fields are short strings, with one byte each for the tag and the length.
	if len(b) >= 2 && b[0]|b[1] < 0x80 && b[0] > 7 && uint64(b[0]&7) == delimited && int(b[1]) <= len(b)-2 {
		f.tag, f.bytes, f.rest = uint64(b[0]), b[2:2+b[1]], b[2+b[1]:]
		return true
	}
	field, kind, n := protowire.ConsumeTag(b)
	if n > 0 {
		b, f.tag = b[n:], protowire.EncodeTag(field, kind)
		switch kind {
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(b)
		case protowire.VarintType:
			f.number, n = protowire.ConsumeVarint(b)
		default:
			n = protowire.ConsumeFieldValue(field, kind, b)
		}
	}
	if f.bad = n < 0; f.bad {
		return false
	}
	if f.rest = b[n:]; kind != protowire.BytesType {
		f.bytes = b[:n]
	}
	return true
}
