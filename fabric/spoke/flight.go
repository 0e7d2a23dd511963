package spoke

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// flights counts the commands on their way to the hub by what they may change. The hub may have
// carried one out, and others may have seen it, before its answer comes: until then what is known
// here of such a thing may be behind, and is asked for instead.
type flights struct {
	names map[touched]int
	dirs  map[fabric.Ino]int // a name in it
	attrs map[fabric.Ino]int // mode, owner, times, links, extended attributes
	holds map[fabric.Ino]int // the word that it is not open here
	drops map[fabric.Ino]int // to the observers, not the hub: invalidations that an Ack waits for
	// These only keep steps away.
	contents     map[fabric.Ino]int // it is being published
	blind        int                // commands that take a name away: the hub alone knows of what
	begun, ended uint64             // commands and publishes so far
}

func newFlights() flights {
	return flights{names: map[touched]int{}, dirs: map[fabric.Ino]int{}, attrs: map[fabric.Ino]int{}, holds: map[fabric.Ino]int{},
		drops: map[fabric.Ino]int{}, contents: map[fabric.Ino]int{}}
}

// count adds one to all that a command may change, or takes one away.
func (f *flights) count(names []touched, attrs []fabric.Ino, by int) {
	for _, t := range names {
		add(f.names, t, by)
		add(f.dirs, t.dir, by)
	}
	for _, ino := range attrs {
		add(f.attrs, ino, by)
	}
}

func add[K comparable](m map[K]int, k K, by int) {
	if m[k] += by; m[k] == 0 {
		delete(m, k)
	}
}

// sent is what a command may change, and what was known when it was sent.
type sent struct {
	names  []touched
	attrs  []fabric.Ino
	blind  int
	before map[fabric.Ino]*directory // a result is laid over these only
}

// sending notes a command that is about to be sent. mu is held.
func (s *Spoke) sending(ops []namespace.Op) sent {
	t := sent{before: map[fabric.Ino]*directory{}}
	for _, o := range ops {
		for _, n := range names(o) {
			t.names = append(t.names, n)
			d := s.dirs[n.dir]
			if d == nil {
				continue
			}
			t.before[n.dir] = d
			d.changes++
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
	s.flights.count(t.names, t.attrs, 1)
	s.flights.blind += t.blind
	s.flights.begun++
	return t
}

// landed takes a command's answer, or that there will be none. mu is held.
func (s *Spoke) landed(t sent) {
	s.flights.count(t.names, t.attrs, -1)
	s.flights.blind -= t.blind
	s.flights.ended++
	s.announce()
}

// cross says whether a command on its way may change what an op touches.
func (f *flights) cross(op namespace.Op) bool {
	return f.blind > 0 || slices.ContainsFunc(namespace.Subjects(op), func(ino fabric.Ino) bool {
		return f.dirs[ino]+f.attrs[ino]+f.contents[ino] > 0
	})
}

// publishing keeps steps away from a file until done is called, and waits for those that it has had.
func (s *Spoke) publishing(ctx context.Context, ino fabric.Ino) (done func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	add(s.flights.contents, ino, 1)
	s.flights.begun++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		add(s.flights.contents, ino, -1)
		s.flights.ended++
		s.announce()
	}, s.drainTo(ctx, s.backlog.last[ino])
}
