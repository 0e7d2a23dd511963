package namespace

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// ImportPage is the part of a MergePage that lists what has changed among the source's keys up to After.
type ImportPage struct {
	ID      ImportID
	Step    uint64
	Changes []ObjectChange // in the order of their keys
	Marked  []Marked       // in the order of their inodes
	Listed  int64          // objects that the page covers, changed or not
	Bytes   int64          // in them
	After   string
	Last    bool // no key follows
}

func (o *ImportPage) put(w *writer) {
	w.uint(uint64(o.ID))
	w.uint(o.Step)
	w.uint(uint64(len(o.Changes)))
	for _, c := range o.Changes {
		w.str(c.Key)
		w.bool(c.Gone)
		w.str(c.ETag)
		w.int(c.Size)
		w.int(int64(c.Mtime))
		w.ref(c.Root)
	}
	w.uint(uint64(len(o.Marked)))
	for _, m := range o.Marked {
		w.uint(uint64(m.Ino))
		w.sessions(m.Holders)
	}
	w.int(o.Listed)
	w.int(o.Bytes)
	w.str(o.After)
	w.bool(o.Last)
}

func (o *ImportPage) get(r *reader) {
	o.ID, o.Step = ImportID(r.uint()), r.uint()
	for range r.count(5 + storage.RefLen) {
		o.Changes = append(o.Changes, ObjectChange{r.str(), r.bool(), r.str(), r.int(), fabric.Time(r.int()), r.ref()})
	}
	for range r.count(2) {
		o.Marked = append(o.Marked, Marked{fabric.Ino(r.uint()), r.sessions()})
	}
	o.Listed, o.Bytes, o.After, o.Last = r.int(), r.int(), r.str(), r.bool()
}

// ObjectChange is an object that is new, changed or gone since the last listing.
type ObjectChange struct {
	Key   string // without the import's prefix
	Gone  bool   // if set, the remaining fields are zero
	ETag  string
	Size  int64
	Mtime fabric.Time
	Root  storage.Ref // external; zero for an empty object
}

// Marked is an inode whose rights have been recalled, and the sessions that may have it open.
type Marked struct {
	Ino     fabric.Ino
	Holders []fabric.SessionID
}

// maxObjectChanges bounds an ImportPage, so that it fits into a command with the longest keys.
const maxObjectChanges = 512

// listed is the object that a key had when it was last imported, and the file that it became.
type listed struct {
	object storage.ObjectID
	ino    fabric.Ino
}

func listedKey(id ImportID, key string) []byte { return append(importKey(keyListed, id), key...) }

func getListed(v kv.View, id ImportID, key string) (listed, bool) {
	p, ok := v.Get(listedKey(id, key))
	if !ok {
		return listed{}, false
	}
	return listed{storage.ObjectID(p[:16]), fabric.Ino(binary.BigEndian.Uint64(p[16:]))}, true
}

// listedValue returns the record of a key. With Metadata it has the object's time, because new metadata leaves an ETag of S3
// as it is.
func (i *Import) listedValue(id ImportID, c *ObjectChange, ino fabric.Ino) []byte {
	object := id.Object(c.Key, c.ETag, c.Size)
	p := binary.BigEndian.AppendUint64(object[:], uint64(ino))
	if i.Metadata {
		p = binary.BigEndian.AppendUint64(p, uint64(c.Mtime))
	}
	return p
}

// nameable reports whether each component of a path is a valid name. A trailing '/' means a directory.
func nameable(p string) bool {
	if p == "" {
		return true
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(p, "/"), "/") {
		if fabric.CheckName(name) != fabric.OK || name == fabric.SnapshotDir {
			return false
		}
	}
	return true
}

