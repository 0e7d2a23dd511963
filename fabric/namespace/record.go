package namespace

import (
	"encoding/binary"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// Kinds of records: the first byte of a key (docs/internals/formats/records.md). Numbers in keys are big
// endian, so that keys sort as numbers do.
const (
	keyTouched       byte = 'C' // sum of a manifest node -> rest of its ref; referenced again during marking
	keyDoomed        byte = 'D' // sum of a manifest node that is listed as garbage
	keyExport        byte = 'E' // export -> Export
	keyClient        byte = 'F' // client -> Client
	keyClaim         byte = 'H' // session, number -> client
	keyCollect       byte = 'G' // -> Collection
	keyImport        byte = 'I' // import -> Import
	keyListed        byte = 'J' // import, key -> object, ino
	keyObject        byte = 'M' // object -> Object
	keyDigests       byte = 'W' // object, number -> digests of its chunks
	keyExcluded      byte = 'P' // import -> patterns
	keyRetired       byte = 'R' // import, object
	keyBlob          byte = 'K' // first half of a sum -> where it is
	keyRepairs       byte = 'L' // -> how many fsck has made
	keyInfo          byte = 'a' // -> Info
	keyCookie        byte = 'c' // dir, cookie -> name
	keyDentry        byte = 'd' // dir, name -> ino, cookie
	keyInterest      byte = 'e' // session, bucket
	keyHeld          byte = 'g' // session, ino
	keyHold          byte = 'h' // ino, session
	keyInode         byte = 'i' // ino -> inode without inline content and xattrs
	keyPack          byte = 'k' // pack key -> number
	keyInline        byte = 'l' // ino -> inline content
	keyCounters      byte = 'm' // -> counters
	keyCorrection    byte = '@' // -> index and time of the last CorrectClock
	keyNumber        byte = 'n' // pack number -> pack
	keyLocks         byte = 'o' // ino -> its locks
	keyLocked        byte = 'O' // session, ino
	keyPin           byte = 'p' // session, sum -> len
	keySlot          byte = 'q' // session, slot -> last seq applied
	keyResult        byte = 'r' // session, slot, seq -> result
	keySession       byte = 's' // session -> session
	keyOnce          byte = 't' // time, request, opcode -> result
	keyTally         byte = 'N' // -> number of results in the newest period
	keyOwned         byte = 'v' // session, ino
	keyW             byte = 'w' // ino -> session
	keyXattrs        byte = 'x' // ino -> xattrs
	keyDirty         byte = 'y' // ino -> dirty marker
	keyReplayCursor  byte = 'z' // node -> progress of its deferred ops
	keyNodeOrder     byte = 'b' // node -> nodeOrder
	keyUndoEntry     byte = 'u' // node, writer, number -> undoEntry
	keyLoggedInode   byte = 'j' // ino -> loggedInode
	keyLostW         byte = 'f' // ino -> lostW
	keyReservations  byte = 'A' // -> inode reservations
	keyReservedBytes byte = 'B' // session, tree -> bytes
	keyQuota         byte = 'Q' // tree -> quota
	keySavedQuotas   byte = '$' // snapshot -> limits of directories
	keySnapshot      byte = 'S' // -> snapshot index; number -> snapshot
	keyCatalogue     byte = 'T' // directory in a snapshot -> root and size of its catalogue
	keyKept          byte = 'U' // record's key, snapshot -> its value then
	keyKeptBy        byte = 'V' // snapshot, record's key
	keyEnded         byte = 'X' // -> first and next number; number -> when which epoch ended
	keySavedResults  byte = 'Y' // session, epoch -> codes of its last commands
	keyLimits        byte = 'Z' // spoke -> Allowance

	keyAccess         byte = '%' // ino -> accessRecord
	keyAccessOrder    byte = '&' // number of a change -> ino
	keyAccessTracking byte = '#' // -> accessTracking
)

// newKey begins a key, with room for most to be completed in place.
func newKey(kind byte) []byte { return append(make([]byte, 0, 32), kind) }

func inoKey(kind byte, ino fabric.Ino) []byte {
	return binary.BigEndian.AppendUint64(newKey(kind), uint64(ino))
}

func dentryKey(dir fabric.Ino, name string) []byte { return append(inoKey(keyDentry, dir), name...) }

func cookieKey(dir fabric.Ino, c fabric.Cookie) []byte {
	return binary.BigEndian.AppendUint64(inoKey(keyCookie, dir), uint64(c))
}

func sessionKey(kind byte, id fabric.SessionID) []byte { return append(newKey(kind), id[:]...) }

func sessionInoKey(kind byte, id fabric.SessionID, ino fabric.Ino) []byte {
	return binary.BigEndian.AppendUint64(sessionKey(kind, id), uint64(ino))
}

func interestKey(id fabric.SessionID, bucket uint16) []byte {
	return binary.BigEndian.AppendUint16(sessionKey(keyInterest, id), bucket)
}

func holdKey(ino fabric.Ino, id fabric.SessionID) []byte {
	return append(inoKey(keyHold, ino), id[:]...)
}

func slotKey(id fabric.SessionID, slot uint16) []byte {
	return binary.BigEndian.AppendUint16(sessionKey(keySlot, id), slot)
}

func resultKey(id fabric.SessionID, slot uint16, seq uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(sessionKey(keyResult, id), slot), seq)
}

