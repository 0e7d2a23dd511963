package warmup

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/storage"
)

// reservablePercent is the share of the cache that pins and running warm-ups may hold together. The
// rest is for ordinary reads and for the cache's own overhead.
const reservablePercent = 80

// selection is the blobs of a job's files.
type selection struct {
	cache  Cache
	tenant string          // whose part of the cache it takes
	files  []survey.File   // Used counts only the node's share of a site's job
	blobs  [][]storage.Ref // by file
	runs   [][]cache.Run   // of blobs; nil for a file if the cache has no peers
}

func (s *selection) bytes() (n int64) {
	for _, f := range s.files {
		n += f.Used
	}
	return n
}

// ledger counts the bytes that jobs have pinned, cached yet or not. A shared blob counts once.
type ledger struct {
	mu    sync.Mutex
	users map[uint64]int32 // by a prefix of the blob's hash
	bytes map[string]int64 // by tenant
}

// guaranteed returns the size of the cache, or of the part that the namespace's tenant can always have.
func guaranteed(c Cache) int64 {
	st := c.Stats()
	return cmp.Or(st.Guaranteed, st.Limit)
}

func reservable(c Cache) int64 { return guaranteed(c) / 100 * reservablePercent }

func doesNotFit(need, available int64, c Cache) error {
	mib := func(n int64) float64 { return float64(n) / (1 << 20) }
	return fmt.Errorf(
		"%w: it needs %.1f MiB, but only %.1f MiB are available (pins and running warm-ups may take %d %% of the cache of %.1f MiB)",
		fabric.NoSpace, mib(need), mib(max(0, available)), reservablePercent, mib(guaranteed(c)))
}

func (l *ledger) countLocked(s *selection, delta int32) {
	if s == nil {
		return
	}
	if l.users == nil {
		l.users, l.bytes = map[uint64]int32{}, map[string]int64{}
	}
	for _, refs := range s.blobs {
		for _, ref := range refs {
			key := binary.LittleEndian.Uint64(ref.Sum[:])
			if l.users[key] == 0 {
				l.bytes[s.tenant] += int64(ref.Len)
			}
			if l.users[key] += delta; l.users[key] == 0 {
				l.bytes[s.tenant] -= int64(ref.Len)
				delete(l.users, key)
			}
		}
	}
}

// available returns the bytes that could be pinned in place of old.
func (l *ledger) available(c Cache, old *selection) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.countLocked(old, -1)
	defer l.countLocked(old, 1)
	return reservable(c) - l.bytes[c.Stats().Tenant]
}

// replace pins next and unpins old, or changes nothing if next does not fit. Either may be nil.
func (l *ledger) replace(old, next *selection) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.countLocked(old, -1)
	if next != nil {
		others := l.bytes[next.tenant]
		l.countLocked(next, 1)
		if need, room := l.bytes[next.tenant]-others, reservable(next.cache)-others; need > room {
			l.countLocked(next, -1)
			l.countLocked(old, 1)
			return doesNotFit(need, room, next.cache)
		}
		for _, refs := range next.blobs {
			next.cache.Pin(refs)
		}
	}
	if old != nil {
		for _, refs := range old.blobs {
			old.cache.Unpin(refs)
		}
	}
	return nil
}
