package hub

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A reader needs several round trips from a name to an open file, and a writer may replace the file in fewer. So once a
// reader has missed a version, readers get a turn at each of the next ones. A turn only delays commands, as a slow link
// would. See "Files that are replaced often" in docs/internals/coherence.md.

const (
	turnsAfterMiss = 10 * time.Second       // how long readers get turns
	timeToOpen     = 250 * time.Millisecond // how long a turn outlasts the reply to its reader
	timeToRetry    = 20 * time.Second       // the same if the reader gave up; NFS clients retry within 15 s
	longestTurn    = 3 * time.Second        // below rights.Advice, so that no client is told to retry
	maxVersions    = 8192                   // in one generation of replacements
)

// replacements remembers the files that have recently replaced another or been replaced. It is safe for concurrent use.
type replacements struct {
	mu                sync.Mutex                  // guards the maps, and what is in them
	current, previous map[fabric.Ino]*fileVersion // two generations; current replaces previous when it has maxVersions
}

// fileVersion is one of the files that have followed each other under a name.
type fileVersion struct {
	name     *replacedName
	replaced bool           // a later version has taken the name
	deadline fabric.Instant // of all waits at this version; 0 until its first reader
	readers  int            // whose turn it is
	read     chan struct{}  // closed when readers drops to 0
	changed  chan struct{}  // if not nil, closed at the end of a command that is to take its name
}

// replacedName is what the versions under one name share.
type replacedName struct {
	writer     fabric.SessionID // the latest
	turnsUntil fabric.Instant   // readers get turns until then
	// slow means that an upload has outlasted a turn. Only opens and reads then get turns, for as long as the upload takes.
	slow bool
}

func (r *replacements) findLocked(ino fabric.Ino) *fileVersion {
	return cmp.Or(r.current[ino], r.previous[ino])
}

// note records the replacements among the ops of an applied command.
func (r *replacements) note(writer fabric.SessionID, ops []namespace.Op, results []namespace.OpResult) {
	for i, op := range ops[:min(len(ops), len(results))] {
		switch op := op.(type) {
		case *namespace.Rename, *namespace.Replace:
			r.add(writer, results[i].Lost.Ino, results[i].Attr.Ino)
		case *namespace.Reintegrate:
			for _, step := range op.Steps {
				if rename, ok := step.Op.(*namespace.Rename); ok {
					r.add(writer, rename.Dst.Ino, rename.Src.Ino)
				}
			}
		}
	}
}

func (r *replacements) add(writer fabric.SessionID, old, successor fabric.Ino) {
	if old == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	name := &replacedName{}
	if v := r.findLocked(old); v != nil {
		name = v.name
	}
	name.writer = writer
	if r.current == nil || len(r.current) >= maxVersions {
		r.previous = r.current
		r.current = map[fabric.Ino]*fileVersion{}
	}
	r.current[old] = &fileVersion{name: name, replaced: true}
	r.current[successor] = &fileVersion{name: name}
}

// noteIfMissed gives readers turns if another node has replaced the inode that one has asked about. That reader
// asks again within next.
func (r *replacements) noteIfMissed(now fabric.Instant, reader fabric.SessionID, ino fabric.Ino, next time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.findLocked(ino)
	missed := v != nil && v.replaced && v.name.writer != reader
	if missed {
		v.name.slow = v.name.slow && now < v.name.turnsUntil
		v.name.turnsUntil = now.Add(next + turnsAfterMiss)
	}
}

func (r *replacements) noteSlow(ino fabric.Ino) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if v := r.findLocked(ino); v != nil {
		v.name.slow = true
	}
}

// beginTurn begins a reader's turn at an inode, and returns the function that ends it. If a command is waiting already,
// it returns that command's channel instead. left is how long the reader may wait, and is 0 if readers get no turns.
func (r *replacements) beginTurn(
	now fabric.Instant, reader fabric.SessionID, ino fabric.Ino, opens bool,
) (end func(), changed <-chan struct{}, left time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.findLocked(ino)
	isLatestOfOthers := v != nil && !v.replaced && v.name.writer != reader
	if !isLatestOfOthers {
		return nil, nil, 0
	}
	inTurn := v.readers > 0
	if now >= v.name.turnsUntil && !inTurn {
		return nil, nil, 0
	}
	commandWaits := v.changed != nil
	if v.name.slow {
		tooLate := commandWaits && !inTurn // a waiting command lets a turn go on, but none begin
		if !opens || tooLate {
			return nil, nil, 0
		}
		v.deadline = now.Add(rights.FlushDeadline)
	}
	v.deadline = cmp.Or(v.deadline, now.Add(longestTurn))
	left = max(0, v.deadline.Sub(now))
	awaitsNextVersion := commandWaits && !v.name.slow
	if left == 0 || awaitsNextVersion {
		return nil, v.changed, left
	}
	v.readers++
	if v.readers == 1 {
		v.read = make(chan struct{})
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		v.readers--
		if v.readers == 0 {
			close(v.read)
		}
	}, nil, left
}

// hasReaders reports whether it is a reader's turn at an inode.
func (r *replacements) hasReaders(ino fabric.Ino) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.findLocked(ino)
	return v != nil && v.readers > 0
}

// awaitReaders waits for the turns at the inodes that a command takes a name from. No turn begins there until done is called.
func (r *replacements) awaitReaders(ctx context.Context, now func() fabric.Instant, victims []unlinked) (done func()) {
	if len(victims) == 0 {
		return func() {}
	}
	changed := make(chan struct{})
	var versions []*fileVersion
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, victim := range victims {
		v := r.findLocked(victim.ino)
		if v == nil {
			continue
		}
		v.changed = changed
		versions = append(versions, v)
		left := v.deadline.Sub(now())
		if v.readers > 0 {
			read := v.read // r.mu guards the field
			r.mu.Unlock()
			awaitClosed(ctx, read, left)
			r.mu.Lock()
		}
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		close(changed)
		for _, v := range versions {
			if v.changed == changed {
				v.changed = nil
			}
		}
	}
}

func awaitClosed(ctx context.Context, c <-chan struct{}, limit time.Duration) {
	select {
	case <-c:
	case <-ctx.Done():
	case <-time.After(limit):
	}
}

// beginRead prepares a request about one inode. In a turn it recalls W, so that the reply can bring R and the open needs no
// further round trip. A reader that is too late for this version waits for the next. Call done once the reply is ready.
func (s *Session) beginRead(ctx context.Context, ino fabric.Ino, opens bool) (done func()) {
	n := s.n
	end, changed, left := n.replacements.beginTurn(n.deps.Boot(), s.id, ino, opens)
	if end != nil {
		ctx, cancel := context.WithTimeout(ctx, left)
		defer cancel()
		_, _, _ = s.acquireRights(ctx, []rights.Want{{Ino: ino, Right: rights.R, Wait: true}}) // the request is correct without it
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			n.replacements.noteSlow(ino)
		}
	} else if left > 0 {
		awaitClosed(ctx, changed, left)
	}
	return func() {
		next := timeToOpen
		if ctx.Err() != nil {
			next = timeToRetry
		}
		n.replacements.noteIfMissed(n.deps.Boot(), s.id, ino, next)
		if end != nil {
			time.AfterFunc(next, end)
		}
	}
}
