package namespace

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// MergePage updates the tree from a page of the source's keys, by the rules of decideImport. Its lists have one item for each
// change. It fails with Precondition if it would change an inode that is not marked, and a refresh does so unless the key's path
// still has the outdated object. After Quota, only some of the changes were made and the cursor has not moved.
type MergePage struct {
	Source  SourcePage
	Session fabric.SessionID // which has pinned the copies
	Copies  []storage.Ref    // the new content in packs, or zero
	Samples []string         // what a directory wants appended to the ETag for reads
}

func (*MergePage) opcode() Opcode { return opMergePage }

func (o *MergePage) put(w *writer) {
	o.Source.put(w)
	w.session(o.Session)
	w.uint(uint64(len(o.Copies)))
	for _, root := range o.Copies {
		w.ref(root)
	}
	w.texts(o.Samples)
}

func (o *MergePage) get(r *reader) {
	o.Source.get(r)
	o.Session = r.session()
	for range r.count(storage.RefLen) {
		o.Copies = append(o.Copies, r.ref())
	}
	o.Samples = r.texts()
}

// NewMergePage completes a page that has its entries. It also returns the indexes of the changes that need a copy. The caller
// fills in those, the Session, the Samples and the Holders.
func NewMergePage(v kv.View, i *Import, page *SourcePage) (op *MergePage, toCopy []int) {
	changes := page.Page.Changes
	op = &MergePage{Source: *page, Copies: make([]storage.Ref, len(changes)), Samples: make([]string, len(changes))}
	if !i.Metadata {
		op.Source.Entries = make([]SourceEntry, len(changes))
	} else {
		op.Source.Entries = slices.Clone(page.Entries)
		narrowBelowTop(v, i, &op.Source)
	}
	marked := slices.Clone(page.Page.Marked)
	for at := range changes {
		c := &changes[at]
		if !nameable(c.Key) {
			continue
		}
		k, now := readKey(v, i, page.Page.ID, c.Key), i.stateOf(c, &op.Source.Entries[at])
		if k.imported() {
			marked = append(marked, Marked{Ino: k.node.Ino})
		}
		if now.needsSource() && now.Skip == "" && decideImport(&k.last, &now, k.local) == actionCopyAndSwap {
			toCopy = append(toCopy, at)
		}
	}
	slices.SortFunc(marked, func(a, b Marked) int { return cmp.Compare(a.Ino, b.Ino) })
	op.Source.Page.Marked = slices.CompactFunc(marked, func(a, b Marked) bool { return a.Ino == b.Ino })
	return op, toCopy
}

// needsSource reports whether a key has content beyond what a page says of it.
func (s *sourceState) needsSource() bool { return s.kind == fabric.TypeFile && s.size > 0 }

func (m *machine) mergePage(o *MergePage) OpResult {
	page := &o.Source.Page
	count, refresh := len(page.Changes), o.Source.Refresh != storage.ObjectID{}
	if len(o.Source.Entries) != count || len(o.Copies) != count || len(o.Samples) != count || refresh && count != 1 {
		return OpResult{Code: fabric.Invalid}
	}
	job, ok := GetImport(m.v, page.ID)
	if !ok {
		return OpResult{Code: fabric.Precondition}
	}
	for _, c := range page.Changes {
		if !nameable(c.Key) {
			continue
		}
		k := readKey(m.v, &job, page.ID, c.Key)
		if refresh && (k.node == nil || k.node.Content.Root.Address().Object != o.Source.Refresh) {
			return OpResult{Code: fabric.Precondition}
		}
		if k.imported() {
			if code := m.checkRecalled(page, k.node.Ino); code != fabric.OK {
				return OpResult{Code: code}
			}
		}
	}
	change := func(p *importing, i int) fabric.Code {
		p.retires = true
		k := keyMerge{importing: p, c: &page.Changes[i], sample: o.Samples[i], refresh: refresh}
		k.now = job.stateOf(k.c, &o.Source.Entries[i])
		copied := Content{Size: k.c.Size, Used: k.c.Size, Root: o.Copies[i]}
		if !copied.Root.IsZero() && Pinned(m.v, o.Session, copied.Root) && m.checkContent(&copied) == fabric.OK {
			k.copied = copied.Root
		}
		return k.merge()
	}
	if !refresh {
		return m.applyPage(page, change)
	}
	p, code := m.beginPage(page, &job)
	if code == fabric.OK {
		code = change(p, 0)
	}
	return OpResult{Code: code}
}

// keyMerge applies the rules to one key.
type keyMerge struct {
	*importing
	keyState
	c       *ObjectChange
	now     sourceState
	sample  string
	copied  storage.Ref
	refresh bool
}

