package names

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// This file follows what other nodes do: their changes of names, and the recalls that they cause.

// NoteInvalidation records that another node is about to change names in a directory, and returns the rights to keep. Each
// invalidation makes a writer wait for this node, so we keep D only while the directory is in use, and longer if it is expensive
// to list.
func (t *Table) NoteInvalidation(dir fabric.Ino) (kept rights.Right) {
	d := t.dirs[dir]
	if d == nil {
		return 0
	}
	d.invalidated = true
	d.foreignChanges++
	d.idleDeltas++
	d.nextCookieValid = false // the other node may use cookies that no Push shows
	d.startedEmpty = false
	isInUse := d.idleDeltas <= t.cfg.IdleDeltas+len(d.entries)/t.cfg.Page
	if isInUse && len(d.entries) < t.cfg.Inodes {
		return rights.R | rights.D
	}
	return 0
}

// ApplyPush caches the names in a Push. Of two values for one name, the one from the later version of the directory
// wins, in whichever order they arrive.
func (t *Table) ApplyPush(ss *Session, p *rights.Push) {
	if ss != t.sess {
		return
	}
	t.updateAttr(&p.Dir)
	d := t.dirs[p.Ino]
	if d == nil || p.Dir.Iver < d.minIver {
		return
	}
	for _, e := range p.Entries {
		d.set(e.Name, entry{ino: e.Ino, cookie: e.Cookie, dirIver: p.Dir.Iver})
		t.recountDir(d)
		t.NoteName(e.Ino, p.Ino, e.Name)
	}
	t.trimEntries()
}

// Forget makes the next use of an inode or of its entries ask the hub.
func (t *Table) Forget(ino fabric.Ino) {
	t.dropDir(ino)
	t.Ensure(ino).Invalidate()
}

// BeginRecall stops the use of what a recalled R or D covers, except by reads. What W covers stays until EndRecall.
func (t *Table) BeginRecall(ss *Session, give rights.Give) {
	r := give.Recall
	n := t.inodes[r.Ino]
	if n != nil {
		n.ownership = mayBeShared
	}
	if give.Had&rights.W != 0 || ss.grantedWriteSince(r) {
		return
	}
	if n.IsValid() && give.Had&rights.R != 0 {
		n.validity = stateRecalled
	}
	n.Invalidate() // a recalled state stays so, because two recalls may overlap
	if r.Kind == rights.Take || give.Had&rights.D == 0 {
		t.dropDir(r.Ino)
	}
}

// grantedWriteSince reports whether W was granted after the grant that r revokes. The state that came with W must
// stay cached, because readers could not fetch it again during a recall of that W.
func (ss *Session) grantedWriteSince(r rights.Recall) bool {
	right, seq := ss.Rights.Right(r.Ino)
	return right&rights.W != 0 && seq > r.Seq && !ss.Rights.Recalled(r.Ino)
}

// KeepEntries returns D if a directory's entries outlast the recall of its W, and drops them otherwise. They do if the
// other node only reads, so that the next run of creates need not list the directory again.
func (t *Table) KeepEntries(ss *Session, r rights.Recall) rights.Right {
	d := t.dirs[r.Ino]
	right, seq := ss.Rights.Right(r.Ino)
	sameGrant := ss == t.sess && right&rights.W != 0 && seq <= r.Seq
	otherOnlyReads := r.Kind == rights.Shared && !ss.Rights.Taken(r.Ino)
	if d == nil || !sameGrant || !otherOnlyReads {
		t.dropDir(r.Ino)
		return 0
	}
	d.startedEmpty = false // a dirty marker would hide what the other node has seen
	return rights.D
}

// EndRecall stops the reads that a recall has let go on. kept are the rights that the ack keeps.
func (n *Inode) EndRecall(ss *Session, r rights.Recall, kept rights.Right) {
	if kept == 0 && !ss.grantedWriteSince(r) {
		n.Invalidate()
	}
	n.stopRecalledReads()
}

func (n *Inode) stopRecalledReads() {
	if n.validity == stateRecalled {
		n.validity = stateOutdated
	}
}
