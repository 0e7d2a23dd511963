package meta

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/internal/base/invariant"
)

// inflight counts the commands in flight by what they may change. The hub may have applied a command, and other sites
// may have seen it, before its reply arrives. Until then the affected cache entries may be out of date, so we ask the
// hub instead.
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

// Flight describes one command in flight.
type Flight struct {
	names   []entryName
	attrs   []fabric.Ino
	unlinks int
	before  map[fabric.Ino]*directory // the directories cached when it was sent; its result applies only to these
}

// begin records a command that is about to be sent. dirs are the cached directories.
func (f *inflight) begin(ops []namespace.Op, dirs map[fabric.Ino]*directory) Flight {
	t := Flight{before: map[fabric.Ino]*directory{}}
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
func (f *inflight) finish(t Flight) {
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

// entryName identifies a directory entry.
type entryName struct {
	dir  fabric.Ino
	name string
}

// entryNames returns the entries that an op may change.
func entryNames(o namespace.Op) (names []entryName) {
	for _, e := range namespace.FootprintOf(o).Entries {
		names = append(names, entryName{e.Dir, e.Name})
	}
	return names
}

// BeginCommand records a command that is about to be sent. FinishCommand must follow.
func (c *Cache) BeginCommand(ops []namespace.Op) Flight {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.inflight.begin(ops, c.table.dirs)
}

// BeginChange is BeginCommand for a command that must not overtake related deferred ops, and waits for those. FinishCommand must
// follow even if it fails.
func (c *Cache) BeginChange(ctx context.Context, ops []namespace.Op) (Flight, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.inflight.begin(ops, c.table.dirs)
	return t, c.awaitDeferredLocked(ctx, c.beforeCommandLocked(ops, &t))
}

// beforeCommandLocked is Log.Before for a command. If it is unknown what the command touches, it follows all ops.
func (c *Cache) beforeCommandLocked(ops []namespace.Op, t *Flight) oplog.Point {
	inos := slices.Clone(t.attrs)
	for _, op := range ops {
		switch op := op.(type) {
		case *namespace.Make:
			inos = append(inos, op.Dir)
		case *namespace.Lock:
			inos = append(inos, op.Ino)
		case *namespace.Unlock:
			inos = append(inos, op.Ino)
		case *namespace.CacheLock:
			inos = append(inos, op.Ino)
		case *namespace.NextCookie:
			inos = append(inos, op.Dir)
		case *namespace.TestLock:
			inos = append(inos, op.Ino)
		case *namespace.DropHold:
			inos = append(inos, op.Inos...)
		case *namespace.ReturnLock:
			inos = append(inos, op.Ino)
		case *namespace.Ordered, *namespace.Follows, *namespace.Reserve:
		default:
			if len(namespace.Subjects(op)) == 0 {
				return c.ops.All()
			}
		}
	}
	for _, at := range t.names {
		inos = append(inos, at.dir)
		d := c.table.dir(at.dir)
		if t.unlinks > 0 && (d == nil || !d.complete && d.entries[at.name] == entry{}) {
			return c.ops.All()
		}
	}
	return c.ops.Before(inos...)
}

// AcceptGrants records the rights that came with the result of a command.
func (c *Cache) AcceptGrants(ss *Session, grants []rights.Grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range grants {
		c.acceptGrantLocked(ss, g)
	}
}

// FinishCommand applies the result of a command to the cache. res is nil if the command has no known result.
func (c *Cache) FinishCommand(ss *Session, t Flight, ops []namespace.Op, res *namespace.Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inflight.finish(t)
	c.mu.Broadcast()
	if res == nil {
		c.table.forgetTouched(ops)
	} else {
		c.applyResultLocked(ss, t.before, ops, *res)
	}
}

// BeginRequest returns once the hub has the deferred ops that a question about some inodes must follow. If the question overtakes
// other ops, the caller must check the reply with Behind.
func (c *Cache) BeginRequest(ctx context.Context, inos []fabric.Ino) (overtakes bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.ops.All()
	err = c.awaitDeferredLocked(ctx, c.ops.Before(inos...))
	return !c.ops.Reached(all), err
}

// Behind reports whether a reply has attributes that a deferred op changes, and returns those of the ops that the hub still lacks.
func (c *Cache) Behind(ss *Session, reply []*fabric.Attr) (ops oplog.Point, behind bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range reply {
		if last := c.ops.LastOf(a.Ino); last != 0 {
			ops = append(ops, last)
		}
		behind = behind || len(ops) > 0 || a.Iver < ss.ivers.newest(a.Ino)
	}
	return ops, behind
}
