// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	avoidFor      = 10 * time.Second
	resolvedFor   = time.Minute
	leaderTrailer = "rqlite-leader"
)

// A host is one address of a listed name.
type host struct {
	served      atomic.Uint64             // statements that have succeeded at the leader through it
	name        int                       // its index in the list
	address     string                    // ip:port, or empty for a name that has yet to be resolved
	failedAt    atomic.Pointer[time.Time] // when it timed out or proved too old, unless it has responded since
	unreachable atomic.Bool               // the latest connection attempt failed
}

func (h *host) avoid() {
	now := time.Now()
	h.failedAt.Store(&now)
}

func (h *host) avoided() bool {
	at := h.failedAt.Load()
	return at != nil && time.Since(*at) < avoidFor
}

// A hostList is what the connections of a pool have learned about its hosts.
type hostList struct {
	names         []string
	lookupTimeout time.Duration
	last          atomic.Pointer[host] // new connections start at the host that responded last
	count         atomic.Int32
	lineage       *lineage
	borrows       bool // the lineage is that of the whole list, which alone chooses a cluster

	searchMutex sync.Mutex // for a search for a recovered cluster
	searchedAt  time.Time

	knownMutex sync.Mutex
	known      [][]*host // by name. Addresses keep their order, because name servers shuffle theirs

	findMutex sync.Mutex // for the latest result of find
	sought    string
	found     []*host
	soughtAt  time.Time
}

func newHostList(names []string, lookupTimeout time.Duration) *hostList {
	l := &hostList{names: names, lookupTimeout: lookupTimeout, lineage: &lineage{}}
	for name := range names {
		l.known = append(l.known, []*host{{name: name}})
	}
	l.last.Store(&host{})
	l.count.Store(int32(len(names)))
	return l
}

func lookUp(ctx context.Context, name string) (addresses []string, err error) {
	name, port, err := net.SplitHostPort(name)
	if err != nil || name == "" {
		return []string{":" + port}, err
	}
	addresses, err = net.DefaultResolver.LookupHost(ctx, name)
	for i, ip := range addresses {
		addresses[i] = net.JoinHostPort(ip, port)
	}
	return addresses, err
}

func indexOf(hosts []*host, address string) int {
	for i, h := range hosts {
		if h.address == address {
			return i
		}
	}
	return -1
}

// refresh resolves a name. It returns its hosts, and the address that the resolver put first.
func (l *hostList) refresh(ctx context.Context, name int) (hosts []*host, first string, err error) {
	ctx, cancel := context.WithTimeout(ctx, l.lookupTimeout)
	defer cancel()
	addresses, err := lookUp(ctx, l.names[name])
	if err != nil {
		return nil, "", err
	}
	l.knownMutex.Lock()
	defer l.knownMutex.Unlock()
	hosts = withAddress(l.known[name], addresses)
	for _, address := range addresses {
		if indexOf(hosts, address) < 0 {
			hosts = append(hosts, &host{name: name, address: address})
		}
	}
	l.count.Add(int32(len(hosts) - len(l.known[name])))
	l.known[name] = hosts
	return hosts, addresses[0], nil
}

func withAddress(hosts []*host, addresses []string) (matching []*host) {
	for _, h := range hosts {
		if slices.Contains(addresses, h.address) {
			matching = append(matching, h)
		}
	}
	return matching
}

// after returns the next host. That of an address which is gone is its name's first.
func (l *hostList) after(h *host) *host {
	l.knownMutex.Lock()
	defer l.knownMutex.Unlock()
	hosts := l.known[h.name]
	if next := indexOf(hosts, h.address) + 1; next < len(hosts) {
		return hosts[next]
	}
	return l.known[(h.name+1)%len(l.known)][0]
}

// each visits all hosts in turn, except that avoided ones come last, until visit returns true.
// A name is resolved when its turn comes. If that fails, visit gets the error.
func (l *hostList) each(ctx context.Context, start *host, visit func(*host, error) bool) {
	var skipped, avoided []*host
	for i := range l.names {
		name := (start.name + i) % len(l.names)
		hosts, first, err := l.refresh(ctx, name)
		if err != nil && visit(&host{name: name}, err) {
			return
		}
		if start.address != "" {
			first = start.address
		}
		for at, h := range hosts {
			if h.avoided() {
				avoided = append(avoided, h)
			} else if i == 0 && at < indexOf(hosts, first) {
				skipped = append(skipped, h)
			} else if visit(h, nil) {
				return
			}
		}
	}
	for _, h := range append(skipped, avoided...) {
		if visit(h, nil) {
			return
		}
	}
}

// covers reports whether the set has a host of every name, and all hosts that accept connections.
func (l *hostList) covers(set map[*host]bool) bool {
	l.knownMutex.Lock()
	defer l.knownMutex.Unlock()
	for _, hosts := range l.known {
		some := false
		for _, h := range hosts {
			if !set[h] && !h.unreachable.Load() {
				return false
			}
			some = some || set[h]
		}
		if !some {
			return false
		}
	}
	return true
}

// find returns the hosts that a node's advertised address refers to.
func (l *hostList) find(ctx context.Context, advertised string) []*host {
	for name, listed := range l.names {
		if strings.EqualFold(listed, advertised) {
			hosts, _, _ := l.refresh(ctx, name)
			return hosts
		}
	}
	if !l.findMutex.TryLock() { // another connection waits for DNS
		return nil
	}
	defer l.findMutex.Unlock()
	if advertised != l.sought || time.Since(l.soughtAt) > resolvedFor {
		l.sought, l.soughtAt, l.found = advertised, time.Now(), l.findByAddress(ctx, advertised)
	}
	return l.found
}

func (l *hostList) findByAddress(ctx context.Context, advertised string) []*host {
	_, port, _ := net.SplitHostPort(advertised)
	for name, listed := range l.names {
		if _, listedPort, _ := net.SplitHostPort(listed); listedPort == port {
			addresses, _ := lookUp(ctx, advertised)
			hosts, _, _ := l.refresh(ctx, name)
			if hosts = withAddress(hosts, addresses); len(hosts) > 0 {
				return hosts
			}
		}
	}
	return nil
}