func pinKey(id fabric.SessionID, r storage.Ref) []byte {
	return append(sessionKey(keyPin, id), r.Sum[:]...)
}

func packKey(key string) []byte { return append([]byte{keyPack}, key...) }

func numberKey(n uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyNumber}, n) }

// after returns the first key after all those that start with prefix.
func after(prefix []byte) []byte {
	end := append([]byte(nil), prefix...)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// damaged panics for a record that does not decode. The store has checksums, so this is a bug or worse, and continuing
// would make the replicas diverge.
func damaged(key []byte) { panic(fmt.Sprintf("namespace: record %q does not decode", key)) }

func load[T any](v kv.View, key []byte, get func(r *reader) T) (t T, ok bool) {
	p, ok := v.Get(key)
	if !ok {
		return t, false
	}
	r := reader{p: p}
	if r.u8() != formatVersion {
		r.fail()
	}
	t = get(&r)
	if r.bad || len(r.p) != 0 {
		damaged(key)
	}
	return t, true
}

func save(v kv.View, key []byte, put func(w *writer)) { v.Set(key, encode(nil, put)) }

// node is an inode's record: what is not in keyInline and keyXattrs.
type node struct {
	Inode
	next fabric.Cookie // for a directory, the cookie of its next entry
}

func (w *writer) node(n *node) {
	w.attr(&n.Attr)
	w.ref(n.Content.Root)
	w.bool(n.Content.Inline != nil)
	w.str(n.Target)
	w.uint(n.Verifier)
	w.bool(len(n.Xattrs) > 0)
	w.uint(uint64(n.next))
	w.bool(false) // reserved: an inode overlay follows
}

func (r *reader) node() *node {
	n := &node{}
	n.Attr = r.attr()
	n.Content = Content{Size: n.Size, Used: n.Used, Root: r.ref()}
	if r.bool() {
		n.Content.Inline = []byte{} // present; inline() reads it
	}
	n.Target, n.Verifier = r.str(), r.uint()
	if r.bool() {
		n.Xattrs = []Xattr{{}} // present; xattrs() reads them
	}
	n.next = fabric.Cookie(r.uint())
	if r.bool() {
		r.fail()
	}
	return n
}

func getNode(v kv.View, ino fabric.Ino) (*node, bool) {
	if ino.Snapshot() == fabric.SnapshotNames {
		return snapshotDirInode(v, ino)
	}
	n, ok := load(v, inoKey(keyInode, ino), (*reader).node)
	if ok {
		n.Ino, n.Parent = inSnapshotOf(n.Ino, ino), inSnapshotOf(n.Parent, ino)
	}
	return n, ok
}

// inline reads the inline content that getNode left out.
func (n *node) inline(v kv.View) {
	if n.Content.Inline == nil {
		return
	}
	p, ok := v.Get(inoKey(keyInline, n.Ino))
	if !ok || int64(len(p)) != n.Size {
		damaged(inoKey(keyInline, n.Ino))
	}
	n.Content.Inline = append([]byte{}, p...)
}

// xattrs reads the extended attributes that getNode left out.
func (n *node) xattrs(v kv.View) {
	if len(n.Xattrs) == 0 {
		return
	}
	x, ok := load(v, inoKey(keyXattrs, n.Ino), (*reader).xattrs)
	if !ok {
		damaged(inoKey(keyXattrs, n.Ino))
	}
	n.Xattrs = x
}

// counters holds the state machine's counters and clock.
type counters struct {
	nextIno  uint64
	epoch    uint64
	nextPack uint64
	wall     fabric.Time
	inodes   int64
	bytes    int64
}

func (w *writer) counters(c *counters) {
	w.uint(c.nextIno)
	w.uint(c.epoch)
	w.uint(c.nextPack)
	w.int(int64(c.wall))
	w.int(c.inodes)
	w.int(c.bytes)
}

func (r *reader) counters() counters {
	return counters{r.uint(), r.uint(), r.uint(), fabric.Time(r.int()), r.int(), r.int()}
}

// Session is a session as the log has it.
type Session struct {
	ID         fabric.SessionID
	Epoch      uint64
	Node       string
	SecretHash [32]byte
	ReadOnly   bool
	Limited    bool   // its spoke has Limits
	Version    uint32 // the highest cluster version that its node supports, or 0 if not announced
}

func (w *writer) sessionRecord(s *Session) {
	w.uint(s.Epoch)
	w.str(s.Node)
	w.raw(s.SecretHash[:])
	w.bool(s.ReadOnly)
	if s.Limited || s.Version != 0 {
		w.bool(s.Limited)
		w.uint(uint64(s.Version))
	}
}

func (r *reader) sessionRecord() Session {
	s := Session{Epoch: r.uint(), Node: r.str(), SecretHash: r.key(), ReadOnly: r.bool()}
	if len(r.p) > 0 {
		s.Limited, s.Version = r.bool(), r.u32()
	}
	return s
}
