package namespace

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// WithPast returns a view in which this package's readers can also read the inodes of snapshots. It is read-only and
// not safe for concurrent use.
func WithPast(v kv.View) kv.View { return &snapshotRouter{View: v} }

// snapshotRouter routes each read to the snapshot named in its inode number.
type snapshotRouter struct {
	kv.View
	last snapshotView // the last one used, which is usually the next one too
}

// at returns the snapshot that a key names (nil for the live tree), and the key without it.
func (w *snapshotRouter) at(key []byte) (*snapshotView, []byte) {
	if len(key) < 9 || !ofTree(key[0]) || key[1]|key[2] == 0 {
		return nil, key
	}
	number := binary.BigEndian.Uint16(key[1:])
	if w.last.s.Number != number {
		s, ok := load(w.View, snapshotKey(number), (*reader).snapshot)
		if !ok || s.gone {
			s = Snapshot{} // with next == 0 it contains nothing
		}
		s.Number = number
		w.last = snapshotView{w.View, s}
	}
	return &w.last, liveKey(key)
}

// liveKey removes the snapshot number from a key.
func liveKey(key []byte) []byte {
	key = slices.Clone(key)
	key[1], key[2] = 0, 0
	return key
}

// Get implements kv.View.
func (w *snapshotRouter) Get(key []byte) ([]byte, bool) {
	if p, plain := w.at(key); p != nil {
		return p.Get(plain)
	}
	return w.View.Get(key)
}

// Scan implements kv.View. A range must be within one inode, or outside all snapshots.
func (w *snapshotRouter) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	p, plain := w.at(from)
	if p == nil {
		return w.View.Scan(from, to)
	}
	end, at := liveKey(to), *p // copied, because the next Get may switch snapshots
	return func(yield func([]byte, []byte) bool) {
		for k, v := range at.Scan(plain, end) {
			k = slices.Clone(k)
			binary.BigEndian.PutUint16(k[1:], at.s.Number)
			if !yield(k, v) {
				return
			}
		}
	}
}

// snapshotView shows the tree records as they were in one snapshot, and all other records as they are now.
type snapshotView struct {
	kv.View
	s Snapshot
}

// Get implements kv.View.
func (p *snapshotView) Get(key []byte) ([]byte, bool) {
	if !ofTree(key[0]) {
		return p.View.Get(key)
	}
	if binary.BigEndian.Uint64(key[1:]) >= p.s.next {
		return nil, false
	}
	for _, v := range p.View.Scan(keptKey(key, p.s.seq), keptKey(key, ^uint32(0))) {
		if len(v) == 0 {
			return nil, false
		}
		return slices.Clone(v[1:]), true
	}
	return p.View.Get(key)
}

// Scan implements kv.View. It merges the snapshot's copies over the live records.
func (p *snapshotView) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	if !ofTree(from[0]) {
		return p.View.Scan(from, to)
	}
	return func(yield func([]byte, []byte) bool) {
		next, stop := iter.Pull2(p.View.Scan(from, to))
		defer stop()
		key, value, more := next()
		// live yields the live records before a key, or all remaining ones.
		live := func(before []byte) bool {
			for ; more && (before == nil || string(key) < string(before)); key, value, more = next() {
				if p.has(key) && !yield(key, value) {
					return false
				}
			}
			return true
		}
		for k, v := range p.kept(from, to) {
			if !live(k) {
				return
			}
			if more && string(key) == string(k) {
				key, value, more = next()
			}
			if len(v) > 0 && p.has(k) && !yield(k, v[1:]) {
				return
			}
		}
		live(nil)
	}
}

// has reports whether an inode's number is old enough to be in the snapshot.
func (p *snapshotView) has(key []byte) bool { return binary.BigEndian.Uint64(key[1:]) < p.s.next }

