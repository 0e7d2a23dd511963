// Package order tracks the files that each writer has closed and the hub does not have yet. A writer's later changes of names
// follow those files. See docs/internals/write-order.md.
//
// The invariant: a closed version stays pending for its writer until it is settled, removed or lost. The package does no I/O,
// and calls nothing under its lock.
package order

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// Writer is one user on one portal, over one kind of protocol.
type Writer struct {
	Portal string
	UID    uint32
	Commit fabric.Commit
}

// Version is a file's content up to a journal record.
type Version struct {
	Ino   fabric.Ino
	Seq   uint64
	Bytes int64 // that were left to upload when it was closed
}

// Tracker has the pending versions of all writers. The zero value is empty. It is safe for concurrent use.
type Tracker struct {
	mu        sync.Mutex // guards the fields below, and each writer
	writers   map[Writer]*writer
	busy      map[*writer]bool     // those with a pending version
	recovered map[fabric.Ino]owned // what an earlier process has left
	lastOps   map[uint64]uint64    // likewise, the newest deferred op of each queue
	released  []fabric.Ino         // see TakeReleased
}

// owned is a version with the owner of its file.
type owned struct {
	Version
	uid uint32
}

// writer is the state of one Writer. Each file in unfollowed is in pending too, and the round ends when nothing is pending.
type writer struct {
	who        Writer
	pending    map[fabric.Ino]Version // the newest closed version of each file
	unfollowed map[fabric.Ino]Version // those that no change has followed yet
	bytes      int64                  // of pending
	losses     int                    // how often a file or an op that its changes follow has been lost
	lastOp     uint64                 // its newest deferred op, which may have left
	fresh      []fabric.Ino           // see IsFresh

	// round has the versions that were followed at one moment. They are uploaded even if they are removed, so that the hub gets a
	// whole state of a writer that saves faster than its link.
	round    map[fabric.Ino]Version
	undoable bool // it has made a change that the hub could undo
	changes  int  // since the round began
	outrun   bool // a file of the round has been removed
}

// maxWriters is where the writers without a pending version are forgotten. An NFS client can name any user.
const maxWriters = 64 << 10

func (t *Tracker) writer(who Writer) *writer {
	if w := t.writers[who]; w != nil {
		return w
	}
	if t.writers == nil {
		t.writers = map[Writer]*writer{}
		t.busy = map[*writer]bool{}
	}
	if len(t.writers)-len(t.busy) >= maxWriters {
		maps.DeleteFunc(t.writers, func(_ Writer, w *writer) bool { return !t.busy[w] })
	}
	w := &writer{who: who, pending: map[fabric.Ino]Version{}, unfollowed: map[fabric.Ino]Version{}, round: map[fabric.Ino]Version{}}
	w.lastOp = t.lastOps[who.ID()]
	t.writers[who] = w
	for _, file := range t.recovered {
		if file.uid == who.UID && who.Commit != fabric.CommitHub {
			t.add(w, file.Version)
		}
	}
	return w
}

// Close records that a writer has finished a version.
func (t *Tracker) Close(who Writer, v Version) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.add(t.writer(who), v)
}

// Recover records a version from the journal of an earlier process, which does not say who has closed it. The version counts
// as closed by the file's owner, on every portal. Call it before any writer is used.
func (t *Tracker) Recover(owner uint32, v Version) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.recovered == nil {
		t.recovered = map[fabric.Ino]owned{}
	}
	t.recovered[v.Ino] = owned{v, owner}
}

// RecoverOp records a deferred op of an earlier process, which its writer's changes follow. Call it before any writer is used.
func (t *Tracker) RecoverOp(queue, op uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lastOps == nil {
		t.lastOps = map[uint64]uint64{}
	}
	t.lastOps[queue] = op
}

func (t *Tracker) add(w *writer, v Version) {
	if old := w.pending[v.Ino]; v.Seq > old.Seq {
		w.fresh = nil
		w.bytes += v.Bytes - old.Bytes
		w.pending[v.Ino] = v
		w.unfollowed[v.Ino] = v
		t.busy[w] = true
	}
}

func (t *Tracker) drop(w *writer, ino fabric.Ino) {
	w.bytes -= w.pending[ino].Bytes
	delete(w.pending, ino)
	delete(w.unfollowed, ino)
	if len(w.pending) > 0 {
		return
	}
	delete(t.busy, w)
	for ino := range w.round { // the hub has the writer's present state, and needs no older one
		t.leaveRound(w, ino)
	}
}

// maxFresh limits the files for which IsFresh is true.
const maxFresh = 256

// NoteChange records a writer's change of names. created is the inode that it has created, or 0.
func (t *Tracker) NoteChange(who Writer, created fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.writer(who)
	if created == 0 {
		w.fresh = nil
		return
	}
	w.fresh = append(w.fresh[max(0, len(w.fresh)+1-maxFresh):], created)
}

