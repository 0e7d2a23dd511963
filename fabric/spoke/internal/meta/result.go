package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// applyResultLocked applies the results of a command to the cache. before holds the directories that were cached when
// it was sent.
func (c *Cache) applyResultLocked(ss *Session, before map[fabric.Ino]*directory, ops []namespace.Op, res namespace.Result) {
	if ss != c.sess {
		return
	}
	c.table.replies++
	for i, o := range ops[:min(len(ops), len(res.Ops))] { // a refusal has only one result
		r := &res.Ops[i]
		if r.Held {
			c.table.inode(r.Lost.Ino).pinOrphan()
		}
		if r.Again { // the stored result of a retransmission is out of date
			c.table.forgetTouched(ops[i : i+1])
			continue
		}
		c.table.updateAttr(&r.Dir.After)
		c.table.updateAttr(&r.Dir2.After)
		c.table.updateAttr(&r.Lost)
		if r.Lost.Ino != 0 && r.Lost.Nlink == 0 {
			c.table.dropIfDeleted(c.table.inodes[r.Lost.Ino])
		}
		if m, ok := o.(*namespace.Make); ok && r.Code == fabric.OK {
			c.cacheCreatedLocked(ss, m, r)
		} else {
			c.table.updateAttr(&r.Attr)
		}
		if r.Code != fabric.OK {
			continue
		}
		if _, ok := o.(*namespace.Replace); ok {
			c.table.inode(r.Attr.Ino).pin = notPinned
		}
		if _, ok := o.(*namespace.SetXattr); ok { // now, because a Replace in this command shows the file to readers
			c.forgetXattrsLocked(r.Attr.Ino)
		}
		c.table.noteNewName(o, r.Attr.Ino)
		for j, t := range entryNames(o) {
			d := c.table.dirs[t.dir]
			if d == nil {
				continue
			}
			if before[t.dir] != d {
				c.table.dropDir(t.dir) // it was cached while the command was in flight
				continue
			}
			d.ownChanges++
			d.lastOwnChange = c.table.replies
			e := entry{dirIver: r.Dir.After.Iver}
			if j == 1 && t.dir != r.Dir.After.Ino {
				e.dirIver = r.Dir2.After.Iver
			}
			switch o := o.(type) {
			case *namespace.Remove:
			case *namespace.Rename:
				if o.Mode == fabric.RenameExchange {
					c.table.dropDir(t.dir) // the result lacks the cookie of the other name
					continue
				}
				if j == 1 {
					e.ino, e.cookie = r.Attr.Ino, r.Cookie
				} else if r.Dir.After.Iver == r.Dir.Before.Iver {
					continue // two names of one file: nothing happened
				}
			default:
				e.ino, e.cookie = r.Attr.Ino, r.Cookie
			}
			d.set(t.name, e)
			c.table.recountDir(d)
		}
	}
	c.table.trimEntries()
}

// cacheCreatedLocked caches an inode that was just created, if W came with it.
func (c *Cache) cacheCreatedLocked(ss *Session, m *namespace.Make, r *namespace.OpResult) {
	st := namespace.Inode{Attr: r.Attr, Target: m.Spec.Target, Verifier: m.Spec.Verifier, Content: m.Content, Xattrs: m.Xattrs}
	c.table.store(ss, &st)
	n := c.table.inode(st.Ino)     // even without a right, so that its name is noted
	if st.Type == fabric.TypeDir { // a new directory is usually filled next
		n.origin = justMade
		if n.private() {
			n.origin = madeHere
		}
		n.creates.activeUntil = c.env.Now().Add(c.cfg.Idle)
	}
	if m.Name == "" {
		n.pin = pinnedTmpfile
	}
}

// ResultAttr returns the attributes to reply with: the current ones, or the original ones for a retransmission.
func (c *Cache) ResultAttr(r *namespace.OpResult) fabric.Attr {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.table.inodes[r.Attr.Ino]; !r.Again && n != nil && n.valid() && c.table.valid(n.ino, rights.R) {
		return c.table.attrOf(n)
	}
	return r.Attr
}