// kept yields, for each record in a range that has one, the copy that applies to this snapshot.
func (p *snapshotView) kept(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		var done []byte
		for k, v := range p.View.Scan(append([]byte{keyKept}, from...), append([]byte{keyKept}, to...)) {
			key, seq := splitKept(k)
			if string(key) < string(from) { // a page begins at the last name and a NUL, as do the keys of that name's copies
				continue
			}
			if seq < p.s.seq || done != nil && string(done) == string(key) {
				continue
			}
			done = append(done[:0], key...)
			if !yield(done, v) {
				return
			}
		}
	}
}

// inSnapshotOf puts an inode number into the same snapshot as the inode that refers to it.
func inSnapshotOf(ino, by fabric.Ino) fabric.Ino {
	if s := by.Snapshot(); s != 0 && ino != 0 {
		return ino.In(s)
	}
	return ino
}

// snapshotDirInode builds the inode of a directory's SnapshotDir, whose entries are the snapshots that contain the
// directory.
func snapshotDirInode(v kv.View, ino fabric.Ino) (*node, bool) {
	dir, ok := getNode(v, ino.Live())
	if !ok || dir.Type != fabric.TypeDir || dir.Nlink == 0 {
		return nil, false
	}
	sh, _ := load(v, []byte{keySnapshot}, (*reader).snapshotIndex)
	n := &node{}
	n.Attr = fabric.Attr{Ino: ino, Type: fabric.TypeDir, Mode: dir.Mode &^ 0o7222, UID: dir.UID, GID: dir.GID, Nlink: 2,
		Btime: dir.Btime, Parent: dir.Ino, Iver: dir.Iver + sh.changes}
	n.Ctime = max(dir.Ctime, sh.changed) // its permissions are the directory's
	n.Atime, n.Mtime = n.Ctime, max(dir.Btime, sh.changed)
	return n, true
}

// snapshotEntries returns the entries of a directory's SnapshotDir, ordered by cookie.
func snapshotEntries(v kv.View, dir fabric.Ino) (out []Dirent) {
	for s := range Snapshots(v) {
		if inside(v, &s, dir.In(s.Number)) {
			e := Dirent{Name: s.Name, Cookie: fabric.FirstCookie + fabric.Cookie(s.seq)}
			e.Inode.Ino = dir.In(s.Number)
			out = append(out, e)
		}
	}
	slices.SortFunc(out, func(a, b Dirent) int { return int(int64(a.Cookie) - int64(b.Cookie)) })
	return out
}

// inside reports whether a directory was at or below a snapshot's root.
func inside(v kv.View, s *Snapshot, dir fabric.Ino) bool {
	for range fabric.MaxDepth {
		n, ok := getNode(v, dir)
		if !ok || n.Type != fabric.TypeDir || n.Nlink == 0 {
			return false
		}
		if dir.Live() == s.Root || s.Root == fabric.RootIno {
			return true
		}
		if dir.Live() == fabric.RootIno {
			return false
		}
		dir = n.Parent
	}
	return false
}

// lookupSnapshot looks a name up in a SnapshotDir.
func lookupSnapshot(v kv.View, dir fabric.Ino, name string) (fabric.Ino, fabric.Cookie, bool) {
	for s := range Snapshots(v) {
		if s.Name == name && inside(v, &s, dir.In(s.Number)) {
			return dir.In(s.Number), fabric.FirstCookie + fabric.Cookie(s.seq), true
		}
	}
	return 0, 0, false
}

// listSnapshotDir pages through a SnapshotDir.
func listSnapshotDir(v kv.View, dir fabric.Ino, from fabric.Pos, n int) (page []Dirent, eof bool) {
	all := snapshotEntries(v, dir)
	if from.ByName {
		slices.SortFunc(all, func(a, b Dirent) int { return strings.Compare(a.Name, b.Name) })
	}
	all = slices.DeleteFunc(all, func(e Dirent) bool {
		return from.ByName && e.Name < from.At || !from.ByName && e.Cookie <= from.After
	})
	if len(all) > n {
		return all[:n], false
	}
	return all, true
}