// IsFresh reports whether a writer has created a file, and since then has closed nothing and only created others. The file's name
// then follows all that its content could stand for.
func (t *Tracker) IsFresh(who Writer, ino fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.writer(who).fresh, ino)
}

// Settle records that a file's records up to seq are published or discarded.
func (t *Tracker) Settle(ino fabric.Ino, seq uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.recovered[ino].Seq <= seq {
		delete(t.recovered, ino)
	}
	for w := range t.busy {
		if v, ok := w.round[ino]; ok && v.Seq <= seq {
			t.leaveRound(w, ino)
		}
		if w.pending[ino].Seq <= seq {
			t.drop(w, ino)
		}
	}
}

// Remove records that no change need follow a file any more, usually because the file has lost its last name.
func (t *Tracker) Remove(ino fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.recovered, ino)
	for w := range t.busy {
		if _, ok := w.round[ino]; ok {
			w.outrun = true
		}
		t.drop(w, ino)
	}
}

// LoseFile counts a loss for the writers that have closed a file which will not be published, and returns them.
func (t *Tracker) LoseFile(ino fabric.Ino) (closers []Writer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for w := range t.busy {
		if _, ok := w.pending[ino]; ok {
			w.losses++
			closers = append(closers, w.who)
		}
		t.leaveRound(w, ino)
	}
	return closers
}

// IsClosed reports whether any writer's changes follow a file.
func (t *Tracker) IsClosed(ino fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for w := range t.busy {
		if _, ok := w.pending[ino]; ok {
			return true
		}
	}
	return false
}

// LoseOps counts a loss for the writers that have deferred an op into a queue from number first on. The queue 0 has all writers.
// Those ops may now leave without the files that they follow, so the next change follows all pending versions again.
func (t *Tracker) LoseOps(queue, first uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.writers {
		if w.lastOp >= first && (queue == 0 || queue == w.who.ID()) {
			w.losses++
			maps.Copy(w.unfollowed, w.pending)
		}
	}
}

// State describes a writer.
type State struct {
	Files   int    // with a pending version
	Bytes   int64  // of those versions
	Changes int    // since its round began
	Losses  int    // so far
	LastOp  uint64 // the number of its newest deferred op in the queue
}

// State returns a writer's state. The file except does not count.
func (t *Tracker) State(who Writer, except fabric.Ino) State {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.writer(who)
	s := State{len(w.pending), w.bytes, w.changes, w.losses, w.lastOp}
	if v, ok := w.pending[except]; ok {
		s.Files--
		s.Bytes -= v.Bytes
	}
	return s
}

// Pending returns a writer's pending versions, oldest first, without that of the file except.
func (t *Tracker) Pending(who Writer, except fabric.Ino) []Version {
	t.mu.Lock()
	defer t.mu.Unlock()
	return sorted(t.writer(who).pending, except)
}

// PendingOfOthers returns the pending versions of all writers but one, in any order.
func (t *Tracker) PendingOfOthers(who Writer) (versions []Version) {
	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.writer(who)
	for w := range t.busy {
		if w != own {
			versions = slices.AppendSeq(versions, maps.Values(w.pending))
		}
	}
	return versions
}

// PendingOfUser returns the pending versions of a user's writers, oldest first, and the newest deferred op of each. It leaves out
// the writers that do not wait for uploads.
func (t *Tracker) PendingOfUser(uid uint32) (versions []Version, lastOps []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := map[fabric.Ino]Version{}
	for ino, file := range t.recovered {
		if file.uid == uid {
			all[ino] = file.Version
		}
	}
	for who, w := range t.writers {
		if who.UID != uid || w.undoable {
			continue
		}
		if w.lastOp != 0 {
			lastOps = append(lastOps, w.lastOp)
		}
		for ino, v := range w.pending {
			if v.Seq > all[ino].Seq {
				all[ino] = v
			}
		}
	}
	slices.Sort(lastOps)
	return sorted(all, 0), lastOps
}

// Unfollowed is Pending without the versions that an earlier change has followed. Changes keep their order, so a later one
// follows those anyway.
func (t *Tracker) Unfollowed(who Writer, except fabric.Ino) []Version {
	t.mu.Lock()
	defer t.mu.Unlock()
	return sorted(t.writer(who).unfollowed, except)
}

func sorted(versions map[fabric.Ino]Version, except fabric.Ino) (list []Version) {
	for ino, v := range versions {
		if ino != except {
			list = append(list, v)
		}
	}
	slices.SortFunc(list, func(a, b Version) int { return cmp.Compare(a.Seq, b.Seq) })
	return list
}

// Follow records that a change follows some versions. op is the change's number in the queue, or 0 if it was not deferred.
func (t *Tracker) Follow(who Writer, versions []Version, op uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.writer(who)
	w.lastOp = max(w.lastOp, op)
	for _, v := range versions {
		if w.unfollowed[v.Ino].Seq <= v.Seq {
			delete(w.unfollowed, v.Ino)
		}
	}
}
