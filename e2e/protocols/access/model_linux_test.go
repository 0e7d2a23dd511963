package access

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// user is a caller with one group.
type user struct {
	name     string
	uid, gid uint32
}

const (
	read   = 4
	write  = 2
	search = 1
)

// id identifies a file or directory through renames.
type id int

const root id = 1

// node is a file or directory. A removed one stays as it last was.
type node struct {
	parent   id
	name     string
	uid, gid uint32
	mode     uint16
	content  string // empty for a directory
	removed  bool
	// private says that it is the root of a bucket that admits only its owner.
	private bool
}

func (n node) isDir() bool { return n.content == "" }

func (n node) allows(u user, want uint16) bool {
	switch {
	case n.uid == u.uid:
		return n.mode>>6&want != 0
	case n.gid == u.gid:
		return n.mode>>3&want != 0
	}
	return n.mode&want != 0
}

// tree is the files at one time.
type tree map[id]node

// above returns the directories from a node's parent up to the root.
func (t tree) above(n id) (dirs []id) {
	for n != root {
		n = t[n].parent
		dirs = append(dirs, n)
	}
	return dirs
}

// between returns the directories from a node's parent up to top. ok is false if it is not below top.
func (t tree) between(top, n id) (dirs []id, ok bool) {
	dirs = t.above(n)
	at := slices.Index(dirs, top)
	return dirs[:at+1], at >= 0 || n == top
}

func (t tree) path(top, n id) string {
	if n == top {
		return ""
	}
	return path.Join(t.path(top, t[n].parent), t[n].name)
}

// where returns the nodes that exist and match, in order.
func (t tree) where(matches func(id, node) bool) []id {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t)), func(n id) bool { return t[n].removed || !matches(n, t[n]) })
}

func (t tree) filesBelow(top id) []id {
	return t.where(func(n id, x node) bool { return !x.isDir() && slices.Contains(t.above(n), top) })
}

func (t tree) searchable(u user, dirs []id) bool {
	return !slices.ContainsFunc(dirs, func(d id) bool { return !t[d].allows(u, search) })
}

// reaches reports whether a user has a right to a node by its path from top.
func (t tree) reaches(u user, top, n id, want uint16) bool {
	dirs, below := t.between(top, n)
	return below && t.searchable(u, dirs) && t[n].allows(u, want)
}

type snapshot struct {
	name string
	tree
}

type portal struct {
	name     string
	root     id
	snapshot *snapshot // nil for the live tree
	readOnly bool
}

// key is an S3 key of a user.
type key struct {
	user
	access string
	bucket string // the only one, if not empty
	prefix string
}

type model struct {
	live      tree
	snapshots []*snapshot
	portals   []*portal
	keys      []*key
}

// route is one path of a portal to a file.
type route struct {
	*portal
	file id
	// through is the directory whose .snapshot leads to past, or 0.
	through id
	past    *snapshot // nil for the live file
}

func (m *model) pathOf(r route) string {
	switch {
	case r.past == nil:
		return m.live.path(r.root, r.file)
	case r.through == 0:
		return r.past.path(r.root, r.file)
	}
	return path.Join(m.live.path(r.root, r.through), ".snapshot", r.past.name, r.past.path(r.through, r.file))
}

// routes returns every route to every file.
func (m *model) routes() (all []route) {
	for _, p := range m.portals {
		if p.snapshot != nil {
			for _, f := range p.snapshot.filesBelow(p.root) {
				all = append(all, route{portal: p, file: f, past: p.snapshot})
			}
			continue
		}
		for _, f := range m.live.filesBelow(p.root) {
			all = append(all, route{portal: p, file: f})
		}
		for _, dir := range m.live.where(func(n id, x node) bool { _, below := m.live.between(p.root, n); return below && x.isDir() }) {
			for _, s := range m.snapshots {
				for _, f := range s.filesBelow(dir) {
					all = append(all, route{p, f, dir, s})
				}
			}
		}
	}
	return all
}

// verdict is what must come of an attempt.
type verdict int

const (
	refused verdict = iota
	either          // the rules allow it, but spokefs may be more careful
	allowed
)

