package spoke

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/base/invariant"
)

// inflight counts the commands in flight by what they may change. The hub may have applied a command, and other sites
// may have seen it, before its reply arrives. Until then the affected cache entries may be out of date, so we ask the
// hub instead. Spoke.mu guards it.
type inflight struct {
	names         map[entryName]int
	dirs          map[fabric.Ino]int // directories in which a name may change
	attrs         map[fabric.Ino]int // mode, owner, times, links, extended attributes
	closes        map[fabric.Ino]int // reports that the file is no longer open here
	invalidations map[fabric.Ino]int // observer invalidations that an ack waits for
	acks          map[fabric.Ino]int // acks that give up all rights to a file that is open here
	promises      map[fabric.Ino]int
	// The remaining fields only prevent deferring.
	publishes    map[fabric.Ino]int
	unlinks      int    // commands that remove a name; only the hub knows of which inode
	begun, ended uint64 // commands and publishes so far
}

func newInflight() inflight {
	return inflight{names: map[entryName]int{}, dirs: map[fabric.Ino]int{}, attrs: map[fabric.Ino]int{}, closes: map[fabric.Ino]int{},
		invalidations: map[fabric.Ino]int{}, acks: map[fabric.Ino]int{}, publishes: map[fabric.Ino]int{}, promises: map[fabric.Ino]int{}}
}

// count adds by to the counts of everything that a command may change.
func (f *inflight) count(names []entryName, attrs []fabric.Ino, by int) {
	for _, t := range names {
		addCount(f.names, t, by)
		addCount(f.dirs, t.dir, by)
	}
	for _, ino := range attrs {
		addCount(f.attrs, ino, by)
	}
}

func addCount[K comparable](m map[K]int, k K, by int) {
	switch m[k] += by; {
	case m[k] == 0:
		delete(m, k)
	case m[k] < 0: // it would hide a later command in flight
		invariant.Violated("more commands finished than began for %v", k)
	}
}

// flight describes one command in flight.
type flight struct {
	names   []entryName
	attrs   []fabric.Ino
	unlinks int
	before  map[fabric.Ino]*directory // the directories cached when it was sent; its result applies only to these
}

// begin records a command that is about to be sent. dirs are the cached directories.
func (f *inflight) begin(ops []namespace.Op, dirs map[fabric.Ino]*directory) flight {
	t := flight{before: map[fabric.Ino]*directory{}}
	for _, o := range ops {
		for _, n := range entryNames(o) {
			t.names = append(t.names, n)
			d := dirs[n.dir]
			if d == nil {
				continue
			}
			t.before[n.dir] = d
			d.ownChanges++
			if e := d.entries[n.name]; e.ino != 0 { // this inode may lose the name, or gain another
				t.attrs = append(t.attrs, e.ino)
			}
		}
		touched := namespace.FootprintOf(o)
		if touched.Inode != 0 {
			t.attrs = append(t.attrs, touched.Inode)
		}
		if touched.Holders != nil {
			t.unlinks = 1
		}
		if clone, ok := o.(*namespace.Clone); ok { // unlike a publish, it changes what the cache shows
			t.attrs = append(t.attrs, clone.Dst)
		}
	}
	f.count(t.names, t.attrs, 1)
	f.unlinks += t.unlinks
	f.begun++
	return t
}

// finish records that a command has been answered, or never will be.
func (f *inflight) finish(t flight) {
	f.count(t.names, t.attrs, -1)
	f.unlinks -= t.unlinks
	f.ended++
}

// conflictsWith reports whether a command in flight may change what an op touches.
func (f *inflight) conflictsWith(op namespace.Op) bool {
	return f.unlinks > 0 || slices.ContainsFunc(namespace.Subjects(op), func(ino fabric.Ino) bool {
		return f.dirs[ino]+f.attrs[ino]+f.publishes[ino] > 0
	})
}

// beginPublishLocked prevents new deferred ops on a file until done is called, without s.mu.
func (s *coherentState) beginPublishLocked(ino fabric.Ino) (done func()) {
	addCount(s.inflight.publishes, ino, 1)
	s.inflight.begun++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		addCount(s.inflight.publishes, ino, -1)
		s.inflight.ended++
		if s.deferred.lastFollower(ino) != 0 {
			s.deferred.wake()
		}
		s.broadcastLocked()
	}
}

// blockLocked raises an inode's count of something in flight. unblock lowers it, and wakes those who wait for that.
func (s *coherentState) blockLocked(counts map[fabric.Ino]int, ino fabric.Ino) (unblock func()) {
	addCount(counts, ino, 1)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		addCount(counts, ino, -1)
		s.broadcastLocked()
	}
}
