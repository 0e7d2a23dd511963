package spoke

import (
	"context"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// This file applies the result of a command to the cache, the journal and the node's observers.

// entryName names the directories of an op, and its names in them.
type entryName struct {
	dir  fabric.Ino
	name string
}

// entryNames lists what an op may do to entries.
func entryNames(o namespace.Op) []entryName {
	switch o := o.(type) {
	case *namespace.Make:
		if o.Name != "" {
			return []entryName{{o.Dir, o.Name}}
		}
	case *namespace.Link:
		return []entryName{{o.Dir, o.Name}}
	case *namespace.Replace:
		return []entryName{{o.Dir, o.Name}}
	case *namespace.Remove:
		return []entryName{{o.Dir, o.Name}}
	case *namespace.Rename:
		return []entryName{{o.From, o.Old}, {o.To, o.Name}}
	}
	return nil
}

// applyResultLocked lays the results of a command over what is known. mu is held.
func (s *Spoke) applyResultLocked(ss *session, before map[fabric.Ino]*directory, ops []namespace.Op, res namespace.Result) {
	if ss != s.sess {
		return
	}
	s.meta.replies++
	for i, o := range ops {
		r := &res.Ops[i]
		if r.Held {
			s.meta.inode(r.Lost.Ino).orphanPinned = true
		}
		if r.Again { // it tells what was so then (A34)
			s.meta.forgetTouched(ops[i : i+1])
			continue
		}
		s.meta.updateAttr(&r.Dir.After)
		s.meta.updateAttr(&r.Dir2.After)
		s.meta.updateAttr(&r.Lost)
		if m, ok := o.(*namespace.Make); ok && r.Code == fabric.OK {
			s.cacheCreatedLocked(ss, m, r)
		} else {
			s.meta.updateAttr(&r.Attr)
		}
		if r.Code != fabric.OK {
			continue
		}
		if _, ok := o.(*namespace.Replace); ok {
			n := s.meta.inode(r.Attr.Ino)
			n.orphanPinned, n.tmpfile = false, false
		}
		for j, t := range entryNames(o) {
			d := s.meta.dirs[t.dir]
			if d == nil {
				continue
			}
			if before[t.dir] != d {
				delete(s.meta.dirs, t.dir) // it began to be known while the command was on its way
				continue
			}
			d.ownChanges++
			d.lastOwnChange = s.meta.replies
			e := entry{dirIver: r.Dir.After.Iver}
			if j == 1 && t.dir != r.Dir.After.Ino {
				e.dirIver = r.Dir2.After.Iver
			}
			switch o := o.(type) {
			case *namespace.Remove:
			case *namespace.Rename:
				if o.Mode == fabric.RenameExchange {
					delete(s.meta.dirs, t.dir) // of the name that was left the cookie is not told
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
		}
	}
	s.meta.trimEntries(2 * len(ops))
}

// finishOp does what is left of an op once its result is known here, and gives its code as the error.
func (s *Spoke) finishOp(ctx context.Context, op namespace.Op, r *namespace.OpResult, skip fabric.Watcher) error {
	s.journalVersion(&r.Attr)
	s.journalVersion(&r.Lost)
	if r.Code == fabric.OK {
		s.observers.invalidateOp(ctx, op, r, skip)
	}
	s.releaseOrphan(r.Lost.Ino)
	if r.Code != fabric.OK {
		return r.Code
	}
	return nil
}

// journalVersion tells the journal that a file with unpublished writes has another version by a change of our
// own, so that a replay does not take it for somebody else's.
func (s *Spoke) journalVersion(a *fabric.Attr) {
	if a.Ino == 0 {
		return
	}
	s.mu.Lock()
	_, dirty := s.dirty[a.Ino]
	s.mu.Unlock()
	if dirty { // a note that is lost costs a look at the content, or parks it
		s.journal.Append(journal.Record{Type: journal.Published, Ino: a.Ino, Base: a.Iver}, nil)
	}
}

// resultAttr gives the attributes that an op is answered with: those of now, or of then if it came again.
func (s *Spoke) resultAttr(r *namespace.OpResult) fabric.Attr {
	if r.Again {
		return r.Attr
	}
	return s.visibleAttr(&r.Attr)
}

// visibleAttr gives attributes as they are shown: with what is unpublished here, and their freshness.
func (s *Spoke) visibleAttr(a *fabric.Attr) fabric.Attr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.meta.inodes[a.Ino]; n != nil && n.stateValid && s.meta.valid(a.Ino, rights.R) {
		return s.meta.attrOf(n)
	}
	return *a
}
