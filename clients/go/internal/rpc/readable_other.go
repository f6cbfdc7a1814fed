// SPDX-License-Identifier: MIT

//go:build !unix

package rpc

import "syscall"

// readable cannot peek on this system, so a closed socket is noticed by the next call, which the driver retries.
func readable(syscall.RawConn) bool { return false }
