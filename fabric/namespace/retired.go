package namespace

import (
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

// This file has the rules for commands that were sent below cluster version 14. Raft logs and a standby's segments can still
// hold such commands, and their replay must give the state that it gave then. So these rules never change.

func registerRetired() {
	register("reintegrate", bySession, (*machine).reintegrate)
	register("importpage", byHub, (*machine).importPage)
	register("describedpage", byHub, (*machine).describedPage)
	register("sourcepage", byHub, (*machine).sourcePage)
}

// reintegrate applies deferred ops that are in no group, as they were sent below cluster version 13.
func (m *machine) reintegrate(o *Reintegrate) OpResult {
	return m.reintegrateInOrder(o, make([]StepOrder, len(o.Steps)))
}

// reintegrateInOrder applies deferred ops without Queues. In a group, all ops after the first conflict are conflicts too, unless
// they are harmless.
func (m *machine) reintegrateInOrder(o *Reintegrate, order []StepOrder) (res OpResult) {
	l := getReplayCursor(m.v, m.sess.Node)
	for i := range o.Steps {
		s := &o.Steps[i]
		skip := m.inGroup && (res.Number > 0 || m.mustSkip(s, order[i])) && !m.isHarmless(s)
		switch {
		case s.Number <= l.last:
		case !l.has(s.Number): // reserved after the backup from which the hub was restored
			l.conflict = s.Number
			m.listSkipped(s)
		case !skip && m.applyDeferred(s, order[i].Writer):
			l.last = s.Number
		default:
			l.last, l.conflict = s.Number, s.Number
			m.parkConflict(s)
			m.listSkipped(s)
		}
		if s.Number == l.conflict {
			res.Number++
		}
	}
	m.putReplayCursor(&l)
	return res
}

// mustSkip reports whether a deferred op of a group without Queues follows a loss that the node or the hub knows of.
func (m *machine) mustSkip(s *DeferredOp, step StepOrder) bool {
	order := getNodeOrder(m.v, m.sess.Node)
	overtaken := s.Number < order.overtaken || slices.ContainsFunc(order.overtakes, func(o overtake) bool { return s.Number < o.next })
	return step.Skip || m.useOfDirs(s) != unused || overtaken && m.isLate(s)
}

func (*ImportPage) opcode() Opcode { return opImportPage }

// importPage applies an ImportPage that is an op by itself, as it was below cluster version 12.
func (m *machine) importPage(o *ImportPage) OpResult {
	return m.applyPage(o, func(p *importing, i int) fabric.Code { return p.changeKey(&o.Changes[i]) })
}

// changeKey applies one change, or returns why it cannot.
func (p *importing) changeKey(c *ObjectChange) fabric.Code {
	if c.Gone {
		p.gone(c.Key)
		return fabric.OK
	}
	folder, name := path.Split(p.job.Dir() + c.Key)
	if !nameable(c.Key) || name == "" && c.Size > 0 {
		return fabric.Invalid
	}
	was, known := getListed(p.v, p.op.ID, c.Key)
	if known {
		if n, ok := getNode(p.v, was.ino); ok && n.Nlink > 0 {
			return p.update(n, was, c)
		}
		p.forgetKey(c.Key, was)
	}
	dir, code := p.directory(folder)
	if code != fabric.OK || name == "" {
		return code
	}
	n, code := p.create(dir, name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644}, c.Size)
	if code == fabric.OK {
		p.refer(n, c)
		p.job.Added++
	}
	return code
}

// update points a file at the new version of its object, wherever the file has been moved.
func (p *importing) update(n *node, was listed, c *ObjectChange) fabric.Code {
	if !p.unwritten(n, was) {
		return fabric.Precondition
	}
	if code := p.room(n.Tree, c.Size-n.Used, 0); code != fabric.OK {
		return code
	}
	p.forgetKey(c.Key, was)
	if p.newInodes && was.object != p.op.ID.Object(c.Key, c.ETag, c.Size) {
		n = p.successor(n, c.Key)
	}
	p.dropContentXattr(n)
	killPriv(n)
	p.touch(n)
	p.refer(n, c)
	p.job.Updated++
	return fabric.OK
}

// refer makes an object the content of a file, and stores the file.
func (p *importing) refer(n *node, c *ObjectChange) {
	id := p.op.ID.Object(c.Key, c.ETag, c.Size)
	n.Mtime = c.Mtime
	p.storeContent(n, Content{Size: c.Size, Used: c.Size, Root: c.Root})
	p.putObject(id, &Object{Import: p.op.ID, Key: c.Key, ETag: c.ETag, Size: c.Size})
	p.putListed(c, n.Ino)
}

