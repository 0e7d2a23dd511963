package starts

import (
	"math"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/startlist"
)

const (
	// maxEntries is the largest directory that a node lists for a job. In a larger one it looks up single names.
	maxEntries = 4096
	// maxCounted bounds the entries of all directories of one answer.
	maxCounted = 1 << 18
	// nobody owns no file, and is in no group.
	nobody = math.MaxUint32
)

// Reader shows lists as the user of one query may see them.
type Reader struct {
	v    kv.View
	root fabric.Ino // of the query's portal
	who  fabric.Cred
	// named has the entries that the query names. The user knows of them, even if it may not list their directories.
	named   map[entry]bool
	counted int // the entries that describe has listed so far; see maxCounted
}

type entry struct {
	dir  fabric.Ino
	name string
}

// place is what a name of a list means now. The zero value is a name that is missing or hidden.
type place struct {
	attr   fabric.Attr
	inside bool        // it is the portal's root, or below it
	may    fabric.Perm // only if it is inside
}

// NewReader returns the reader for a query of a spoke with the given limits. A user or a group that is beyond them has no
// more access than anybody.
func NewReader(v kv.View, q *startlist.Query, limits namespace.Limits) *Reader {
	r := &Reader{v: v, root: q.Root, who: fabric.Cred{UID: nobody, GID: nobody}, named: map[entry]bool{}}
	if limits.UIDs.Has(q.UID) {
		r.who.UID = q.UID
	}
	r.who.Groups = slices.DeleteFunc(append([]uint32{q.GID}, q.Groups...), func(g uint32) bool { return !limits.GIDs.Has(g) })
	return r
}

// Reads returns the keys of those of a job's recent reads that the user may make. Any other would tell who has read what.
func (r *Reader) Reads(recent *startlist.List) (keys []startlist.Key) {
	places := r.resolve(recent, true)
	for i, key := range recent.Keys() {
		if s := recent.Steps[i]; s.Op == startlist.Read && places[s.Name].allows(s.Op) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Answer returns the steps of a list that the user may take, with the inodes and the sizes that their names have now.
func (r *Reader) Answer(m Match) (startlist.Answer, error) {
	l, err := startlist.Decode(m.data)
	if err != nil {
		return startlist.Answer{}, err
	}
	answer, places := startlist.Answer{ID: m.id}, r.resolve(&l, false)
	var steps []startlist.Step
	for i, s := range l.Steps {
		at := &places[s.Name]
		if s, ok := fit(s, l.Names[s.Name].Size, at.attr.Size); ok && at.allows(s.Op) {
			steps = append(steps, s)
		}
		if i == m.place {
			answer.Next = len(steps)
		}
	}
	for i := range l.Names {
		r.describe(&l.Names[i], &places[i])
	}
	answer.List = l.Select(steps)
	return answer, nil
}

// fit adapts a step to a file whose size was then, and is now. The ranges of a large file do not fit another version.
func fit(s startlist.Step, then, now int64) (_ startlist.Step, ok bool) {
	switch {
	case s.Op != startlist.Read:
		return startlist.Step{Op: s.Op, Name: s.Name}, true
	case now <= startlist.Region:
		s.Len = now
		return s, s.Off == 0 && now > 0
	}
	s.Len = min(s.Len, now-s.Off)
	return s, then == now && s.Len > 0
}

func (p *place) allows(op startlist.Op) bool {
	switch op {
	case startlist.Read:
		return p.attr.Type == fabric.TypeFile && p.may&fabric.PermRead != 0
	case startlist.ReadDir:
		return p.attr.Type == fabric.TypeDir && p.may == fabric.PermRead|fabric.PermExec
	}
	return p.attr.Type == fabric.TypeDir && p.may&fabric.PermExec != 0
}

// describe replaces all that the list's sender has said of a name.
func (r *Reader) describe(n *startlist.Name, at *place) {
	n.Ino, n.Size, n.Entries = 0, 0, 0
	if !at.inside {
		return
	}
	n.Ino = at.attr.Ino
	if at.attr.Type == fabric.TypeFile {
		n.Size = at.attr.Size
	}
	if at.allows(startlist.ReadDir) && r.counted < maxCounted {
		page, all := namespace.ListByName(r.v, n.Ino, "", maxEntries)
		r.counted += len(page)
		if all {
			n.Entries = int32(max(len(page), 1))
		}
	}
}

// resolve looks up the names of a list. own says that they come from the user. As in any portal, the user passes the directories
// above its root without a check.
func (r *Reader) resolve(l *startlist.List, own bool) []place {
	places := make([]place, len(l.Names))
	places[0] = r.placeOf(fabric.RootIno.In(r.root.Snapshot()), false)
	for i := 1; i < len(places); i++ {
		dir := &places[l.Names[i].Dir]
		e := entry{dir.attr.Ino, l.Names[i].Name}
		mayLookUp := dir.allows(startlist.Search) && (own || r.named[e])
		isVisible := !dir.inside || dir.allows(startlist.ReadDir) || mayLookUp
		if dir.attr.Type != fabric.TypeDir || !isVisible || e.name == fabric.SnapshotDir {
			continue
		}
		if ino, _, ok := namespace.GetDentry(r.v, e.dir, e.name); ok {
			places[i] = r.placeOf(ino, dir.inside)
		}
		if own {
			r.named[e] = true
		}
	}
	return places
}

func (r *Reader) placeOf(ino fabric.Ino, inside bool) place {
	a, ok := namespace.GetAttr(r.v, ino)
	if !ok || !inside && ino != r.root {
		return place{attr: a}
	}
	may := r.who.May(&a, fabric.PermRead|fabric.PermExec)
	if ino.Snapshot() != 0 && r.who.UID != 0 {
		may = r.leftInSnapshot(a, may)
	}
	return place{a, true, may}
}

// leftInSnapshot returns the part of an access that the live tree has not withdrawn since. What has been moved is left out,
// since its new directory may be a private one.
func (r *Reader) leftInSnapshot(a fabric.Attr, may fabric.Perm) fabric.Perm {
	now := namespace.ReadAccess(r.v, namespace.AccessQuery{Inos: []fabric.Ino{a.Ino}}, 0).Records[0]
	if now.Iver <= a.Iver {
		return may
	}
	hasOtherParent := a.Type == fabric.TypeDir && now.Dir != a.Parent.Live()
	wasMoved := now.Moved > a.Iver || hasOtherParent
	if wasMoved && a.Ino != r.root {
		return 0
	}
	a.SetPermissions(now.Permissions)
	return r.who.May(&a, may)
}
