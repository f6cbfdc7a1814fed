// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	avoidFor      = 10 * time.Second
	resolvedFor   = time.Minute
	noHost        = -1
	leaderTrailer = "rqlite-leader"
)

// A hostList is what the connections of a pool have learned about its hosts.
type hostList struct {
	addresses []string
	last      atomic.Int32                // new connections start at the host that responded last
	failedAt  []atomic.Pointer[time.Time] // when each host timed out or proved too old, unless it has responded since

	mutex    sync.Mutex // for the latest result of find
	sought   string
	found    int
	soughtAt time.Time
}

func newHostList(addresses []string) *hostList {
	return &hostList{addresses: addresses, failedAt: make([]atomic.Pointer[time.Time], len(addresses))}
}

func (h *hostList) avoid(host int) {
	now := time.Now()
	h.failedAt[host].Store(&now)
}

func (h *hostList) markResponsive(host int) {
	h.failedAt[host].Store(nil)
	h.last.Store(int32(host))
}

func (h *hostList) avoided(host int) bool {
	at := h.failedAt[host].Load()
	return at != nil && time.Since(*at) < avoidFor
}

// from lists all hosts in turn, except that avoided ones come last.
func (h *hostList) from(first int) []int {
	var preferred, others []int
	for i := range h.addresses {
		if host := (first + i) % len(h.addresses); h.avoided(host) {
			others = append(others, host)
		} else {
			preferred = append(preferred, host)
		}
	}
	return append(preferred, others...)
}

// find returns the host that a node's advertised address refers to, or noHost.
func (h *hostList) find(ctx context.Context, address string) int {
	for host, listed := range h.addresses {
		if strings.EqualFold(listed, address) {
			return host
		}
	}
	if !h.mutex.TryLock() { // another connection waits for DNS
		return noHost
	}
	defer h.mutex.Unlock()
	if address != h.sought || time.Since(h.soughtAt) > resolvedFor {
		h.sought, h.soughtAt, h.found = address, time.Now(), h.resolve(ctx, address)
	}
	return h.found
}

func (h *hostList) resolve(ctx context.Context, address string) int {
	name, port, _ := net.SplitHostPort(address)
	for host, listed := range h.addresses {
		if listedName, listedPort, _ := net.SplitHostPort(listed); listedPort == port && shareAddress(ctx, name, listedName) {
			return host
		}
	}
	return noHost
}

func shareAddress(ctx context.Context, a, b string) bool {
	left, _ := net.DefaultResolver.LookupIPAddr(ctx, a)
	right, _ := net.DefaultResolver.LookupIPAddr(ctx, b)
	for _, x := range left {
		for _, y := range right {
			if x.IP.Equal(y.IP) {
				return true
			}
		}
	}
	return false
}
