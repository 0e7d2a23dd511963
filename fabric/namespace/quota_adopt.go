package namespace

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Adopt moves some inodes to another tree (0 for none) after the quota Of was set or removed. Done marks the last
// batch.
type Adopt struct {
	Of, Tree fabric.Ino
	Inos     []fabric.Ino
	Done     bool
}

func (*Adopt) opcode() Opcode { return opAdopt }

func (o *Adopt) put(w *writer) {
	w.uint(uint64(o.Of))
	w.uint(uint64(o.Tree))
	w.inos(o.Inos)
	w.bool(o.Done)
}

func (o *Adopt) get(r *reader) {
	o.Of, o.Tree, o.Inos, o.Done = fabric.Ino(r.uint()), fabric.Ino(r.uint()), r.inos(), r.bool()
}

// adopt moves inodes into a tree, except the roots of other trees. Done means that the tree Of has been traversed
// completely. It fails with Stale if the target tree has ended, and the Adoption then starts over.
func (m *machine) adopt(o *Adopt) OpResult {
	if q, ok := getQuota(m.v, o.Tree); o.Tree != 0 && (!ok || q.Gone) {
		return OpResult{Code: fabric.Stale}
	}
	for _, ino := range o.Inos {
		n, ok := getNode(m.v, ino)
		if !ok {
			continue
		}
		if q, root := getQuota(m.v, ino); root && !q.Gone {
			continue
		}
		m.move(n, o.Tree)
	}
	if q, ok := getQuota(m.v, o.Of); ok && o.Done {
		q.Counting = false
		m.putQuota(&q)
	}
	return OpResult{}
}

// Adoption traverses a directory whose quota was set or removed, and moves its descendants to the tree that they now
// belong to. Apply each op before asking for the next.
type Adoption struct {
	of, tree fabric.Ino
	dirs     []fabric.Ino // a stack of those still to be listed
	from     fabric.Cookie
	begun    bool
}

// Adopting starts an Adoption of a quota that is Counting.
func Adopting(v kv.View, q *Quota) *Adoption {
	a := &Adoption{of: q.Tree, tree: q.Tree, dirs: []fabric.Ino{q.Tree}}
	if !q.Gone {
		return a
	}
	a.tree = 0
	if dir, ok := GetAttr(v, q.Tree); ok && dir.Ino != fabric.RootIno {
		if up, ok := GetAttr(v, dir.Parent); ok {
			a.tree = up.Tree
		}
	}
	return a
}

// Next returns the next op, with at most n inodes; it is the last one if it is Done.
func (a *Adoption) Next(v kv.View, n int) *Adopt {
	op := &Adopt{Of: a.of, Tree: a.tree}
	if len(a.dirs) == 0 {
		op.Done = true
		return op
	}
	dir, top := a.dirs[len(a.dirs)-1], len(a.dirs)-1
	if !a.begun { // list a directory only after its own move, whose recall brings in its deferred creates
		a.begun, op.Inos = true, []fabric.Ino{dir}
		return op
	}
	page, eof := ListByCookie(v, dir, a.from, n)
	for _, e := range page {
		a.from = e.Cookie
		c, ok := GetAttr(v, e.Inode.Ino)
		if q, root := getQuota(v, c.Ino); !ok || root && !q.Gone {
			continue
		}
		if c.Tree != a.tree {
			op.Inos = append(op.Inos, c.Ino)
		}
		if c.Type == fabric.TypeDir {
			a.dirs = append(a.dirs, c.Ino)
		}
	}
	if eof {
		a.dirs = append(a.dirs[:top], a.dirs[top+1:]...)
		a.from = 0
	} else { // continue with this directory
		a.dirs = append(append(a.dirs[:top], a.dirs[top+1:]...), dir)
	}
	return op
}
