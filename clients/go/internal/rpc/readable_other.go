// SPDX-License-Identifier: MIT

//go:build !unix

package rpc

import "syscall"

// probe cannot peek on this system, so a closed socket is noticed by the next call, which the driver retries.
func probe(syscall.RawConn) func() bool { return func() bool { return false } }