func (p *importing) putListed(c *ObjectChange, ino fabric.Ino) {
	p.v.Set(listedKey(p.op.ID, c.Key), p.job.listedValue(p.op.ID, c, ino))
}

// DescribedPage is an ImportPage of an import with Metadata, as it was sent at cluster versions 10 and 11.
type DescribedPage struct {
	Page     ImportPage
	Metadata []ObjectMetadata // one for each change
}

func (*DescribedPage) opcode() Opcode { return opDescribedPage }

func (o *DescribedPage) put(w *writer) {
	o.Page.put(w)
	w.uint(uint64(len(o.Metadata)))
	for i := range o.Metadata {
		w.setAttr(&o.Metadata[i].Attr)
		w.str(o.Metadata[i].Link)
	}
}

func (o *DescribedPage) get(r *reader) {
	o.Page.get(r)
	for range r.count(9) {
		o.Metadata = append(o.Metadata, ObjectMetadata{r.setAttr(), r.str()})
	}
}

func (m *machine) describedPage(o *DescribedPage) OpResult {
	if len(o.Metadata) != len(o.Page.Changes) {
		return OpResult{Code: fabric.Invalid}
	}
	return m.applyPage(&o.Page, func(p *importing, i int) fabric.Code { return p.describedChange(&o.Page.Changes[i], &o.Metadata[i]) })
}

// describedChange is changeKey for an import with Metadata.
func (p *importing) describedChange(c *ObjectChange, meta *ObjectMetadata) fabric.Code {
	folder, name := path.Split(p.job.Dir() + c.Key)
	if !nameable(c.Key) || name == "" && c.Size > 0 {
		return fabric.Invalid
	}
	dir, _, missing := descend(p.v, folder)
	if name != "" || missing != "" {
		defer p.keepTime(dir, strings.TrimSuffix(folder, missing))()
	}
	if c.Gone {
		return p.changeKey(c)
	}
	var code fabric.Code
	switch {
	case name == "":
		code = p.changeDirectory(c, folder, missing != "")
	case meta.Link != "":
		code = p.changeLink(c, folder, strings.TrimSuffix(name, LinkSuffix), meta.Link)
	default:
		code = p.changeFile(c)
	}
	if now, ok := getListed(p.v, p.op.ID, c.Key); ok && code == fabric.OK {
		p.setAttributes(now.ino, &meta.Attr)
	}
	return code
}

// changeDirectory records the object of a directory. The import's top directory is left as it is unless the import has
// created it.
func (p *importing) changeDirectory(c *ObjectChange, folder string, isNew bool) fabric.Code {
	dir, code := p.directory(folder)
	if code != fabric.OK {
		return code
	}
	if was, _ := getListed(p.v, p.op.ID, c.Key); c.Key == "" && !isNew && was.ino != dir {
		dir = 0
	}
	p.putListed(c, dir)
	return fabric.OK
}

// changeFile is changeKey, but keeps the content, which may have been migrated, if only the metadata is new.
func (p *importing) changeFile(c *ObjectChange) fabric.Code {
	was, known := getListed(p.v, p.op.ID, c.Key)
	if link := c.Key + LinkSuffix; !known && p.isLink(link) { // the listing comes to that key only later
		p.withdraw(link)
	}
	if p.isLink(c.Key) {
		p.gone(c.Key)
		return p.changeKey(c)
	}
	n, ok := getNode(p.v, was.ino)
	if !ok || n.Nlink == 0 || was.object != p.op.ID.Object(c.Key, c.ETag, c.Size) || !p.unwritten(n, was) {
		return p.changeKey(c)
	}
	p.putListed(c, n.Ino)
	p.job.Updated++
	return fabric.OK
}

// changeLink creates a symbolic link. A link's target never changes, so it replaces an earlier one.
func (p *importing) changeLink(c *ObjectChange, folder, name, target string) fabric.Code {
	if name == "" || !nameable(name) || len(target) > fabric.MaxTarget || strings.Contains(target, "\x00") {
		return fabric.Invalid
	}
	dir, code := p.directory(folder)
	if code != fabric.OK {
		return code
	}
	if was, known := getListed(p.v, p.op.ID, c.Key); known && !p.withdraw(c.Key) {
		p.forgetKey(c.Key, was)
	}
	n, code := p.create(dir, name, fabric.NodeSpec{Type: fabric.TypeSymlink, Target: target}, 0)
	if code == fabric.OK {
		p.put(n)
		p.putListed(c, n.Ino)
		p.job.Added++
	}
	return code
}

