// SPDX-License-Identifier: MIT

//go:build unix

package rpc

import "syscall"

// readable reports whether a read would return at once, with data or an error.
func readable(raw syscall.RawConn) (ready bool) {
	raw.Control(func(fd uintptr) {
		var b [1]byte
		_, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK)
		ready = err != syscall.EAGAIN && err != syscall.EINTR
	})
	return ready
}
