package snapshot

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

const (
	// followEvery is the time between two questions for changes, and followFor how long they go on after the last use.
	followEvery = time.Second
	followFor   = 15 * time.Minute
	// keptChanges is how many rounds of changes are kept for watchers.
	keptChanges = 8
)

// withdrawals is a copy of the namespace's records of access. It follows the hub in the background, so that a snapshot's portal
// needs no right on a live inode and no round trip for it.
type withdrawals struct {
	Deps

	mu      sync.Mutex // guards the fields below
	records map[fabric.Ino]namespace.Access
	parents map[fabric.Ino]bool // the directories that records name, or did
	// tooMany says that the hub has more than Deps.Records, so that records is empty.
	tooMany bool
	used    bool          // since the last round
	current chan struct{} // closed after the follower's first round; nil while there is no follower
	round   uint64        // counts the rounds that have changed something
	changed [keptChanges][]fabric.Ino
}

// follow keeps the copy current, and returns a channel that is closed once it is.
func (w *withdrawals) follow() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used = true
	if w.current == nil {
		current := make(chan struct{})
		w.current = current
		w.Go(func() { w.run(current) })
	}
	return w.current
}

// await returns once the copy may be used.
func (w *withdrawals) await(ctx context.Context, mayBeStale bool) error {
	current := w.follow()
	select {
	case <-current:
		return nil
	default:
	}
	w.mu.Lock()
	known := w.records != nil
	w.mu.Unlock()
	if known && mayBeStale {
		return nil
	}
	defer w.Waits.Begin("the hub to say what access has been withdrawn").End()
	select {
	case <-current:
		return nil
	case <-ctx.Done():
		return env.ContextError(ctx)
	case <-w.Ctx.Done():
		return fabric.Unavailable
	}
}

// position is how far a follower has read.
type position struct {
	after, history uint64
	rereadAt       fabric.Instant // when to count again, while there are too many
}

func (w *withdrawals) run(current chan struct{}) {
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	ready := sync.OnceFunc(func() { close(current) })
	var at position
	for idle := time.Duration(0); ; idle += followEvery {
		err := w.catchUp(&at)
		if err == nil {
			ready()
		}
		w.mu.Lock()
		if w.used {
			idle = 0
		}
		w.used = false
		if err == nil && idle >= followFor {
			w.current = nil
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
		select {
		case <-tick.C:
		case <-w.Ctx.Done():
			return
		}
	}
}

// catchUp reads the changes after a position. The hub does not say which records it has deleted, so a copy that has grown too
// large is read again from the start.
func (w *withdrawals) catchUp(at *position) error {
	if history := w.History.Load(); history != at.history {
		*at = position{history: history}
	}
	if w.Now() < at.rereadAt {
		return nil
	}
	whole, after, read := at.after == 0, at.after, map[fabric.Ino]namespace.Access{}
	for more := true; more && len(read) <= w.Records; {
		page, err := w.Access(w.Ctx, namespace.AccessQuery{After: after})
		if err != nil && fabric.CodeOf(err) != fabric.Unsupported { // release 0.6.0 keeps no records
			return err
		}
		for _, a := range page.Records {
			read[a.Ino] = a
		}
		after, more = page.Last, page.More
	}
	at.after = after
	switch {
	case w.store(read, whole):
	case whole:
		at.after, at.rereadAt = 0, w.Now().Add(followFor)
		w.Log.Warn("access to very many files has changed since a snapshot; snapshots' portals ask the hub for each file", "limit", w.Records)
	default:
		at.after = 0
		return w.catchUp(at)
	}
	return nil
}

// store adds records to the copy, or with whole replaces it. It reports whether they fit.
func (w *withdrawals) store(read map[fabric.Ino]namespace.Access, whole bool) (fits bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fits = len(read) <= w.Records && (whole || len(w.records)+len(read) <= 2*w.Records)
	changed := map[fabric.Ino]bool{}
	for ino, a := range read { // order does not matter: it fills a set
		if old, ok := w.records[ino]; !ok || old.Permissions != a.Permissions || old.Dir != a.Dir {
			changed[ino] = true
		}
	}
	switch {
	case fits && !whole:
		maps.Copy(w.records, read)
	case fits:
		w.records, w.parents, w.tooMany = read, map[fabric.Ino]bool{}, false
	case whole && !w.tooMany:
		w.records, w.tooMany = map[fabric.Ino]namespace.Access{}, true
		w.round += keptChanges + 1
		return false
	default:
		return false
	}
	for _, a := range read { // order does not matter: it fills a set
		w.parents[a.Dir] = true
	}
	if len(changed) > 0 {
		w.round++
		w.changed[w.round%keptChanges] = w.affectedLocked(changed)
	}
	return true
}

// affectedLocked returns the inodes whose records have changed, and those below them.
func (w *withdrawals) affectedLocked(changed map[fabric.Ino]bool) []fabric.Ino {
	inos := slices.Sorted(maps.Keys(changed))
	if !slices.ContainsFunc(inos, func(ino fabric.Ino) bool { return w.parents[ino] }) {
		return inos
	}
	inos = nil
	for ino := range w.records { // order does not matter: sorted below
		for at, depth := ino, 0; at != 0 && depth < fabric.MaxDepth; at, depth = w.records[at].Dir, depth+1 {
			if changed[at] {
				inos = append(inos, ino)
				break
			}
		}
	}
	slices.Sort(inos)
	return inos
}

// since returns the live inodes that the rounds after one have affected, and the latest round. ok is false if that is not known.
func (w *withdrawals) since(round uint64) (inos []fabric.Ino, latest uint64, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.round-round > keptChanges {
		return nil, w.round, false
	}
	for round < w.round {
		round++
		inos = append(inos, w.changed[round%keptChanges]...)
	}
	return inos, w.round, true
}

// get returns an inode's record, whose Iver is 0 if there is none. ok is false if the hub must be asked.
func (w *withdrawals) get(ino fabric.Ino) (_ namespace.Access, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.records[ino], !w.tooMany
}
