// SPDX-License-Identifier: MIT

//go:build unix

package rpc

import "syscall"

// probe returns a function that reports whether a read would return at once, with data or an error.
func probe(raw syscall.RawConn) func() bool {
	var ready bool
	peek := func(fd uintptr) {
		var b [1]byte
		_, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK)
		ready = err != syscall.EAGAIN && err != syscall.EINTR
	}
	return func() bool { return raw.Control(peek) == nil && ready }
}
