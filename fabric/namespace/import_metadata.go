package namespace

import (
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// LinkSuffix ends the key of an object whose content is the target of a symbolic link, as in rclone.
const LinkSuffix = ".rclonelink"

// maxDescribedChanges bounds a page of a bucket with Metadata, so that it fits into a command with the longest keys and links.
const maxDescribedChanges = 128

// ObjectMetadata is what an object's metadata says of its file.
type ObjectMetadata struct {
	Attr fabric.SetAttr // mode, owner and times
	Link string         // the target, if it is a symbolic link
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

// isLink reports whether a key has become a symbolic link.
func (p *importing) isLink(key string) bool {
	was, _ := getListed(p.v, p.op.ID, key)
	a, _ := GetAttr(p.v, was.ino)
	return a.Type == fabric.TypeSymlink
}

// setAttributes applies an object's metadata.
func (p *importing) setAttributes(ino fabric.Ino, a *fabric.SetAttr) {
	n, ok := getNode(p.v, ino)
	if !ok || a.Set == 0 {
		return
	}
	had := n.Permissions()
	applyMetadata(n, a)
	p.touch(n)
	p.put(n)
	p.notePermissions(n, had)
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