func verdictOf(permitted, certain bool) verdict {
	switch {
	case !permitted:
		return refused
	case !certain:
		return either
	}
	return allowed
}

// verdict says whether a way may read or write a route.
func (m *model) verdict(w *way, r route, want uint16) verdict {
	switch {
	case want == write && (r.past != nil || r.readOnly), w.asRoot && !w.isAdmin:
		return refused
	case w.asRoot:
		return allowed
	case w.byHandle:
		return m.byHandle(w.user, r)
	}
	v := verdictOf(m.live.reaches(w.user, r.root, r.file, want), true)
	if r.through != 0 {
		v = m.throughSnapshotDir(w.user, r)
	} else if r.past != nil {
		v = m.inSnapshotPortal(w.user, r)
	}
	if w.key != nil {
		v = min(v, m.overS3(w.key, r))
	}
	return v
}

// hadAndHas is the rule for snapshots: a user needs a right by the path of then, and by that of now. A portal lets its clients past
// the directories that are above it.
func (m *model) hadAndHas(u user, top id, s *snapshot, n id, want uint16) bool {
	if !s.reaches(u, top, n, want) || !m.live.reaches(u, top, n, want) {
		return false
	}
	return s.searchable(u, slices.DeleteFunc(s.above(top), func(d id) bool { return slices.Contains(m.live.above(top), d) }))
}

func (m *model) throughSnapshotDir(u user, r route) verdict {
	dirs, _ := r.past.between(r.through, r.file)
	isClosed := func(d id) bool { return !m.hadAndHas(u, r.root, r.past, d, search) }
	return verdictOf(m.hadAndHas(u, r.root, r.past, r.file, read), !slices.ContainsFunc(dirs, isClosed))
}

// inSnapshotPortal differs in that a file may have left the portal's directory, and that one mode must stand for then and now.
func (m *model) inSnapshotPortal(u user, r route) verdict {
	now, inside := m.live.between(r.root, r.file)
	if !inside {
		now = slices.DeleteFunc(m.live.above(r.file), func(d id) bool { return slices.Contains(r.past.above(r.root), d) })
	}
	then, _ := r.past.between(r.root, r.file)
	differs := func(n id) bool {
		was, is := r.past.tree[n], m.live[n]
		return was.uid != is.uid || was.gid != is.gid || was.parent != is.parent && n != r.root
	}
	permitted := r.past.reaches(u, r.root, r.file, read) && m.live[r.file].allows(u, read) && m.live.searchable(u, now)
	return verdictOf(permitted, !differs(r.file) && !slices.ContainsFunc(then, differs))
}

// byHandle is for a client that has a file's handle from somebody else's lookup. As on any NFS server, the file's own mode counts.
func (m *model) byHandle(u user, r route) verdict {
	if r.past == nil {
		return verdictOf(m.live[r.file].allows(u, read), true)
	}
	return verdictOf(r.past.tree[r.file].allows(u, read) && m.live[r.file].allows(u, read), false)
}

// overS3 applies a key's limits, and those of the private buckets on the way.
func (m *model) overS3(k *key, r route) verdict {
	files := m.live
	if r.past != nil {
		files = r.past.tree
	}
	switch {
	case k.bucket != "" && k.bucket != r.name, k.prefix != "" && r.through != 0 && r.through != r.root:
		return refused
	case k.prefix != "" && (!slices.Contains(files.above(r.file), r.root) || !strings.HasPrefix(files.path(r.root, r.file), k.prefix)):
		return refused
	}
	dirs, _ := files.between(r.root, r.file)
	if r.through != 0 {
		dirs, _ = files.between(r.through, r.file)
		above, _ := m.live.between(r.root, r.through)
		dirs = append(dirs, above...)
	}
	v := allowed
	for _, d := range dirs {
		then, now := files[d], m.live[d]
		isKnown := !now.removed && (r.snapshot == nil || d == r.root)
		switch {
		case now.private && isKnown && now.uid != k.uid && (r.snapshot == nil || then.uid != k.uid):
			return refused
		case now.private || then.private:
			v = either
		}
	}
	return v
}
