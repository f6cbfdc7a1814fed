// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rqlited/internal/rpc"
)

const (
	clusterHeader = "rqlite-cluster" // "ID-RECOVERIES"
	splitTrailer  = "rqlite-split"
	familyDigits  = 6 // of the ID, which a recovery keeps
	searchEvery   = 30 * time.Second
)

// A lineage is the newest recovered cluster that a pool has used. Every request names it, and a
// node of the cluster from before the recovery then refuses.
type lineage struct {
	newest      atomic.Pointer[string]
	mutex       sync.Mutex // for changes of newest
	searchMutex sync.Mutex
	searchedAt  time.Time
}

func (l *lineage) header() string {
	if newest := l.newest.Load(); newest != nil {
		return *newest
	}
	return ""
}

func recoveries(cluster string) uint64 {
	_, count, _ := strings.Cut(cluster, "-")
	n, _ := strconv.ParseUint(count, 10, 64)
	return n
}

func (l *lineage) note(seen string) {
	if seen == l.header() || len(seen) < familyDigits || recoveries(seen) == 0 {
		return
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if newest := l.header(); !strings.HasPrefix(newest, seen[:familyDigits]) || recoveries(seen) >= recoveries(newest) {
		kept := seen // so that only this path allocates
		l.newest.Store(&kept)
	}
}

// noteCluster learns from the trailers of a call.
func (t *transport) noteCluster(call *rpc.Call) {
	if seen := call.Trailer(clusterHeader); seen != "" {
		t.hosts.lineage.note(seen)
		t.split = call.Trailer(splitTrailer) != ""
	}
}

// searchRecovered contacts every host, because the current one has reported a split cluster.
// The pool's other connections wait for the result, so that they do not write to the old side.
func (t *transport) searchRecovered(parent context.Context) {
	t.hosts.lineage.searchMutex.Lock()
	defer t.hosts.lineage.searchMutex.Unlock()
	if t.split = false; time.Since(t.hosts.lineage.searchedAt) < searchEvery {
		return
	}
	t.hosts.each(parent, t.host, func(h *host, err error) bool {
		ctx, cancel := context.WithTimeout(parent, moveTime)
		defer cancel()
		if err == nil && h != t.host {
			if channel, err := t.open(ctx, h); err == nil {
				channel.Release()
			}
		}
		return rpc.ContextError(parent) != nil
	})
	if t.split = false; rpc.ContextError(parent) == nil {
		t.hosts.lineage.searchedAt = time.Now()
	}
}
