package names

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// ApplyPublish applies the result of a publish that has travelled with deferred ops.
func (t *Table) ApplyPublish(ss *Session, op *namespace.Publish, r namespace.OpResult) {
	t.applyResults(ss, nil, []namespace.Op{op}, []namespace.OpResult{r})
}

// applyResults applies the results of a command. before holds the directories that were cached when it was sent.
func (t *Table) applyResults(ss *Session, before map[fabric.Ino]*Dir, ops []namespace.Op, results []namespace.OpResult) {
	if ss != t.sess {
		return
	}
	t.replies++
	for i, op := range ops[:min(len(ops), len(results))] { // a refusal has only one result
		r := &results[i]
		if r.Held {
			t.Ensure(r.Lost.Ino).PinOrphan()
		}
		if r.Again { // the stored result of a retransmission is out of date
			t.forgetTouched(ops[i : i+1])
			continue
		}
		t.applyToInodes(op, r)
		if r.Code == fabric.OK {
			t.noteNewName(op, r.Attr.Ino)
			t.applyToEntries(before, op, r)
		}
	}
	t.trimEntries()
}

func (t *Table) applyToInodes(op namespace.Op, r *namespace.OpResult) {
	t.updateAttr(&r.Dir.After)
	t.updateAttr(&r.Dir2.After)
	t.updateAttr(&r.Lost)
	if r.Lost.Ino != 0 && r.Lost.Nlink == 0 {
		t.DropIfDeleted(r.Lost.Ino)
	}
	if r.Code != fabric.OK {
		t.updateAttr(&r.Attr)
		return
	}
	switch op := op.(type) {
	case *namespace.Make:
		t.storeCreated(op, r)
	case *namespace.Replace:
		t.updateAttr(&r.Attr)
		t.Ensure(r.Attr.Ino).Pin = NotPinned
	case *namespace.ReclaimOrphan:
		t.updateAttr(&r.Attr)
		t.Ensure(op.Ino).PinOrphan()
	default:
		t.updateAttr(&r.Attr)
	}
}

// forgetReplaced drops what an op that has succeeded has replaced, and its result does not show. The replies to two concurrent
// changes of xattrs may arrive in either order, so we could not apply them anyway.
func (t *Table) forgetReplaced(op namespace.Op) {
	switch op := op.(type) {
	case *namespace.SetXattr, *namespace.RemoveXattr:
		if n := t.inodes[namespace.FootprintOf(op).Inode]; n.IsValid() {
			n.state.Partial = true
		}
	case *namespace.Clone:
		if n := t.inodes[op.Dst]; n != nil {
			n.Invalidate()
			n.state.Partial = true
		}
	}
}

// storeCreated caches an inode that was just created, if W came with it.
func (t *Table) storeCreated(op *namespace.Make, r *namespace.OpResult) {
	state := namespace.Inode{Attr: r.Attr, Target: op.Spec.Target, Verifier: op.Spec.Verifier, Content: op.Content, Xattrs: op.Xattrs}
	t.store(t.sess, &state)
	n := t.Ensure(state.Ino) // even without a right, so that its name is noted
	switch {
	case state.Type != fabric.TypeDir:
	case n.IsPrivate():
		n.origin = madeHere
	default:
		n.origin = justMade
	}
	if op.Name == "" {
		n.Pin = PinnedTmpfile
	}
}

// applyToEntries applies an op that has succeeded to the cached directories.
func (t *Table) applyToEntries(before map[fabric.Ino]*Dir, op namespace.Op, r *namespace.OpResult) {
	rename, _ := op.(*namespace.Rename)
	for i, at := range ChangedBy(op) {
		d := t.dirs[at.Dir]
		if d == nil {
			continue
		}
		if before[at.Dir] != d { // it was cached while the command was in flight
			t.dropDir(at.Dir)
			continue
		}
		d.ownChanges++
		d.lastOwnChange = t.replies
		if rename != nil && rename.Mode == fabric.RenameExchange { // the result lacks the cookie of the other name
			t.dropDir(at.Dir)
			continue
		}
		if e, changed := entryAfter(op, r, at.Dir, i == 1); changed {
			d.set(at.Name, e)
			t.recountDir(d)
		}
	}
}

// entryAfter returns what an op has made of one of its names. isTarget is set for the new name of a rename.
func entryAfter(op namespace.Op, r *namespace.OpResult, dir fabric.Ino, isTarget bool) (e entry, changed bool) {
	e.dirIver = r.Dir.After.Iver
	if isTarget && dir != r.Dir.After.Ino {
		e.dirIver = r.Dir2.After.Iver
	}
	switch op.(type) {
	case *namespace.Remove:
		return e, true
	case *namespace.Rename:
		if !isTarget {
			return e, r.Dir.After.Iver != r.Dir.Before.Iver // nothing happens to two names of one file
		}
	}
	e.ino = r.Attr.Ino
	e.cookie = r.Cookie
	return e, true
}