// PlanMergePage compares the objects after an import's cursor, in key order, with what was imported before. last means that
// the source has no more. The page covers the first Listed of them. The caller fills in the Holders.
func PlanMergePage(v kv.View, i *Import, objects []ObjectChange, last bool) *ImportPage {
	id := i.ID()
	op := &ImportPage{ID: id, Step: i.Step, After: i.After}
	base := importKey(keyListed, id)
	top, _, topMissing := descend(v, i.Dir())
	from, limit := i.After+"\x00", maxObjectChanges
	if i.Metadata && !i.OfDirectory() {
		limit = maxDescribedChanges
	}
	if len(objects) > 0 && objects[0].Key == "" { // the object of the prefix itself
		from = ""
	}
	topLimit, topChanged := limitOfTop(v, i, nil), false
	next, stop := iter.Pull2(v.Scan(listedKey(id, from), after(base)))
	defer stop()
	k, was, more := next()
	for len(op.Changes) < limit && (len(objects) > 0 || last && more) {
		if more && (len(objects) == 0 || string(k[len(base):]) < objects[0].Key) {
			op.After = string(k[len(base):])
			op.Changes = append(op.Changes, ObjectChange{Key: op.After, Gone: true})
			k, was, more = next()
			continue
		}
		o, same := objects[0], false
		if more && string(k[len(base):]) == o.Key {
			ino := fabric.Ino(binary.BigEndian.Uint64(was[16:]))
			entry, unchanged := bytes.CutPrefix(was, i.listedValue(id, &o, ino))
			lacksAttributes := i.Metadata && len(entry) == 0 // a retired op has recorded it
			wentWithTop := ino != 0 && (topMissing != "" || ino < top)
			mayBeTooWide := topChanged && isBelowTop(o.Key) || topLimit.exceededBy(v, i, o.Key)
			same = unchanged && !lacksAttributes && !wentWithTop && !mayBeTooWide
			topChanged = topChanged || o.Key == "" && !same && ino == 0 // its new attributes are not known yet
			k, was, more = next()
		}
		if !same {
			op.Changes = append(op.Changes, o)
		}
		op.After, op.Listed, op.Bytes, objects = o.Key, op.Listed+1, op.Bytes+o.Size, objects[1:]
	}
	op.Last = last && len(objects) == 0 && !more
	op.markAffected(v, i)
	return op
}

func (o *ImportPage) markAffected(v kv.View, i *Import) {
	for _, ino := range affected(v, i, o.Changes) {
		o.Marked = append(o.Marked, Marked{Ino: ino})
	}
}

// affected lists, in order, the existing inodes that changes may touch.
func affected(v kv.View, i *Import, changes []ObjectChange) (inos []fabric.Ino) {
	id, walked := i.ID(), map[string]bool{}
	walk := func(folder string) {
		if !walked[folder] {
			walked[folder] = true
			dir, obstacle, _ := descend(v, folder)
			if inos = append(inos, dir); obstacle != 0 {
				inos = append(inos, obstacle)
			}
		}
	}
	for _, c := range changes {
		if !nameable(c.Key) {
			continue
		}
		if was, ok := getListed(v, id, c.Key); ok && was.ino != 0 {
			inos = append(inos, was.ino)
		}
		if i.Metadata && !i.OfDirectory() { // a file may replace a link
			if link, ok := getListed(v, id, c.Key+LinkSuffix); ok {
				inos = append(inos, link.ino)
			}
		}
		folder, _ := path.Split(i.Dir() + c.Key)
		walk(folder)
		if c.Gone && i.OfDirectory() { // the directories above may go with it
			for above := range foldersOf(c.Key) {
				walk(i.Dir() + above)
			}
		}
	}
	slices.Sort(inos)
	return slices.Compact(inos)
}

// descend follows a directory path as far as it exists. rest is the remainder, and obstacle is the non-directory in the
// way, if any.
func descend(v kv.View, folder string) (dir, obstacle fabric.Ino, rest string) {
	for dir = fabric.RootIno; folder != ""; {
		name, below, _ := strings.Cut(folder, "/")
		ino, _, _ := GetDentry(v, dir, name)
		if a, ok := GetAttr(v, ino); !ok || a.Type != fabric.TypeDir {
			return dir, ino, folder
		}
		dir, folder = ino, below
	}
	return dir, 0, ""
}

