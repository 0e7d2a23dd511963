package namespace

import (
	"encoding/binary"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Problem is one inconsistency that Check found.
type Problem struct {
	Ino    fabric.Ino // 0 if it concerns no inode
	What   string
	Repair *Repair // nil if there is none, or if this follows from another problem
}

// maxProblems limits what one check returns.
const maxProblems = 100_000

// checker collects what Check knows.
type checker struct {
	v       kv.View
	out     []Problem
	omitted int // problems beyond maxProblems
	tallies tallies
	trees   map[fabric.Ino]fabric.Usage // what is in each tree with a quota
}

// Check verifies all records of the namespace against each other:
//   - Link counts match the entries, and the two records of each entry agree.
//   - Every directory has one parent and reaches the root.
//   - Inodes without a name are pinned by a session or an undo log.
//   - Content roots are stored and as long as their files, also in snapshots.
//   - Catalogues are stored, and belong to a snapshot.
//   - The counters and quotas are correct.
//
// Its memory grows with the number of inodes.
func Check(v kv.View) []Problem { return CheckWith(v, nil) }

// CheckWith is Check in bounded memory, with the rest in a scratch view. One check at a time may use that view.
func CheckWith(v, scratch kv.View) []Problem { return check(v, scratch, maxTallies) }

func check(v, scratch kv.View, inMemory int) []Problem {
	c := &checker{v: v, trees: map[fabric.Ino]fabric.Usage{}}
	c.tallies = tallies{recent: map[fabric.Ino]tally{}, limit: inMemory, scratch: scratch}
	c.dentries()
	c.cookies()
	c.inodes()
	c.holds()
	c.kept()
	c.catalogues()
	c.quotas()
	c.locks()
	c.dirtyMarks()
	if c.tallies.spilled {
		c.tallies.clearScratch()
	}
	if c.omitted > 0 {
		c.out = append(c.out, Problem{What: fmt.Sprintf("%d more problems are not listed", c.omitted)})
	}
	return c.out
}

func (c *checker) report(ino fabric.Ino, format string, args ...any) {
	if len(c.out) == maxProblems {
		c.omitted++
		return
	}
	c.out = append(c.out, Problem{Ino: ino, What: fmt.Sprintf(format, args...)})
}

// suggest attaches a repair to the problem just reported.
func (c *checker) suggest(r Repair) {
	if c.omitted == 0 {
		c.out[len(c.out)-1].Repair = &r
	}
}

// suggestInodeFix attaches a repair that sets a field of an inode.
func (c *checker) suggestInodeFix(n *node, fix Fix, value uint64) {
	c.suggest(Repair{Fix: fix, Ino: n.Ino, Iver: n.Iver, Value: value})
}

// suggestUnlink attaches a repair that removes the first entry for ino in dir.
func (c *checker) suggestUnlink(dir, ino fabric.Ino) {
	from := inoKey(keyDentry, dir)
	for k, p := range c.v.Scan(from, after(from)) {
		if len(p) == 16 && fabric.Ino(number(p)) == ino {
			c.suggest(Repair{Fix: FixDropEntry, Ino: dir, Name: string(k[9:]), Value: uint64(ino)})
			return
		}
	}
}

func (c *checker) dentries() {
	from := []byte{keyDentry}
	var in fabric.Attr // the directory of the entry
	for k, p := range c.v.Scan(from, after(from)) {
		dir, name := fabric.Ino(binary.BigEndian.Uint64(k[1:])), string(k[9:])
		if len(p) != 16 {
			c.report(dir, "entry %q does not decode", name)
			c.suggest(Repair{Fix: FixDropEntry, Ino: dir, Name: name})
			continue
		}
		ino := fabric.Ino(binary.BigEndian.Uint64(p))
		cookie := fabric.Cookie(binary.BigEndian.Uint64(p[8:]))
		if back, ok := c.v.Get(cookieKey(dir, cookie)); !ok || string(back) != name {
			c.report(dir, "entry %q has cookie %d, which is %q", name, cookie, back)
			c.suggest(Repair{Fix: FixNewCookie, Ino: dir, Name: name})
		}
		if in.Ino != dir {
			in, _ = GetAttr(c.v, dir)
		}
		if wrong := c.named(&in, ino); wrong != "" {
			c.report(dir, "entry %q is inode %#x, %s", name, uint64(ino), wrong)
			c.suggest(Repair{Fix: FixDropEntry, Ino: dir, Name: name, Value: uint64(ino)})
		}
	}
}

// named counts a name of ino in dir, or returns why that name is invalid. Of several names of a directory, the one in
// its parent stays.
func (c *checker) named(dir *fabric.Attr, ino fabric.Ino) (wrong string) {
	a, ok := GetAttr(c.v, ino)
	t := c.tallies.get(ino)
	other, twice := t.up, t.up != 0
	switch {
	case !ok:
		return "which is not there"
	case dir.Type != fabric.TypeDir:
		return "but this is no directory"
	case ino == fabric.RootIno || twice && (a.Parent != dir.Ino || other == dir.Ino):
		return "a directory that has another name"
	case twice:
		c.report(ino, "directory has another name, in %#x", uint64(other))
		c.suggestUnlink(other, ino)
	}
	t.names++
	if a.Type != fabric.TypeDir {
		c.tallies.set(ino, t)
		return ""
	}
	t.up = dir.Ino
	c.tallies.set(ino, t)
	above := c.tallies.get(dir.Ino)
	above.subs++
	c.tallies.set(dir.Ino, above)
	return ""
}

func (c *checker) cookies() {
	from := []byte{keyCookie}
	for k, name := range c.v.Scan(from, after(from)) {
		dir := fabric.Ino(binary.BigEndian.Uint64(k[1:]))
		cookie := fabric.Cookie(binary.BigEndian.Uint64(k[9:]))
		if _, back, ok := GetDentry(c.v, dir, string(name)); !ok || back != cookie {
			c.report(dir, "cookie %d is %q, whose entry says %d", cookie, name, back)
			c.suggest(Repair{Fix: FixDropCookie, Ino: dir, Name: string(name), Value: uint64(cookie)})
		}
	}
}

func (c *checker) inodes() {
	var count, bytes int64
	from := []byte{keyInode}
	for k := range c.v.Scan(from, after(from)) {
		ino := fabric.Ino(binary.BigEndian.Uint64(k[1:]))
		n, _ := getNode(c.v, ino)
		count++
		bytes += n.Used
		in := c.trees[n.Tree]
		c.trees[n.Tree] = fabric.Usage{Bytes: in.Bytes + n.Used, Inodes: in.Inodes + 1}
		c.links(n)
		switch n.Type {
		case fabric.TypeDir:
			c.parent(n)
		case fabric.TypeFile:
			c.content(n)
		}
	}
	counted, _ := load(c.v, []byte{keyCounters}, (*reader).counters)
	if counted.inodes != count || counted.bytes != bytes {
		c.report(0, "counted %d inodes and %d bytes, there are %d and %d", counted.inodes, counted.bytes, count, bytes)
		c.suggest(Repair{Fix: FixCounts, Bytes: bytes - counted.bytes, Inodes: count - counted.inodes})
	}
}

func (c *checker) links(n *node) {
	t := c.tallies.get(n.Ino)
	want := t.names
	if n.Type == fabric.TypeDir && (want > 0 || n.Ino == fabric.RootIno) {
		want = 2 + t.subs
	}
	switch {
	case want == 0 && (n.Nlink != 0 || !(&machine{v: c.v}).isPinnedOrphan(n.Ino)):
		c.report(n.Ino, "has no name, and is not an open file that was removed")
		c.suggestInodeFix(n, FixReconnect, 0)
	case n.Nlink != want:
		c.report(n.Ino, "nlink is %d, names say %d", n.Nlink, want)
		c.suggestInodeFix(n, FixNlink, uint64(want))
	}
}

// parent walks up to the root; the tallies have every directory's dentry by now.
func (c *checker) parent(n *node) {
	if n.Ino == fabric.RootIno || n.Nlink == 0 && getLoggedInode(c.v, n.Ino).entries > 0 {
		return
	}
	if up := c.tallies.get(n.Ino).up; up != 0 && up != n.Parent {
		c.report(n.Ino, "parent is %#x, its entry is in %#x", uint64(n.Parent), uint64(up))
		c.suggestInodeFix(n, FixParent, uint64(up))
	}
	ino, least := n.Ino, n.Ino
	for range fabric.MaxDepth + 1 {
		up := c.tallies.get(ino).up
		if up == 0 {
			c.report(n.Ino, "does not reach the root")
			return
		}
		if up == fabric.RootIno {
			return
		}
		if up == n.Ino && least == n.Ino { // break a cycle at only one place
			c.report(n.Ino, "is its own ancestor")
			c.suggestUnlink(c.tallies.get(n.Ino).up, n.Ino)
			return
		}
		ino, least = up, min(least, up)
	}
	c.report(n.Ino, "is in a cycle, or too deep")
}

func (c *checker) content(n *node) {
	if n.Content.Inline != nil {
		if p, ok := c.v.Get(inoKey(keyInline, n.Ino)); !ok || int64(len(p)) != n.Size {
			c.report(n.Ino, "size is %d, its inline content has %d bytes", n.Size, len(p))
			c.suggestInodeFix(n, FixSize, uint64(len(p)))
		}
		return
	}
	if n.Content.Root.IsZero() {
		return
	}
	if n.Content.Root.External() {
		c.external(n)
		return
	}
	if l, ok := Locate(c.v, n.Content.Root); !ok || l.Sum != uint64(n.Size) {
		c.report(n.Ino, "root %v is not stored, or covers %d bytes of %d", n.Content.Root, l.Sum, n.Size)
		if ok {
			c.suggestInodeFix(n, FixSize, l.Sum)
		}
	}
}

func (c *checker) holds() {
	from := []byte{keyHold}
	for k := range c.v.Scan(from, after(from)) {
		ino, id := fabric.Ino(binary.BigEndian.Uint64(k[1:])), fabric.SessionID(k[9:25])
		a, ok := GetAttr(c.v, ino)
		if !ok || a.Nlink != 0 {
			c.report(ino, "is held, but gone or named")
			c.suggest(Repair{Fix: FixHolds, Ino: ino})
		} else if !mayHold(c.v, id) {
			c.report(ino, "is held by a session that is gone")
			c.suggest(Repair{Fix: FixHolds, Ino: ino})
		}
	}
}

// kept checks the records preserved for snapshots: each belongs to a snapshot, is in its list, and has its content.
func (c *checker) kept() {
	known := map[uint32]bool{}
	for s := range allSnapshots(c.v) {
		known[s.seq] = true
	}
	lists := 0
	for k := range c.v.Scan([]byte{keyKept}, []byte{keyKept + 1}) {
		key, seq := splitKept(k)
		ino := fabric.Ino(binary.BigEndian.Uint64(key[1:]))
		if _, listed := c.v.Get(keptByKey(seq, key)); !listed || !known[seq] {
			c.report(ino, "record %q is kept for snapshot %d, which does not know of it", key, seq)
		}
		lists++
	}
	for ino, root := range KeptRoots(c.v) {
		if _, ok := Locate(c.v, root); !ok {
			c.report(ino, "root %v of a snapshot is not stored", root)
		}
	}
	for range c.v.Scan([]byte{keyKeptBy}, []byte{keyKeptBy + 1}) {
		lists--
	}
	if lists != 0 {
		c.report(0, "%d records are listed for snapshots and not kept", -lists)
	}
}

// quotas checks each tree's usage, and that its reserved bytes equal the sum of the sessions' reservations.
func (c *checker) quotas() {
	promised := map[fabric.Ino]int64{}
	for k, p := range c.v.Scan([]byte{keyReservedBytes}, []byte{keyReservedBytes + 1}) {
		tree := fabric.Ino(binary.BigEndian.Uint64(k[17:]))
		credit := int64(binary.BigEndian.Uint64(p))
		promised[tree] += credit
		if tree != fabric.RootIno && tree != 0 {
			promised[fabric.RootIno] += credit
		}
	}
	for q := range Quotas(c.v) {
		if in := c.trees[q.Tree]; in.Bytes != q.Used || in.Inodes != q.UsedInodes {
			c.report(q.Tree, "its quota counts %d inodes and %d bytes, there are %d and %d", q.UsedInodes, q.Used, in.Inodes, in.Bytes)
			c.suggest(Repair{Fix: FixCounts, Ino: q.Tree, Bytes: in.Bytes - q.Used, Inodes: in.Inodes - q.UsedInodes})
		}
		if q.reserved != promised[q.Tree] {
			c.report(q.Tree, "its quota has promised %d bytes, sessions have %d", q.reserved, promised[q.Tree])
		}
	}
}