func (*SourcePage) opcode() Opcode { return opSourcePage }

// sourcePage applies a SourcePage that is an op by itself, as it was at cluster version 12. It gives a changed file a new inode.
func (m *machine) sourcePage(o *SourcePage) OpResult {
	job, ok := GetImport(m.v, o.Page.ID)
	changes := o.Page.Changes
	refresh := o.Refresh != storage.ObjectID{}
	if !ok || job.Metadata && len(o.Entries) != len(changes) || refresh && len(changes) != 1 {
		return OpResult{Code: fabric.Invalid}
	}
	change := func(p *importing, i int) fabric.Code {
		p.newInodes = true
		switch {
		case !job.Metadata:
			return p.changeKey(&changes[i])
		case job.OfDirectory():
			return p.entryChange(&changes[i], &o.Entries[i])
		}
		return p.describedChange(&changes[i], &o.Entries[i].ObjectMetadata)
	}
	if !refresh {
		return m.applyPage(&o.Page, change)
	}
	// A file that was removed stays removed: the read may have been of a snapshot or a clone.
	was, _ := getListed(m.v, o.Page.ID, changes[0].Key)
	if a, _ := GetAttr(m.v, was.ino); was.object != o.Refresh || a.Nlink == 0 {
		return OpResult{Code: fabric.Precondition}
	}
	p, code := m.beginPage(&o.Page, &job)
	if code == fabric.OK {
		code = change(p, 0)
	}
	return OpResult{Code: code}
}

// entryChange is changeKey for an import of a directory.
func (p *importing) entryChange(c *ObjectChange, e *SourceEntry) (code fabric.Code) {
	if !nameable(c.Key) {
		return fabric.Invalid
	}
	if code := checkXattrs(e.Xattrs); code != fabric.OK {
		return code
	}
	folder, name := path.Split(p.job.Dir() + c.Key)
	was, known := getListed(p.v, p.op.ID, c.Key)
	switch {
	case e.Skip != "":
		p.job.skip(c.Key, e.Skip)
		if n, ok := getNode(p.v, was.ino); ok && (n.Type == fabric.TypeDir || p.unwritten(n, was)) {
			p.setAttributes(was.ino, &e.Attr) // what its owner has made private must not stay readable from caches
		}
		return fabric.OK
	case c.Gone:
		p.entryGone(c.Key, was)
		return fabric.OK
	case name == "":
		code = p.changeFolder(c, folder, was)
	case e.Link != "":
		code = p.changeLink(c, folder, name, e.Link)
	case !known:
		return p.addFile(c, e, folder, name)
	default:
		if p.isLink(c.Key) && !p.withdraw(c.Key) {
			p.forgetKey(c.Key, was)
		}
		code = p.changeKey(c)
	}
	now, _ := getListed(p.v, p.op.ID, c.Key)
	if n, ok := getNode(p.v, now.ino); ok && code == fabric.OK {
		n.xattrs(p.v)
		p.describe(n, e)
		p.touch(n)
		p.put(n)
	}
	return code
}

// addFile writes each record of a new file once, since a first run consists of little else.
func (p *importing) addFile(c *ObjectChange, e *SourceEntry, folder, name string) fabric.Code {
	dir, code := p.directory(folder)
	if code != fabric.OK {
		return code
	}
	n, code := p.create(dir, name, fabric.NodeSpec{Type: fabric.TypeFile}, c.Size)
	if code == fabric.OK {
		p.describe(n, e)
		p.refer(n, c)
		p.job.Added++
	}
	return code
}

// changeFolder records a directory with its ETag, by which the hub notices that a file system is no longer mounted there.
func (p *importing) changeFolder(c *ObjectChange, folder string, was listed) fabric.Code {
	_, _, missing := descend(p.v, folder)
	code := p.changeDirectory(c, folder, missing != "")
	if code == fabric.OK {
		p.v.Delete(objectKey(was.object))
		p.putObject(p.op.ID.Object(c.Key, c.ETag, 0), &Object{Import: p.op.ID, Key: c.Key, ETag: c.ETag})
	}
	return code
}
