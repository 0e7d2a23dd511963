package locktable

import (
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// LostHolders lists the programs that have lost an exclusive lock with a session, and still believe that they have it.
// The zero value is empty. It is safe for concurrent use.
type LostHolders struct {
	any atomic.Bool // owners is not empty

	mu     sync.Mutex // guards owners, and is locked before Table.mu
	owners map[Key]lostHolder
}

type lostHolder struct {
	Holder
	locks namespace.Locks
}

// Add takes over the holders of a table that is lost.
func (h *LostHolders) Add(t *Table) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	if h.owners == nil {
		h.owners = map[Key]lostHolder{}
	}
	for key, o := range t.owners {
		if o.guards && o.guard.Group != 0 {
			h.owners[key] = lostHolder{o.guard.Holder, o.granted}
		}
	}
	h.any.Store(len(h.owners) > 0)
}

// Any reports whether there may be a lost holder. It takes no mutex.
func (h *LostHolders) Any() bool { return h.any.Load() }

// Has reports whether a process group has a lost holder.
func (h *LostHolders) Has(group uint32) (has bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, o := range h.owners {
		if o.Closed.Load() || !AnyExclusive(o.locks) {
			delete(h.owners, key)
		} else if o.Group == group {
			has = true
		}
	}
	h.any.Store(len(h.owners) > 0)
	return has
}

// Forget records that an owner no longer relies on its lost locks in l's range.
func (h *LostHolders) Forget(ino fabric.Ino, l fabric.Lock) {
	if !h.Any() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	key := Key{ino, l.Kind, l.Owner}
	if o, ok := h.owners[key]; ok {
		o.locks = o.locks.Without(namespace.GrantedLock{Lock: l.Whole()})
		h.owners[key] = o
	}
}
