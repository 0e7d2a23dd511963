package namespace

import (
	"encoding/binary"
	"iter"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// SetQuota limits a directory and its descendants; 0 means no limit.
type SetQuota struct {
	Dir    fabric.Ino
	Path   string // for display
	Bytes  int64
	Inodes int64
}

func (*SetQuota) opcode() Opcode { return opSetQuota }

func (o *SetQuota) put(w *writer) {
	w.uint(uint64(o.Dir))
	w.str(o.Path)
	w.int(o.Bytes)
	w.int(o.Inodes)
}

func (o *SetQuota) get(r *reader) {
	o.Dir, o.Path, o.Bytes, o.Inodes = fabric.Ino(r.uint()), r.str(), r.int(), r.int()
}

// DropQuota removes the quota of a directory.
type DropQuota struct{ Dir fabric.Ino }

func (*DropQuota) opcode() Opcode  { return opDropQuota }
func (o *DropQuota) put(w *writer) { w.uint(uint64(o.Dir)) }
func (o *DropQuota) get(r *reader) { o.Dir = fabric.Ino(r.uint()) }

// Reserve reserves Bytes in a tree for the session's unpublished writes. The result's Credit is what it got, which
// may be less.
type Reserve struct {
	Tree  fabric.Ino
	Bytes int64
	Least int64 // the smallest useful reservation
}

func (*Reserve) opcode() Opcode { return opReserve }

func (o *Reserve) put(w *writer) {
	w.uint(uint64(o.Tree))
	w.int(o.Bytes)
	w.int(o.Least)
}

func (o *Reserve) get(r *reader) { o.Tree, o.Bytes, o.Least = fabric.Ino(r.uint()), r.int(), r.int() }

// MaxQuotas bounds the trees of a namespace.
const MaxQuotas = 4096

// Quota limits a tree: a directory and everything created in it or moved there. An inode belongs to at most one tree,
// the innermost (fabric.Attr.Tree). The root's tree also counts the contents of all others.
type Quota struct {
	Tree   fabric.Ino // the directory
	Path   string     // its path when the quota was set, for display
	Bytes  int64      // 0: no limit
	Inodes int64      // 0: no limit

	Used       int64 // bytes
	UsedInodes int64
	reserved   int64 // bytes reserved for sessions
	// Counting means that existing inodes are still being moved into the tree or, if Gone, out of it.
	Counting, Gone bool
}

func (w *writer) quota(q *Quota) {
	w.str(q.Path)
	w.int(q.Bytes)
	w.int(q.Inodes)
	w.int(q.Used)
	w.int(q.UsedInodes)
	w.int(q.reserved)
	w.bool(q.Counting)
	w.bool(q.Gone)
}

func (r *reader) quota() Quota {
	return Quota{Path: r.str(), Bytes: r.int(), Inodes: r.int(), Used: r.int(), UsedInodes: r.int(), reserved: r.int(),
		Counting: r.bool(), Gone: r.bool()}
}

// reservationKey returns the key of a session's reservation in a tree. One in tree 0 counts only against its spoke's
// Limits.
func reservationKey(id fabric.SessionID, tree fabric.Ino) []byte {
	return sessionInoKey(keyReservedBytes, id, tree)
}

// Quotas lists the quota trees of a namespace, including those that are Gone.
func Quotas(v kv.View) iter.Seq[Quota] {
	return func(yield func(Quota) bool) {
		from := []byte{keyQuota}
		for k, p := range v.Scan(from, after(from)) {
			q, err := decode(p, "quota", (*reader).quota)
			if err != nil {
				damaged(k)
			}
			q.Tree = fabric.Ino(binary.BigEndian.Uint64(k[1:]))
			if !yield(q) {
				return
			}
		}
	}
}

func getQuota(v kv.View, tree fabric.Ino) (Quota, bool) {
	if tree == 0 {
		return Quota{}, false
	}
	q, ok := load(v, inoKey(keyQuota, tree), (*reader).quota)
	q.Tree = tree
	return q, ok
}

func (m *machine) putQuota(q *Quota) {
	save(m.v, inoKey(keyQuota, q.Tree), func(w *writer) { w.quota(q) })
}

// limits returns the quotas that apply to a tree, with their usage: its own and the root's.
func (m *machine) limits(tree fabric.Ino) (out []Quota) {
	if q, ok := getQuota(m.v, tree); ok && !q.Gone && tree != fabric.RootIno {
		out = append(out, q)
	}
	if tree == 0 { // if the root has a quota, every inode is in some tree or about to be
		return out
	}
	if q, ok := getQuota(m.v, fabric.RootIno); ok && !q.Gone {
		q.Used, q.UsedInodes = m.c.bytes, m.c.inodes
		out = append(out, q)
	}
	return out
}

// room reports whether so much more fits into a tree and into the limits of the session's spoke.
func (m *machine) room(tree fabric.Ino, bytes, inodes int64) fabric.Code {
	if m.affordable(bytes) < bytes {
		return fabric.Quota
	}
	for _, q := range m.limits(tree) {
		if !m.fits(&q, bytes, inodes) {
			return fabric.Quota
		}
	}
	return fabric.OK
}

func (m *machine) fits(q *Quota, bytes, inodes int64) bool {
	return (bytes <= 0 || q.Bytes == 0 || bytes <= q.left()) && (inodes <= 0 || q.Inodes == 0 || inodes <= m.inodesLeft(q))
}

// left returns the bytes that are neither used nor reserved.
func (q *Quota) left() int64 { return max(q.Bytes-q.Used-q.reserved, 0) }

// checkGrowth returns OK if this session may grow a file by so much, from its reservation or the free space.
func (m *machine) checkGrowth(tree fabric.Ino, bytes int64) fabric.Code {
	if tree == 0 && !m.sess.Limited || bytes <= 0 {
		return fabric.OK
	}
	return m.room(tree, bytes-min(bytes, m.reservedBytes(tree)), 0)
}

func (m *machine) reservedBytes(tree fabric.Ino) int64 {
	p, ok := m.v.Get(reservationKey(m.sess.ID, tree))
	if !ok {
		return 0
	}
	return int64(binary.BigEndian.Uint64(p))
}

// setReservedBytes changes a session's reservation to now.
func (m *machine) setReservedBytes(id fabric.SessionID, tree fabric.Ino, was, now int64) {
	if was == now {
		return
	}
	if now == 0 {
		m.v.Delete(reservationKey(id, tree))
	} else {
		m.v.Set(reservationKey(id, tree), binary.BigEndian.AppendUint64(nil, uint64(now)))
	}
	trees := []fabric.Ino{tree}
	if tree != fabric.RootIno && tree != 0 {
		trees = append(trees, fabric.RootIno)
	}
	for _, t := range trees {
		if q, ok := getQuota(m.v, t); ok {
			q.reserved += now - was
			m.putQuota(&q)
		}
	}
}

// charge records a change in a tree's usage. What a session adds comes out of its reservation.
func (m *machine) charge(tree fabric.Ino, bytes, inodes int64) {
	m.c.bytes += bytes
	m.c.inodes += inodes
	if tree == 0 && !m.sess.Limited || bytes == 0 && inodes == 0 {
		return
	}
	m.spend(bytes)
	if had := m.reservedBytes(tree); bytes > 0 && had > 0 {
		m.setReservedBytes(m.sess.ID, tree, had, had-min(had, bytes))
	}
	m.count(tree, bytes, inodes)
}

func (m *machine) count(tree fabric.Ino, bytes, inodes int64) {
	if q, ok := getQuota(m.v, tree); ok {
		q.Used += bytes
		q.UsedInodes += inodes
		m.putQuota(&q)
		if q.Gone && q.UsedInodes == 0 {
			m.endQuota(&q)
		}
	}
}

// reserve sets a session's reservation in a tree to Bytes and returns it. Near the limit it grants less: beyond Least,
// at most an eighth of what is left, so that one node cannot take it all.
func (m *machine) reserve(o *Reserve) (res OpResult) {
	had := m.reservedBytes(o.Tree)
	want := max(o.Bytes, 0)
	if want > had {
		if a := m.allowance(&m.sess); a.Bytes > 0 {
			left := m.affordable(a.Bytes)
			want = min(want, had+left, max(o.Least, had+left/8))
		}
		for _, q := range m.limits(o.Tree) {
			if q.Bytes > 0 && want > had {
				want = min(want, had+q.left(), max(o.Least, had+q.left()/8))
			}
		}
	}
	if _, ok := getQuota(m.v, o.Tree); ok || o.Tree == 0 && (want < had || m.allowance(&m.sess).Bytes > 0) {
		m.setReservedBytes(m.sess.ID, o.Tree, had, want)
	}
	return OpResult{Credit: want}
}

// ReservesBytes reports whether a session has reserved bytes of any quota.
func ReservesBytes(v kv.View, id fabric.SessionID) bool {
	return len(sessionInos(v, keyReservedBytes, id)) > 0
}

// endByteReservations ends all reservations of a session.
func (m *machine) endByteReservations(id fabric.SessionID) {
	for _, tree := range sessionInos(m.v, keyReservedBytes, id) {
		p, _ := m.v.Get(reservationKey(id, tree))
		m.setReservedBytes(id, tree, int64(binary.BigEndian.Uint64(p)), 0)
	}
}

// setQuota sets a directory's quota. New inodes in it belong to its tree from now on, and Adopt moves the existing
// ones.
func (m *machine) setQuota(o *SetQuota) OpResult {
	if o.Bytes < 0 || o.Inodes < 0 || len(o.Path) > MaxSnapshotPath {
		return OpResult{Code: fabric.Invalid}
	}
	dir, ok := getNode(m.v, o.Dir)
	if !ok || dir.Type != fabric.TypeDir || dir.Nlink == 0 {
		return OpResult{Code: fabric.NotDir}
	}
	q, old := getQuota(m.v, o.Dir)
	if q.Gone {
		return OpResult{Code: fabric.Unavailable} // until its inodes have left it
	}
	if !old {
		if n := len(collect(Quotas(m.v))); n >= MaxQuotas {
			return OpResult{Code: fabric.TooBig}
		}
		q.Counting = true
		if o.Dir == fabric.RootIno {
			for other := range Quotas(m.v) {
				q.reserved += other.reserved
			}
		}
	}
	q.Path, q.Bytes, q.Inodes = o.Path, o.Bytes, o.Inodes
	m.putQuota(&q)
	m.reclaim(o.Dir)
	if !old {
		m.move(dir, o.Dir)
	}
	return OpResult{}
}

func collect[T any](seq iter.Seq[T]) (out []T) {
	for x := range seq {
		out = append(out, x)
	}
	return out
}

// dropQuota removes a quota. Adopt then moves its inodes to the enclosing tree.
func (m *machine) dropQuota(o *DropQuota) OpResult {
	q, ok := getQuota(m.v, o.Dir)
	if !ok || q.Gone {
		return OpResult{Code: fabric.NotExist}
	}
	q.Gone, q.Counting = true, true
	m.putQuota(&q)
	return OpResult{}
}

// endQuota forgets a tree that is Gone once its last inode has left.
func (m *machine) endQuota(q *Quota) {
	for _, s := range collect(Sessions(m.v)) {
		if p, ok := m.v.Get(reservationKey(s.ID, q.Tree)); ok {
			m.setReservedBytes(s.ID, q.Tree, int64(binary.BigEndian.Uint64(p)), 0)
		}
	}
	m.v.Delete(inoKey(keyQuota, q.Tree))
}

// move moves an inode to another tree.
func (m *machine) move(n *node, tree fabric.Ino) {
	if n.Tree == tree {
		return
	}
	m.count(n.Tree, -n.Used, -1)
	m.count(tree, n.Used, 1)
	n.Tree = tree
	m.put(n)
}

// crosses checks whether an inode may get a name in a directory of another tree. A file with at most one name may move
// there if there is room. A directory may not, because it would take its descendants along.
func (m *machine) crosses(n, dir *node, moves bool) fabric.Code {
	if n.Tree == dir.Tree || n.Tree == n.Ino { // a tree's root takes its tree along
		return fabric.OK
	}
	if n.Type == fabric.TypeDir || !moves {
		return fabric.CrossDevice
	}
	for _, q := range m.limits(dir.Tree) {
		counted := q.Tree == fabric.RootIno && n.Tree != 0 // the root's quota counts it in any tree
		if !counted && !m.fits(&q, n.Used, 1) {
			return fabric.Quota
		}
	}
	return fabric.OK
}

// usageOf returns the usage of an inode's tree, as df shows it.
func usageOf(v kv.View, tree fabric.Ino, u fabric.Usage) fabric.Usage {
	all := u
	for _, t := range []fabric.Ino{tree, fabric.RootIno} {
		q, ok := getQuota(v, t)
		if !ok || q.Gone {
			continue
		}
		if t == fabric.RootIno {
			q.Used, q.UsedInodes = all.Bytes-all.FreeBytes, all.Inodes-all.FreeInodes
		}
		if free := max(q.Bytes-q.Used, 0); q.Bytes > 0 && free < u.FreeBytes {
			u.Bytes, u.FreeBytes = q.Bytes, free
		}
		if free := max(q.Inodes-q.UsedInodes, 0); q.Inodes > 0 && free < u.FreeInodes {
			u.Inodes, u.FreeInodes = q.Inodes, free
		} else if q.Inodes == 0 && t != fabric.RootIno { // so that the used inodes are those of the tree
			u.Inodes = q.UsedInodes + u.FreeInodes
		}
	}
	return u
}
