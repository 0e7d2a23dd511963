package pack

import (
	"fmt"
	"maps"
	"sync"
	"time"
)

const (
	// maxUnfinished limits the packs that one spoke has registered and not finished. Its nodes could have 256 GiB in flight.
	maxUnfinished = 16 << 10
	// abandonedAfter is when an unfinished pack stops counting. The collector deletes it later.
	abandonedAfter = time.Hour
)

var errTooManyUnfinished = fmt.Errorf("the spoke has left %d packs unfinished within an hour", maxUnfinished)

// unfinished counts each spoke's unfinished packs, so that a faulty spoke cannot fill the log and the bucket with them. It is
// safe for concurrent use.
type unfinished struct {
	mu      sync.Mutex
	bySpoke map[string]map[string]time.Time // when each key was registered
}

func (u *unfinished) add(spoke, key string, now time.Time) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	packs := u.bySpoke[spoke]
	if len(packs) >= maxUnfinished {
		maps.DeleteFunc(packs, func(_ string, began time.Time) bool { return now.Sub(began) >= abandonedAfter })
	}
	if len(packs) >= maxUnfinished {
		return errTooManyUnfinished
	}
	if packs == nil {
		if u.bySpoke == nil {
			u.bySpoke = map[string]map[string]time.Time{}
		}
		packs = map[string]time.Time{}
		u.bySpoke[spoke] = packs
	}
	packs[key] = now
	return nil
}

func (u *unfinished) remove(spoke, key string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.bySpoke[spoke], key)
}
