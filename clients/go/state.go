// SPDX-License-Identifier: MIT

package rqlited

// connState is a Connection message.
type connState struct {
	opaque                                         []byte
	lastInsertRowid, changes, totalChanges         int64
	autocommit, readOnly, hasTemp, tempLost, final bool
	mayDefer                                       bool
}

// parse leaves opaque pointing into the message. A malformed message leaves the state empty.
func (s *connState) parse(message []byte) (ok bool) {
	*s = connState{}
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case 1<<3 | delimited:
			s.opaque = f.bytes
		case 2<<3 | varint:
			s.autocommit = f.number != 0
		case 3<<3 | varint:
			s.lastInsertRowid = int64(f.number)
		case 4<<3 | varint:
			s.changes = int64(f.number)
		case 5<<3 | varint:
			s.totalChanges = int64(f.number)
		case 6<<3 | varint:
			s.readOnly = f.number != 0
		case 7<<3 | varint:
			s.hasTemp = f.number != 0
		case 8<<3 | varint:
			s.tempLost = f.number != 0
		case 9<<3 | varint:
			s.final = f.number != 0
		case 12<<3 | varint:
			s.mayDefer = f.number != 0
		}
	}
	if f.bad || len(s.opaque) == 0 {
		*s = connState{}
	}
	return s.known()
}

// known reports whether the server has issued this state.
func (s *connState) known() bool { return s.opaque != nil }

// copyFrom copies the bytes too, since a slice of the response would keep its rows in memory.
func (s *connState) copyFrom(other *connState) {
	opaque := append(s.opaque[:0], other.opaque...)
	*s = *other
	s.opaque = opaque
}
