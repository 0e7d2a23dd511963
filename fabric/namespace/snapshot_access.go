package namespace

import (
	"encoding/binary"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Access that is taken away is taken away in the snapshots too. The live tree cannot say how for an inode that has been
// removed, nor where a file is. So such changes leave a record, which lasts as long as a snapshot has an earlier version of the
// inode, or another record names it as its directory. See "Access" in docs/internals/snapshots.md.

// Access is an inode's latest permissions and place.
type Access struct {
	Ino fabric.Ino
	fabric.Permissions
	// Iver is the inode's version when the record was written. It says nothing new of that version or a later one. It is 0 for a
	// removed inode without a record.
	Iver uint64
	// Dir is a directory's parent, or the directory that a file was last moved to, which gave it the version Moved. Otherwise both are 0.
	Dir     fabric.Ino
	Moved   uint64
	Removed bool // only in answers to AccessQuery.Inos
}

func (w *writer) access(a *Access) {
	w.uint(uint64(a.Ino))
	w.uint(uint64(a.UID))
	w.uint(uint64(a.GID))
	w.uint(uint64(a.Mode))
	w.uint(a.Iver)
	w.uint(uint64(a.Dir))
	w.uint(a.Moved)
	w.bool(a.Removed)
}

func (r *reader) access() Access {
	return Access{
		Ino: fabric.Ino(r.uint()), UID: r.u32(), GID: r.u32(), Mode: r.u16(),
		Iver: r.uint(), Dir: fabric.Ino(r.uint()), Moved: r.uint(), Removed: r.bool(),
	}
}

// accessRecord is an Access as it is stored.
type accessRecord struct {
	Access
	number uint64 // its place in the order of changes
	below  uint64 // how many records name it as their Dir
}

func getAccess(v kv.View, ino fabric.Ino) (accessRecord, bool) {
	return load(v, inoKey(keyAccess, ino), func(r *reader) accessRecord { return accessRecord{r.access(), r.uint(), r.uint()} })
}

func putAccess(v kv.View, a *accessRecord) {
	save(v, inoKey(keyAccess, a.Ino), func(w *writer) {
		w.access(&a.Access)
		w.uint(a.number)
		w.uint(a.below)
	})
}

func accessOrderKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64(newKey(keyAccessOrder), number)
}

// accessTracking exists once the namespace keeps records of access.
type accessTracking struct {
	last uint64 // the number of the latest change
	// unchecked is the first inode that TrackAccess has not compared with its snapshots, or 0 when it is done.
	unchecked fabric.Ino
}

func getAccessTracking(v kv.View) (accessTracking, bool) {
	return load(v, []byte{keyAccessTracking}, func(r *reader) accessTracking { return accessTracking{r.uint(), fabric.Ino(r.uint())} })
}

func putAccessTracking(v kv.View, t accessTracking) {
	save(v, []byte{keyAccessTracking}, func(w *writer) {
		w.uint(t.last)
		w.uint(uint64(t.unchecked))
	})
}

// TrackAccess makes the namespace keep records of access from now on, and adds those for earlier changes, from about Max
// versions that snapshots keep. It is repeated until TracksAccess.
type TrackAccess struct{ Max uint32 }

func (*TrackAccess) opcode() Opcode  { return opTrackAccess }
func (o *TrackAccess) put(w *writer) { w.uint(uint64(o.Max)) }
func (o *TrackAccess) get(r *reader) { o.Max = r.u32() }

// TracksAccess reports whether TrackAccess has finished.
func TracksAccess(v kv.View) bool {
	t, ok := getAccessTracking(v)
	return ok && t.unchecked == 0
}

func (m *machine) trackAccess(o *TrackAccess) OpResult {
	t, started := getAccessTracking(m.v)
	if started && t.unchecked == 0 {
		return OpResult{}
	}
	var versions []fabric.Attr
	from, seen, last := append([]byte{keyKept}, inoKey(keyInode, t.unchecked)...), uint32(0), fabric.Ino(0)
	t.unchecked = 0
	for k, p := range m.v.Scan(from, []byte{keyKept, keyInode + 1}) {
		ino := fabric.Ino(number(k[2:]))
		if seen > o.Max && ino != last {
			t.unchecked = ino
			break
		}
		seen, last = seen+1, ino
		if len(p) > 0 {
			n, err := decode(p[1:], "inode's record", (*reader).node)
			if err != nil {
				damaged(k)
			}
			versions = append(versions, n.Attr)
		}
	}
	putAccessTracking(m.v, t)
	for _, was := range versions {
		if now, ok := GetAttr(m.v, was.Ino); ok && (now.Parent != was.Parent || was.Permissions().Withdraws(now.Type, now.Permissions())) {
			m.recordAccess(&now, 0)
		}
	}
	return OpResult{}
}

// notePermissions follows a change that may have given an inode other permissions than it had.
func (m *machine) notePermissions(n *node, had fabric.Permissions) {
	if had != n.Permissions() && m.tracks(n, had.Withdraws(n.Type, n.Permissions())) {
		m.recordAccess(&n.Attr, 0)
	}
}

// noteMove follows the move of an inode to another directory. However open that is, it may be closed later.
func (m *machine) noteMove(n *node, to fabric.Ino) {
	if m.tracks(n, true) {
		m.recordAccess(&n.Attr, to)
	}
}

