package namespace

import (
	"encoding/binary"
	"iter"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// MaxQuotas bounds the trees of a namespace.
const MaxQuotas = 4096

// Quota is the limit of a tree: a directory and what was made in it, below it or moved there. Each
// inode belongs to one tree at most, the innermost (fabric.Attr.Tree). The root's tree also counts
// what is in the others.
type Quota struct {
	Tree   fabric.Ino // the directory
	Path   string     // where it was, for people
	Bytes  int64      // 0: no limit
	Inodes int64      // 0: no limit

	Used       int64 // bytes
	UsedInodes int64
	credit     int64 // bytes promised to sessions
	// Counting: what was there before is still being taken into the tree, or out of it if Gone.
	Counting, Gone bool
}

func (w *writer) quota(q *Quota) {
	w.str(q.Path)
	w.int(q.Bytes)
	w.int(q.Inodes)
	w.int(q.Used)
	w.int(q.UsedInodes)
	w.int(q.credit)
	w.bool(q.Counting)
	w.bool(q.Gone)
}

func (r *reader) quota() Quota {
	return Quota{Path: r.str(), Bytes: r.int(), Inodes: r.int(), Used: r.int(), UsedInodes: r.int(), credit: r.int(),
		Counting: r.bool(), Gone: r.bool()}
}

// creditKey is where a session's credit in a tree is. In tree 0 it is against its spoke's Limits alone.
func creditKey(id fabric.SessionID, tree fabric.Ino) []byte {
	return sessionInoKey(keyCredit, id, tree)
}

// Quotas lists the trees of a namespace, those that are Gone too.
func Quotas(v kv.View) iter.Seq[Quota] {
	return func(yield func(Quota) bool) {
		from := []byte{keyQuota}
		for k, p := range v.Scan(from, after(from)) {
			q, err := take(p, "quota", (*reader).quota)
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

// limits gives the quotas that bind a tree, with what is used of them: its own and the root's.
func (m *machine) limits(tree fabric.Ino) (out []Quota) {
	if q, ok := getQuota(m.v, tree); ok && !q.Gone && tree != fabric.RootIno {
		out = append(out, q)
	}
	if tree == 0 { // the root has a quota only if all is in some tree, or about to be
		return out
	}
	if q, ok := getQuota(m.v, fabric.RootIno); ok && !q.Gone {
		q.Used, q.UsedInodes = m.c.bytes, m.c.inodes
		out = append(out, q)
	}
	return out
}

// room says whether so much more fits into a tree, and into the limits of the session's spoke.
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

// left is what nobody uses or was promised.
func (q *Quota) left() int64 { return max(q.Bytes-q.Used-q.credit, 0) }

// grows says whether this session may make a file larger by so much: by its credit, or by what is
// left.
func (m *machine) grows(tree fabric.Ino, bytes int64) fabric.Code {
	if tree == 0 && !m.sess.Limited || bytes <= 0 {
		return fabric.OK
	}
	return m.room(tree, bytes-min(bytes, m.credit(tree)), 0)
}

func (m *machine) credit(tree fabric.Ino) int64 {
	p, ok := m.v.Get(creditKey(m.sess.ID, tree))
	if !ok {
		return 0
	}
	return int64(binary.BigEndian.Uint64(p))
}

// setCredit makes a session's credit that of now.
func (m *machine) setCredit(id fabric.SessionID, tree fabric.Ino, was, now int64) {
	if was == now {
		return
	}
	if now == 0 {
		m.v.Delete(creditKey(id, tree))
	} else {
		m.v.Set(creditKey(id, tree), binary.BigEndian.AppendUint64(nil, uint64(now)))
	}
	trees := []fabric.Ino{tree}
	if tree != fabric.RootIno && tree != 0 {
		trees = append(trees, fabric.RootIno)
	}
	for _, t := range trees {
		if q, ok := getQuota(m.v, t); ok {
			q.credit += now - was
			m.putQuota(&q)
		}
	}
}

// charge counts a change of what a tree holds. What a session adds comes out of its credit.
func (m *machine) charge(tree fabric.Ino, bytes, inodes int64) {
	m.c.bytes += bytes
	m.c.inodes += inodes
	if tree == 0 && !m.sess.Limited || bytes == 0 && inodes == 0 {
		return
	}
	m.spend(bytes)
	if had := m.credit(tree); bytes > 0 && had > 0 {
		m.setCredit(m.sess.ID, tree, had, had-min(had, bytes))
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

// reserve makes a session's credit in a tree Bytes, or less near a limit: what is over Least is at most
// an eighth of what is left, so that one node cannot keep all of it from the others. It says what the
// credit is now.
func (m *machine) reserve(o *Reserve) (res OpResult) {
	had := m.credit(o.Tree)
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
		m.setCredit(m.sess.ID, o.Tree, had, want)
	}
	return OpResult{Credit: want}
}

// forgive ends the credit of a session.
func (m *machine) forgive(id fabric.SessionID) {
	for _, tree := range sessionInos(m.v, keyCredit, id) {
		p, _ := m.v.Get(creditKey(id, tree))
		m.setCredit(id, tree, int64(binary.BigEndian.Uint64(p)), 0)
	}
}

// setQuota limits a directory. From here on what is made in it belongs to its tree; what was there is
// taken in by Adopt.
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
				q.credit += other.credit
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

// dropQuota ends a limit; Adopt gives the inodes to the tree around it.
func (m *machine) dropQuota(o *DropQuota) OpResult {
	q, ok := getQuota(m.v, o.Dir)
	if !ok || q.Gone {
		return OpResult{Code: fabric.NotExist}
	}
	q.Gone, q.Counting = true, true
	m.putQuota(&q)
	return OpResult{}
}

// endQuota forgets a tree that is Gone, with its last inode.
func (m *machine) endQuota(q *Quota) {
	for _, s := range collect(Sessions(m.v)) {
		if p, ok := m.v.Get(creditKey(s.ID, q.Tree)); ok {
			m.setCredit(s.ID, q.Tree, int64(binary.BigEndian.Uint64(p)), 0)
		}
	}
	m.v.Delete(inoKey(keyQuota, q.Tree))
}

// move makes an inode one of another tree.
func (m *machine) move(n *node, tree fabric.Ino) {
	if n.Tree == tree {
		return
	}
	m.count(n.Tree, -n.Used, -1)
	m.count(tree, n.Used, 1)
	n.Tree = tree
	m.put(n)
}

// adopt makes inodes members of a tree, but for the roots of others. Done says that the tree Of has
// been gone through. Stale: the tree has ended meanwhile, and the Adoption starts over.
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

// crosses says whether an inode may get a name in a directory of another tree: a file without a name
// or with one may move there if there is room, a directory would take all below it along.
func (m *machine) crosses(n, dir *node, moves bool) fabric.Code {
	if n.Tree == dir.Tree || n.Tree == n.Ino { // a tree's root takes its tree along
		return fabric.OK
	}
	if n.Type == fabric.TypeDir || !moves {
		return fabric.CrossDevice
	}
	for _, q := range m.limits(dir.Tree) {
		counted := q.Tree == fabric.RootIno && n.Tree != 0 // wherever it is
		if !counted && !m.fits(&q, n.Used, 1) {
			return fabric.Quota
		}
	}
	return fabric.OK
}

// usageOf is the room in the tree of an inode, as df shows it.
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
		}
	}
	return u
}

// Adoption goes through a directory whose quota has begun or ended, and moves what is below it to the
// tree that it belongs to now. Each op must be applied before the next is made.
type Adoption struct {
	of, tree fabric.Ino
	dirs     []fabric.Ino // still to be listed, the last one next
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

// Next gives the next op, with at most n inodes; it is the last one if it is Done.
func (a *Adoption) Next(v kv.View, n int) *Adopt {
	op := &Adopt{Of: a.of, Tree: a.tree}
	if len(a.dirs) == 0 {
		op.Done = true
		return op
	}
	dir, top := a.dirs[len(a.dirs)-1], len(a.dirs)-1
	if !a.begun { // a directory is listed after its own move, which brings in the steps made in it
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
	} else { // go on with this one
		a.dirs = append(append(a.dirs[:top], a.dirs[top+1:]...), dir)
	}
	return op
}
