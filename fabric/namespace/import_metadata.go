package namespace

import (
	"path"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// LinkSuffix ends the key of an object whose content is the target of a symbolic link, as in rclone.
const LinkSuffix = ".rclonelink"

// maxDescribedChanges bounds a DescribedPage, so that it fits into a command with the longest keys and links.
const maxDescribedChanges = 128

// DescribedPage is an ImportPage of an import with Metadata. It needs fabric.VersionExports.
type DescribedPage struct {
	Page     ImportPage
	Metadata []ObjectMetadata // one for each change
}

// ObjectMetadata is what an object's metadata says of its file.
type ObjectMetadata struct {
	Attr fabric.SetAttr // mode, owner and times
	Link string         // the target, if it is a symbolic link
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

// describedChange is change for an import with Metadata.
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
		return p.change(c)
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

// keepTime returns a function that gives a directory its present time back, if it has that from an object.
func (p *importing) keepTime(dir fabric.Ino, folder string) (restore func()) {
	key, inside := strings.CutPrefix(folder, p.job.Dir())
	if marker, _ := getListed(p.v, p.op.ID, key); !inside || marker.ino != dir {
		return func() {}
	}
	before, _ := GetAttr(p.v, dir)
	return func() {
		if n, _ := getNode(p.v, dir); n.Mtime != before.Mtime {
			n.Mtime = before.Mtime
			p.put(n)
		}
	}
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

// changeFile is change, but keeps the content, which may have been migrated, if only the metadata is new.
func (p *importing) changeFile(c *ObjectChange) fabric.Code {
	was, known := getListed(p.v, p.op.ID, c.Key)
	if link := c.Key + LinkSuffix; !known && p.isLink(link) { // the listing comes to that key only later
		p.withdraw(link)
	}
	if p.isLink(c.Key) {
		p.gone(c.Key)
		return p.change(c)
	}
	n, ok := getNode(p.v, was.ino)
	if !ok || n.Nlink == 0 || was.object != p.op.ID.Object(c.Key, c.ETag, c.Size) || !p.unwritten(n, was) {
		return p.change(c)
	}
	p.putListed(c, n.Ino)
	p.job.Updated++
	return fabric.OK
}

// isLink reports whether a key has become a symbolic link.
func (p *importing) isLink(key string) bool {
	was, _ := getListed(p.v, p.op.ID, key)
	a, _ := GetAttr(p.v, was.ino)
	return a.Type == fabric.TypeSymlink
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

// setAttributes applies an object's metadata.
func (p *importing) setAttributes(ino fabric.Ino, a *fabric.SetAttr) {
	n, ok := getNode(p.v, ino)
	if !ok || a.Set == 0 {
		return
	}
	applyMetadata(n, a)
	p.touch(n)
	p.put(n)
}

// applyMetadata gives files no setuid or setgid bit, because whoever can write to the source would then be root at every
// mount.
func applyMetadata(n *node, a *fabric.SetAttr) {
	if a.Set&fabric.SetMode != 0 && n.Type != fabric.TypeSymlink {
		n.Mode = a.Mode & fabric.ModeAll
	}
	if n.Type == fabric.TypeFile {
		n.Mode &^= fabric.ModeSetuid | fabric.ModeSetgid
	}
	if a.Set&fabric.SetUID != 0 {
		n.UID = a.UID
	}
	if a.Set&fabric.SetGID != 0 {
		n.GID = a.GID
	}
	if a.Set&fabric.SetMtime != 0 {
		n.Mtime = a.Mtime
	}
	if a.Set&fabric.SetAtime != 0 {
		n.Atime = a.Atime
	}
}