// tracks reports whether a change of an inode must be recorded.
func (m *machine) tracks(n *node, mayWithdraw bool) bool {
	index, _ := load(m.v, []byte{keySnapshot}, (*reader).snapshotIndex)
	if len(index.layers) == 0 || n.Type != fabric.TypeFile && n.Type != fabric.TypeDir || !has(m.v, []byte{keyAccessTracking}) {
		return false
	}
	return mayWithdraw && uint64(n.Ino) < index.layers[0].next || has(m.v, inoKey(keyAccess, n.Ino))
}

// recordAccess writes an inode's record, and those of the directories above it. movedTo is 0 unless it has just been moved.
func (m *machine) recordAccess(now *fabric.Attr, movedTo fabric.Ino) {
	a, _ := getAccess(m.v, now.Ino)
	left := a.Dir
	a.refresh(now)
	if movedTo != 0 && now.Type != fabric.TypeDir {
		a.Dir, a.Moved = movedTo, now.Iver
	}
	m.publishAccess(&a)
	if a.Dir != left {
		m.holdAccess(a.Dir)
		m.releaseAccess(left)
	}
}

func (a *Access) refresh(now *fabric.Attr) {
	a.Ino, a.Permissions, a.Iver = now.Ino, now.Permissions(), now.Iver
	if now.Type == fabric.TypeDir && now.Ino != fabric.RootIno {
		a.Dir = now.Parent
	}
}

// publishAccess stores a record as the latest change.
func (m *machine) publishAccess(a *accessRecord) {
	if a.number != 0 {
		m.v.Delete(accessOrderKey(a.number))
	}
	t, _ := getAccessTracking(m.v)
	t.last++
	a.number = t.last
	putAccessTracking(m.v, t)
	putAccess(m.v, a)
	m.v.Set(accessOrderKey(a.number), binary.BigEndian.AppendUint64(nil, uint64(a.Ino)))
}

// holdAccess counts one more record below a directory, which may be 0.
func (m *machine) holdAccess(dir fabric.Ino) {
	for dir != 0 {
		a, exists := getAccess(m.v, dir)
		a.below++
		if exists {
			putAccess(m.v, &a)
			return
		}
		now, ok := GetAttr(m.v, dir)
		if !ok {
			return
		}
		a.refresh(&now)
		m.publishAccess(&a)
		dir = a.Dir
	}
}

// releaseAccess undoes holdAccess.
func (m *machine) releaseAccess(dir fabric.Ino) {
	if a, ok := getAccess(m.v, dir); ok {
		a.below--
		putAccess(m.v, &a)
		m.dropUnusedAccess(dir)
	}
}

// dropUnusedAccess deletes an inode's record, if it has one that nothing needs.
func (m *machine) dropUnusedAccess(ino fabric.Ino) {
	a, ok := getAccess(m.v, ino)
	if !ok || a.below > 0 {
		return
	}
	key := inoKey(keyInode, ino)
	for range m.v.Scan(keptKey(key, 0), keptKey(key, ^uint32(0))) {
		return
	}
	m.v.Delete(inoKey(keyAccess, ino))
	m.v.Delete(accessOrderKey(a.number))
	m.releaseAccess(a.Dir)
}

// AccessQuery asks for the access to some inodes of the live tree or, without any, for the records that have changed.
type AccessQuery struct {
	Inos  []fabric.Ino
	After uint64 // AccessPage.Last of the page before, or 0
}

// AccessPage answers an AccessQuery.
type AccessPage struct {
	Records []Access // one for each of Inos, or the changed ones
	Last    uint64   // the number of the last change that it covers
	More    bool     // later changes follow
}

// ReadAccess answers a query with at most limit changes.
func ReadAccess(v kv.View, q AccessQuery, limit int) (page AccessPage) {
	for _, ino := range q.Inos {
		a, _ := getAccess(v, ino.Live())
		now, exists := GetAttr(v, ino.Live())
		if exists {
			a.refresh(&now)
		}
		a.Ino, a.Removed = ino.Live(), !exists
		page.Records = append(page.Records, a.Access)
	}
	if len(q.Inos) > 0 {
		return page
	}
	page.Last = q.After
	for k, p := range v.Scan(append(accessOrderKey(q.After), 0), []byte{keyAccessOrder + 1}) {
		if page.More = len(page.Records) == limit; page.More {
			break
		}
		a, _ := getAccess(v, fabric.Ino(number(p)))
		page.Records, page.Last = append(page.Records, a.Access), number(k[1:])
	}
	return page
}

// AppendAccessPage encodes a page.
func AppendAccessPage(dst []byte, page *AccessPage) []byte {
	return encode(dst, func(w *writer) {
		w.uint(uint64(len(page.Records)))
		for i := range page.Records {
			w.access(&page.Records[i])
		}
		w.uint(page.Last)
		w.bool(page.More)
	})
}

// DecodeAccessPage decodes a page. It returns Invalid if p is malformed.
func DecodeAccessPage(p []byte) (AccessPage, error) {
	return decode(p, "page of access records", func(r *reader) (page AccessPage) {
		for range r.count(8) {
			page.Records = append(page.Records, r.access())
		}
		page.Last, page.More = r.uint(), r.bool()
		return page
	})
}
