// SPDX-License-Identifier: MIT

package rqlited

// connState is a Connection message.
type connState struct {
	opaque                                         []byte
	lastInsertRowid, changes, totalChanges         int64
	autocommit, readOnly, hasTemp, tempLost, final bool
}

// parseState returns nil for a malformed message.
func parseState(message []byte) *connState {
	s := &connState{}
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case 1<<3 | delimited:
			s.opaque = append(s.opaque[:0], f.bytes...) // a slice would keep the rows in memory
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
		}
	}
	if f.bad || s.opaque == nil {
		return nil
	}
	return s
}