func (k *keyMerge) merge() fabric.Code {
	key := k.c.Key
	folder, name := k.job.pathOf(key, k.now.kind)
	if !nameable(key) || !nameable(name) || name == "" && k.c.Size > 0 ||
		len(k.now.Link) > fabric.MaxTarget || strings.Contains(k.now.Link, "\x00") {
		return fabric.Invalid
	}
	if code := checkXattrs(k.now.Xattrs); code != fabric.OK {
		return code
	}
	if k.job.Metadata && !k.job.OfDirectory() {
		if dir, _, missing := descend(k.v, folder); name != "" || missing != "" {
			defer k.keepTime(dir, strings.TrimSuffix(folder, missing))()
		}
		if _, known := getListed(k.v, k.op.ID, key); !known && k.isLink(key+LinkSuffix) { // the listing comes to that key only later
			k.withdraw(key + LinkSuffix)
		}
	}
	k.keyState = readKey(k.v, &k.job, k.op.ID, key)
	if k.now.Skip != "" {
		k.job.skip(key, k.now.Skip)
		k.postpone()
		return fabric.OK
	}
	if k.refresh { // a read has shown that the content differs, whatever the listing says
		k.last.exists = false
	}
	if k.local == localReference && (len(k.holders(k.node.Ino)) > 0 || len(GetLocks(k.v, k.node.Ino)) > 0) {
		k.local = localInUse
	}
	action := decideImport(&k.last, &k.now, k.local)
	switch {
	case k.c.Gone:
		k.drop(action == actionRemove && name != "")
	case name == "" && (action == actionCreate || k.node != nil): // both sides share a directory
		return k.mergeFolder()
	case action == actionKeep:
		k.keep()
	case action == actionCreate:
		return k.add()
	case action == actionConflict:
		k.mergePermissions()
		k.forgetKey(key, k.was)
		k.job.skip(key, "its name is taken by a file that does not follow it; remove that file to import it")
	case action == actionCopyAndSwap && k.now.needsSource() && k.copied.IsZero():
		k.job.skip(key, "its new version could not be copied, so the migrated one stays")
		k.postpone()
	case action == actionWait:
		k.postpone()
	default:
		return k.replaceContent()
	}
	return fabric.OK
}

// postpone leaves a key to the next run.
func (k *keyMerge) postpone() {
	if !k.mergePermissions() || k.last.Attr.Set == 0 || k.now.Attr.Set&fabric.SetMode == 0 {
		return
	}
	// The source's return to the old permissions must count as a change too.
	entry := k.last.SourceEntry
	entry.Attr.Mode, entry.Attr.UID, entry.Attr.GID = k.now.Attr.Mode, k.now.Attr.UID, k.now.Attr.GID
	k.putEntry(&ObjectChange{Key: k.c.Key, ETag: k.last.etag, Size: k.last.size, Mtime: k.last.modified}, k.was.ino, &entry)
}

// mergePermissions is for a file that keeps older content: what its owner has made private must not stay readable.
func (k *keyMerge) mergePermissions() (merged bool) {
	if !k.imported() || k.was.ino == 0 || k.last.kind != k.now.kind {
		return false
	}
	set := mergeAttributes(&k.last, &k.now, nil).Attr
	set.Set &= fabric.SetMode | fabric.SetUID | fabric.SetGID
	k.setAttributes(k.node.Ino, &set)
	return true
}

// drop handles a key that the source no longer has.
func (k *keyMerge) drop(removeFile bool) {
	if removeFile {
		k.removeName()
	}
	k.forgetKey(k.c.Key, k.was)
	if k.job.OfDirectory() {
		k.entryGone(k.c.Key, k.was)
	}
}

func (k *keyMerge) removeName() {
	dir, _ := getNode(k.v, k.dir)
	_, cookie, _ := GetDentry(k.v, k.dir, k.name)
	k.unbind(dir, k.name, cookie)
	k.entriesChanged(dir)
	k.unlink(k.node, k.holders(k.node.Ino), &OpResult{})
	k.job.Removed++
}

func (k *keyMerge) keep() {
	if !k.imported() {
		k.record(k.was.ino)
		return
	}
	if k.updateAttributes(k.node) {
		k.job.Updated++
	}
	k.record(k.node.Ino)
}

// updateAttributes merges the attributes of an inode whose content stays, and reports whether that has changed it.
func (k *keyMerge) updateAttributes(n *node) bool {
	if k.last.Attr.Set == 0 && k.was.object == k.object() && k.last.modified == k.now.modified && k.node != nil {
		return false // the key is unchanged, and only its record lacks the attributes
	}
	n.xattrs(k.v)
	before, xattrs := n.Attr, slices.Clone(n.Xattrs)
	k.mergeInto(n)
	sameXattr := func(a, b Xattr) bool { return a.Name == b.Name && slices.Equal(a.Value, b.Value) }
	if n.Attr == before && slices.EqualFunc(xattrs, n.Xattrs, sameXattr) {
		return false
	}
	k.touch(n)
	k.put(n)
	k.notePermissions(n, before.Permissions())
	return true
}

// mergeInto applies mergeAttributes. The caller has read the inode's extended attributes, and stores it.
func (k *keyMerge) mergeInto(n *node) {
	merged := mergeAttributes(&k.last, &k.now, n.Xattrs)
	k.describe(n, &merged)
}

