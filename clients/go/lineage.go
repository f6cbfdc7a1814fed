// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rqlited/internal/rpc"
)

// tests/clients/lineage_cases.txt states which cluster a client follows.

const (
	clusterHeader   = "rqlite-cluster" // "ID-RECOVERIES"
	splitTrailer    = "rqlite-split"
	keptTrailer     = "rqlite-kept-quorum" // of a health check: the node's cluster, if that has kept its quorum
	familyDigits    = 6                    // of the ID, which a recovery keeps
	contestedDigits = "fffff"              // after the family
	searchEvery     = 30 * time.Second
	replacedText    = "was replaced by a recovery"
	replacedHint    = "; this pool remembers the recovery until it is opened again"
)

// A contestedError refuses a cluster that was recovered while the former one had a quorum.
type contestedError struct{ cluster string }

func (contestedError) Error() string {
	return "the cluster is split: this node was recovered while the others had a quorum, and may lack their writes; " +
		"nothing was applied; back up both sides, and see docs/guides/runbooks/quorum-loss.md#recovery-beside-a-running-cluster"
}

// A lineage is the newest recovered cluster that a pool has used. Every request names it, and a
// node of the cluster from before the recovery then refuses.
type lineage struct {
	newest atomic.Pointer[string]
	mutex  sync.Mutex  // for changes of newest
	rivals sync.Map    // IDs of recovered clusters that were found beside one that had kept its quorum
	inUse  atomic.Bool // a channel has been opened
}

func (l *lineage) header() string {
	if newest := l.newest.Load(); newest != nil {
		return *newest
	}
	return ""
}

func clusterID(cluster string) string {
	id, _, _ := strings.Cut(cluster, "-")
	return id
}

func recoveries(cluster string) uint64 {
	_, count, _ := strings.Cut(cluster, "-")
	n, _ := strconv.ParseUint(count, 10, 64)
	return n
}

func (l *lineage) isBehind(seen string) bool {
	newest := l.header()
	return len(seen) >= familyDigits && strings.HasPrefix(newest, seen[:familyDigits]) && recoveries(seen) < recoveries(newest)
}

func (l *lineage) hasReplaced(seen string) bool {
	return l.isBehind(seen) && clusterID(seen) != clusterID(l.header())
}

// contests reports whether this is a contested cluster that has not been chosen.
func (l *lineage) contests(seen string) bool {
	if len(seen) < familyDigits || recoveries(seen) == 0 || clusterID(seen) == clusterID(l.header()) {
		return false
	}
	_, isRival := l.rivals.Load(clusterID(seen))
	return isRival || strings.HasPrefix(seen[familyDigits:], contestedDigits)
}

// isCandidate reports whether the pool would move to this recovered cluster.
func (l *lineage) isCandidate(seen string) bool {
	return recoveries(seen) > 0 && clusterID(seen) != clusterID(l.header()) && !l.hasReplaced(seen) && !l.contests(seen)
}

// compare refuses seen from now on if it would replace kept, a usable cluster that has kept its quorum.
func (l *lineage) compare(kept, seen string) {
	replaces := len(kept) >= familyDigits && strings.HasPrefix(seen, kept[:familyDigits]) &&
		clusterID(kept) != clusterID(seen) && recoveries(kept) < recoveries(seen)
	if replaces && l.isCandidate(seen) && !l.hasReplaced(kept) && !l.contests(kept) {
		l.rivals.Store(clusterID(seen), true)
	}
}

func (l *lineage) note(seen string) {
	if seen != l.header() && len(seen) >= familyDigits && recoveries(seen) > 0 && !l.contests(seen) {
		l.adopt(seen)
	}
}

func (l *lineage) adopt(chosen string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if !l.isBehind(chosen) {
		l.newest.Store(&chosen)
	}
}

// chooseContested takes a contested cluster if it has most hosts, and no host has another usable
// cluster. It reports whether that happened.
func (l *lineage) chooseContested(responses []string, hosts int) bool {
	chosen, n := "", 0
	for _, seen := range responses {
		if l.hasReplaced(seen) {
			continue
		}
		if n++; n > 1 && clusterID(seen) != clusterID(chosen) {
			return false
		}
		if recoveries(seen) >= recoveries(chosen) {
			chosen = seen
		}
	}
	if 2*n <= hosts || !l.contests(chosen) {
		return false
	}
	l.adopt(chosen)
	return true
}

// noteCluster learns from the trailers of a call.
func (t *transport) noteCluster(call *rpc.Call) {
	if seen := call.Trailer(clusterHeader); seen != "" && !t.AnyCluster {
		t.hosts.lineage.note(seen)
		t.split = call.Trailer(splitTrailer) != ""
	}
}

// admit decides from a node's health check whether its cluster may be used.
func (t *transport) admit(ctx context.Context, check *rpc.Call) error {
	if t.AnyCluster {
		return nil
	}
	l, seen := t.hosts.lineage, check.Trailer(clusterHeader)
	if (l.inUse.Load() || check.Trailer(splitTrailer) != "") && l.isCandidate(seen) {
		if t.hosts.borrows {
			return errors.New("the pool has not yet moved to this node's recovered cluster")
		}
		if t.hosts.count.Load() > 1 {
			select {
			case <-t.compareOthers(seen):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	if l.contests(seen) {
		return contestedError{seen}
	}
	l.inUse.Store(true)
	t.noteCluster(check)
	return nil
}

// compareOthers moves the pool to a recovered cluster, unless a host shows that the former one has
// kept its quorum. It outlasts its caller, whose deadline may be too short for a silent host.
func (c *connector) compareOthers(candidate string) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), moveTime)
		defer cancel()
		var checks sync.WaitGroup
		c.hosts.each(ctx, c.hosts.last.Load(), func(h *host, err error) bool {
			if err != nil {
				return false
			}
			checks.Go(func() {
				if channel, check, err := c.greet(ctx, h); err == nil {
					c.hosts.lineage.compare(check.Trailer(keptTrailer), candidate)
					channel.Release()
				}
			})
			return false
		})
		checks.Wait()
		c.hosts.lineage.note(candidate)
	}()
	return done
}

// searchRecovered contacts every host, because the current one has reported a split cluster.
// The pool's other connections wait for the result, so that they do not write to the old side.
func (t *transport) searchRecovered(parent context.Context) {
	t.hosts.searchMutex.Lock()
	defer t.hosts.searchMutex.Unlock()
	if t.split = false; time.Since(t.hosts.searchedAt) < searchEvery {
		return
	}
	t.hosts.each(parent, t.host, func(h *host, err error) bool {
		ctx, cancel := context.WithTimeout(parent, 2*moveTime) // includes compareOthers
		defer cancel()
		if err == nil && h != t.host {
			if channel, err := t.open(ctx, h); err == nil {
				channel.Release()
			}
		}
		return rpc.ContextError(parent) != nil
	})
	if t.split = false; rpc.ContextError(parent) == nil {
		t.hosts.searchedAt = time.Now()
	}
}