// importing holds the state of applying one ImportPage.
type importing struct {
	*machine
	op   *ImportPage
	job  Import
	dirs map[string]fabric.Ino // by path

	newInodes bool // for changed files; only retired rules ask
	retires   bool // outdated objects keep their records; see retiredKey
}

// applyPage checks a page, calls change for each index of its Changes, and moves the cursor.
func (m *machine) applyPage(o *ImportPage, change func(p *importing, i int) fabric.Code) OpResult {
	job, ok := GetImport(m.v, o.ID)
	if !ok || job.Step != o.Step {
		return OpResult{Code: fabric.Precondition}
	}
	p, code := m.beginPage(o, &job)
	if code != fabric.OK {
		return OpResult{Code: code}
	}
	defer m.advance(&p.job)
	for i := range o.Changes {
		if code := change(p, i); code == fabric.Quota {
			p.job.Skipped, p.job.Notes = job.Skipped, job.Notes // they are counted again on the retry
			return OpResult{Code: code}
		} else if code != fabric.OK {
			p.job.skip(o.Changes[i].Key, whySkipped(code))
		}
	}
	p.job.Listed = job.Listed + o.Listed
	p.job.Bytes = job.Bytes + o.Bytes
	p.job.After = o.After
	p.job.Error = ""
	if o.Last {
		if p.job.Stage, p.job.After = ImportDone, ""; job.Migrate {
			p.job.Stage = ImportMigrating
		}
	}
	return OpResult{}
}

// beginPage checks that the rights on all that a page may change have been recalled.
func (m *machine) beginPage(o *ImportPage, job *Import) (*importing, fabric.Code) {
	for _, ino := range affected(m.v, job, o.Changes) {
		if code := m.checkRecalled(o, ino); code != fabric.OK {
			return nil, code
		}
	}
	return &importing{machine: m, op: o, job: *job, dirs: map[string]fabric.Ino{}}, fabric.OK
}

func (m *machine) checkRecalled(o *ImportPage, ino fabric.Ino) fabric.Code {
	if _, written := GetW(m.v, ino); written || o.marked(ino) == nil { // W on a new inode may not have been recalled
		return fabric.Precondition
	}
	if dirtyElsewhere(m.v, "", ino) {
		return fabric.Held
	}
	return fabric.OK
}

// holders returns the sessions that may have a file open.
func (p *importing) holders(ino fabric.Ino) []fabric.SessionID {
	if m := p.op.marked(ino); m != nil { // otherwise this op created it
		return m.Holders
	}
	return nil
}

func (o *ImportPage) marked(ino fabric.Ino) *Marked {
	at, ok := slices.BinarySearchFunc(o.Marked, ino, func(m Marked, ino fabric.Ino) int { return cmp.Compare(m.Ino, ino) })
	if !ok {
		return nil
	}
	return &o.Marked[at]
}

func whySkipped(code fabric.Code) string {
	switch code {
	case fabric.Invalid:
		return "no file can have this path"
	case fabric.Exist:
		return "its name is taken"
	case fabric.NotDir:
		return "a file is where its directory would be"
	case fabric.Precondition:
		return "its file was written since it was imported"
	}
	return code.String()
}

