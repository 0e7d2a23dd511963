package spoke

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// inflight counts the commands on their way to the hub by what they may change. The hub may have
// carried one out, and others may have seen it, before its answer comes: until then what is known
// here of such a thing may be behind, and is asked for instead.
type inflight struct {
	names         map[entryName]int
	dirs          map[fabric.Ino]int // a name in it
	attrs         map[fabric.Ino]int // mode, owner, times, links, extended attributes
	closes        map[fabric.Ino]int // the word that it is not open here
	invalidations map[fabric.Ino]int // to the observers, not the hub: invalidations that an Ack waits for
	// These only keep steps away.
	publishes    map[fabric.Ino]int // it is being published
	unlinks      int                // commands that take a name away: the hub alone knows of what
	begun, ended uint64             // commands and publishes so far
}

func newInflight() inflight {
	return inflight{names: map[entryName]int{}, dirs: map[fabric.Ino]int{}, attrs: map[fabric.Ino]int{}, closes: map[fabric.Ino]int{},
		invalidations: map[fabric.Ino]int{}, publishes: map[fabric.Ino]int{}}
}

// count adds one to all that a command may change, or takes one away.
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
	if m[k] += by; m[k] == 0 {
		delete(m, k)
	}
}

// flight is what a command may change, and what was known when it was sent.
type flight struct {
	names  []entryName
	attrs  []fabric.Ino
	blind  int
	before map[fabric.Ino]*directory // a result is laid over these only
}

// begin notes a command that is about to be sent. mu is held.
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
			if e := d.entries[n.name]; e.ino != 0 { // one that may lose this name, or gain another
				t.attrs = append(t.attrs, e.ino)
			}
		}
		switch o := o.(type) {
		case *namespace.SetAttr:
			t.attrs = append(t.attrs, o.Ino)
		case *namespace.SetXattr:
			t.attrs = append(t.attrs, o.Ino)
		case *namespace.RemoveXattr:
			t.attrs = append(t.attrs, o.Ino)
		case *namespace.Link:
			t.attrs = append(t.attrs, o.Ino)
		case *namespace.Replace:
			t.attrs = append(t.attrs, o.Ino)
			t.blind = 1
		case *namespace.Rename, *namespace.Remove:
			t.blind = 1
		case *namespace.Clone:
			t.attrs = append(t.attrs, o.Dst)
		}
	}
	f.count(t.names, t.attrs, 1)
	f.unlinks += t.blind
	f.begun++
	return t
}

// finish takes a command's answer, or that there will be none. mu is held.
func (f *inflight) finish(t flight) {
	f.count(t.names, t.attrs, -1)
	f.unlinks -= t.blind
	f.ended++
}

// conflictsWith says whether a command on its way may change what an op touches.
func (f *inflight) conflictsWith(op namespace.Op) bool {
	return f.unlinks > 0 || slices.ContainsFunc(namespace.Subjects(op), func(ino fabric.Ino) bool {
		return f.dirs[ino]+f.attrs[ino]+f.publishes[ino] > 0
	})
}

// beginPublish keeps steps away from a file until done is called, and waits for those that it has had.
func (s *Spoke) beginPublish(ctx context.Context, ino fabric.Ino) (done func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	addCount(s.inflight.publishes, ino, 1)
	s.inflight.begun++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		addCount(s.inflight.publishes, ino, -1)
		s.inflight.ended++
		s.broadcastLocked()
	}, s.drainToLocked(ctx, s.deferred.lastOf[ino])
}