func (k *keyMerge) mergeFolder() fabric.Code {
	ino, code := k.makeFolders()
	if code != fabric.OK {
		return code
	}
	if k.c.Key == "" && k.node != nil && k.was.ino != ino { // a top that the import has not created stays as it is
		ino = 0
	} else {
		n, _ := getNode(k.v, ino)
		k.updateAttributes(n)
	}
	k.record(ino)
	return fabric.OK
}

// makeFolders returns the key's directory. Those on the way that a user has removed come back as the source last showed them.
func (k *keyMerge) makeFolders() (dir fabric.Ino, code fabric.Code) {
	for key := range foldersOf(k.c.Key) {
		if dir = k.dirs[k.job.Dir()+key]; dir != 0 {
			continue
		}
		_, _, missing := descend(k.v, k.job.Dir()+key)
		_, last, _ := lastImport(k.v, &k.job, k.op.ID, key)
		if dir, code = k.directory(k.job.Dir() + key); code != fabric.OK {
			return 0, code
		}
		if missing != "" && key != k.c.Key && last.Attr.Set != 0 {
			n, _ := getNode(k.v, dir)
			k.describe(n, &last.SourceEntry)
			k.put(n)
			folder := keyMerge{importing: k.importing, c: &ObjectChange{Key: key, ETag: last.etag, Mtime: last.modified}, now: last}
			folder.record(dir)
		}
	}
	return dir, fabric.OK
}

// add creates a file or a symbolic link.
func (k *keyMerge) add() fabric.Code {
	dir, code := k.makeFolders()
	if code != fabric.OK {
		return code
	}
	_, name := k.job.pathOf(k.c.Key, k.now.kind)
	n, code := k.create(dir, name, fabric.NodeSpec{Type: k.now.kind, Mode: 0o644, Target: k.now.Link}, k.c.Size)
	if code == fabric.OK {
		k.describe(n, &k.now.SourceEntry)
		k.fill(n)
		k.job.Added++
	}
	return code
}

// replaceContent gives the key's name the source's version.
func (k *keyMerge) replaceContent() fabric.Code {
	n := k.node
	if !k.copied.IsZero() && k.copied == n.Content.Root {
		k.keep()
		return fabric.OK
	}
	if code := k.room(n.Tree, k.c.Size-n.Used, 0); code != fabric.OK {
		return code
	}
	if n.Type != fabric.TypeFile || k.now.kind != fabric.TypeFile {
		if k.local == localStored && !n.Content.Root.IsZero() { // a link is no successor of migrated bytes
			return fabric.Exist
		}
		k.removeName()
		return k.add()
	}
	atime, mtime, old := n.Atime, n.Mtime, *n
	n = k.successor(n, k.c.Key)
	n.Atime, n.Mtime = atime, mtime
	k.dropContentXattr(n)
	killPriv(n)
	k.mergeInto(n)
	k.touch(n)
	k.fill(n)
	had := old.Permissions() // snapshots have the old inode, which follows the source's permissions too
	old.SetPermissions(n.Permissions())
	old.Iver++
	k.notePermissions(&old, had)
	k.job.Updated++
	return fabric.OK
}

// fill gives an inode the key's content, and stores both.
func (k *keyMerge) fill(n *node) {
	if n.Type == fabric.TypeFile {
		k.storeContent(n, Content{Size: k.c.Size, Used: k.c.Size, Root: cmp.Or(k.copied, k.c.Root)})
	} else {
		k.put(n)
	}
	if !k.copied.IsZero() {
		k.job.Migrated++
		k.job.MigratedBytes += k.c.Size
	}
	k.record(n.Ino)
}

func (k *keyMerge) object() storage.ObjectID { return k.op.ID.Object(k.c.Key, k.c.ETag, k.c.Size) }

// record makes the source's state the key's last import.
func (k *keyMerge) record(ino fabric.Ino) {
	id := k.object()
	if k.was.object != id && k.was.object != (storage.ObjectID{}) {
		k.forgetKey(k.c.Key, k.was)
	}
	k.putEntry(k.c, ino, &k.now.SourceEntry)
	if k.now.kind == fabric.TypeSymlink {
		return
	}
	o, known := GetObject(k.v, id)
	if known {
		k.v.Delete(retiredKey(k.op.ID, id))
	} else {
		o = Object{Import: k.op.ID, Key: k.c.Key, ETag: k.c.ETag + k.sample, Size: k.c.Size}
	}
	if !k.copied.IsZero() || !k.job.Migrate { // the copy that an ended import has made may be garbage by now
		o.Root = k.copied
	}
	k.putObject(id, &o)
}

func (p *importing) putEntry(c *ObjectChange, ino fabric.Ino, e *SourceEntry) {
	p.v.Set(listedKey(p.op.ID, c.Key), encode(p.job.listedValue(p.op.ID, c, ino), func(w *writer) { w.sourceEntry(e) }))
}