// create creates and links an inode for size bytes, which the caller stores. It ignores mode bits, because an operator
// asked.
func (p *importing) create(in fabric.Ino, name string, spec fabric.NodeSpec, size int64) (*node, fabric.Code) {
	if _, _, taken := GetDentry(p.v, in, name); taken {
		return nil, fabric.Exist
	}
	dir, _ := getNode(p.v, in)
	if code := p.room(dir.Tree, size, 1); code != fabric.OK {
		return nil, code
	}
	if spec.Type == fabric.TypeDir {
		if dir.Nlink++; dir.Nlink > fabric.MaxLinks {
			return nil, fabric.TooManyLinks
		}
	}
	n := p.newNode(&Make{Name: name, Spec: spec, Who: fabric.Cred{UID: p.job.UID, GID: p.job.GID}}, dir)
	p.bind(dir, name, n.Ino)
	p.entriesChanged(dir)
	return n, fabric.OK
}

// directory finds or creates a directory. If a bucket has both "a" and "a/b", the directory wins.
func (p *importing) directory(folder string) (fabric.Ino, fabric.Code) {
	if dir, ok := p.dirs[folder]; ok {
		return dir, fabric.OK
	}
	dir, obstacle, rest := descend(p.v, folder)
	if obstacle != 0 {
		name, _, _ := strings.Cut(rest, "/")
		key, ours := strings.CutPrefix(strings.TrimSuffix(folder, rest)+name, p.job.Dir())
		if !ours || !p.withdraw(key) {
			return 0, fabric.NotDir
		}
		p.job.skip(key, whySkipped(fabric.Exist))
	}
	made := strings.TrimSuffix(folder, rest)
	for name := range strings.FieldsFuncSeq(rest, func(r rune) bool { return r == '/' }) {
		made += name + "/"
		n, code := p.create(dir, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: p.newFolderMode(made)}, 0)
		if code != fabric.OK {
			return 0, code
		}
		p.put(n)
		dir = n.Ino
	}
	p.dirs[folder] = dir
	return dir, fabric.OK
}

// unwritten reports whether a file still has the bytes that it was imported with.
func (p *importing) unwritten(n *node, was listed) bool {
	root := n.Content.Root
	if root.External() {
		return root.Address().Object == was.object
	}
	o, _ := GetObject(p.v, was.object)
	return n.Size == o.Size && (n.Size == 0 || !root.IsZero() && root == o.Root)
}

// forgetKey forgets a key. The record of a migrated object stays, because rights on snapshot files are never recalled
// and nodes may keep asking for its external Ref.
func (p *importing) forgetKey(key string, was listed) {
	p.v.Delete(listedKey(p.op.ID, key))
	switch o, _ := GetObject(p.v, was.object); {
	case !o.Root.IsZero():
	case p.retires && o.Size > 0:
		p.v.Set(retiredKey(p.op.ID, was.object), nil)
	default:
		p.dropObject(was.object)
	}
}

// gone handles a key that the source no longer has. A user who migrates may empty the source afterwards and must lose
// nothing by that, not even empty files or links.
func (p *importing) gone(key string) {
	was, _ := getListed(p.v, p.op.ID, key)
	a, _ := GetAttr(p.v, was.ino)
	if p.job.Migrate && (a.Size == 0 || a.Type == fabric.TypeSymlink) || !p.withdraw(key) {
		p.forgetKey(key, was)
	}
}

// withdraw removes the file of a key, unless it has been moved or written.
func (p *importing) withdraw(key string) bool {
	was, _ := getListed(p.v, p.op.ID, key)
	folder, name := path.Split(p.job.Dir() + key)
	in, _, rest := descend(p.v, folder)
	dir, _ := getNode(p.v, in)
	link := p.isLink(key)
	if link && !p.job.OfDirectory() {
		name = strings.TrimSuffix(name, LinkSuffix)
	}
	n, cookie, ok := p.child(dir, name)
	if rest != "" || !ok || n.Ino != was.ino {
		return false
	}
	if !link && (!p.unwritten(n, was) || n.Size > 0 && !n.Content.Root.External()) {
		return false
	}
	p.unbind(dir, name, cookie)
	p.entriesChanged(dir)
	p.unlink(n, p.holders(n.Ino), &OpResult{})
	p.forgetKey(key, was)
	p.job.Removed++
	return true
}
