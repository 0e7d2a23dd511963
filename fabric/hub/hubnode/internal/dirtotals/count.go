// Package dirtotals keeps the total size of every directory of a namespace, so that no request has to walk a tree.
//
// The totals are not replicated state. A hub node counts its own replica in the background, a page at a time, so a tree
// that is renamed meanwhile may be counted twice or not at all until the next count.
package dirtotals

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

const (
	// page is the number of entries that are read in one view, and the distance between marks.
	page = 128
	// MaxDirectories is how many directories a Count keeps. Beyond it, only those with at least largeTree files are added.
	MaxDirectories = 1 << 20
	largeTree      = 10_000
)

// Replica is a namespace's state.
type Replica interface {
	View() (v kv.View, done func())
}

// Total is what a directory contains, at any depth. A file with several names counts once for each.
type Total struct {
	Bytes       int64 // the sizes of regular files
	Files       int64 // everything but directories
	Directories int64
}

// Count has the totals of one pass over a namespace. It is immutable.
type Count struct {
	dirs map[fabric.Ino]directory
}

type directory struct {
	Total
	marks []mark // one for each page but the first
}

// mark is a place from which a directory can be listed to reach a byte offset in its tree.
type mark struct {
	from   string
	offset int64
}

// Of returns the total of a directory. ok is false if the count does not have it.
func (c *Count) Of(dir fabric.Ino) (_ Total, ok bool) {
	d, ok := c.dirs[dir]
	return d.Total, ok
}

// Take counts a namespace.
func Take(ctx context.Context, r Replica) (*Count, error) {
	c := &Count{dirs: map[fabric.Ino]directory{}}
	c.add(ctx, r, fabric.RootIno, 0)
	return c, ctx.Err()
}

func (c *Count) add(ctx context.Context, r Replica, dir fabric.Ino, depth int) Total {
	var d directory
	for from := ""; ctx.Err() == nil && depth <= fabric.MaxDepth; {
		entries, next := readPage(r, dir, from)
		for _, a := range entries {
			if a.kind == fabric.TypeDir {
				sub := c.add(ctx, r, a.ino, depth+1)
				d.Total = Total{d.Bytes + sub.Bytes, d.Files + sub.Files, d.Directories + sub.Directories + 1}
			} else {
				d.Bytes += a.size
				d.Files++
			}
		}
		if from = next; next == "" {
			break
		}
		d.marks = append(d.marks, mark{from, d.Bytes})
	}
	if len(c.dirs) < MaxDirectories || d.Files >= largeTree || depth == 0 {
		c.dirs[dir] = d
	}
	return d.Total
}

type entry struct {
	ino  fabric.Ino
	kind fabric.Type
	size int64 // 0 unless it is a regular file

	name  string
	owner uint32
}

// readPage lists a directory from a name on. next is where the following page begins, or "".
func readPage(r Replica, dir fabric.Ino, from string) (entries []entry, next string) {
	v, done := r.View()
	defer done()
	names, eof := namespace.ListByName(v, dir, from, page)
	for _, name := range names {
		if a, ok := namespace.GetAttr(v, name.Inode.Ino); ok && a.Type == fabric.TypeFile {
			entries = append(entries, entry{a.Ino, a.Type, a.Size, name.Name, a.UID})
		} else if ok {
			entries = append(entries, entry{a.Ino, a.Type, 0, name.Name, a.UID})
		}
	}
	if !eof {
		next = names[len(names)-1].Name + "\x00"
	}
	return entries, next
}
