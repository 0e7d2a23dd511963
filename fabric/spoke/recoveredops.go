package spoke

import (
	"context"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// readDeferredOp reads a deferred op from the journal of an earlier process.
func (rv *recoverer) readDeferredOp(r journal.Record, place journal.Place) (p queuedOp, err error) {
	data := make([]byte, r.Len)
	if err := rv.journal.ReadAt(place, data, 0); err != nil {
		return p, err
	}
	p = queuedOp{record: record{r.Seq, place}, bytes: len(data), lockedIn: r.LockedIn, history: r.History}
	ruleAt := r.Len - min(max(r.Off, 0), r.Len)
	if p.DeferredOp, err = namespace.DecodeStep(data[:ruleAt]); err == nil {
		p.rule, err = order.DecodeRule(data[ruleAt:])
	}
	if err != nil {
		return p, fmt.Errorf("record %d: %w", r.Seq, err)
	}
	p.Open = false // a dead process has no open files
	return p, nil
}

// replayOps sends the deferred ops of an earlier process, with the files that they wait for. It returns the other files.
//
// The hub may not have the inodes of those files yet. So the node takes their state from the journal alone, and the hub compares
// their versions, as it does after a lost session.
func (rv *recoverer) replayOps(ctx context.Context, ops []queuedOp, files []*recoveredFile) ([]*recoveredFile, error) {
	byIno := map[fabric.Ino]*recoveredFile{}
	for _, u := range files {
		byIno[u.ino] = u
	}
	rv.mu.Lock()
	for _, p := range ops {
		for _, v := range p.rule.Follows {
			u := byIno[v.Ino]
			if u != nil && u.records[0].Seq <= v.Seq && (u.note == nil || rv.restoredSince(u)) {
				p.skip = true // its base is unknown, or may be gone
			}
		}
		rv.deferred.push(p)
	}
	rv.inheritOpsLocked(rv.sess)
	loaded := rv.loadFollowedLocked(byIno)
	rv.mu.Unlock()
	if err := rv.awaitDeferred(ctx); err != nil {
		return nil, err
	}
	rv.mu.Lock()
	clear(rv.deferrer.unloaded)
	rv.mu.Unlock()
	if err := rv.writes.awaitPublished(ctx, loaded); err != nil {
		// The ops are gone by now, so the next start recovers these files like any other.
		return nil, &fabric.Error{Op: "publish", Code: fabric.Unavailable, Err: err}
	}
	return slices.DeleteFunc(files, func(u *recoveredFile) bool { return u.file != nil }), nil
}

// loadFollowedLocked prepares the recovered files that queued ops follow, and starts to flush those that the ops wait for.
func (rv *recoverer) loadFollowedLocked(files map[fabric.Ino]*recoveredFile) (loaded []order.Version) {
	for _, p := range rv.deferred.ops {
		for _, v := range p.rule.Follows {
			u := files[v.Ino]
			if p.skip || u == nil || u.file != nil || u.records[0].Seq > v.Seq {
				continue
			}
			if !p.rule.Waits() {
				rv.deferrer.unloaded[u.ino] = rv.fileFromJournalLocked(u, &inode{ino: u.ino})
				continue
			}
			n := rv.meta.inode(u.ino)
			u.file = rv.fileFromJournalLocked(u, n)
			rv.dirty[u.ino] = n
			loaded = append(loaded, order.Version{Ino: u.ino, Seq: u.file.seq})
		}
	}
	for _, v := range loaded {
		delete(rv.deferrer.unloaded, v.Ino)
		rv.writes.flushFollowedLocked(v)
	}
	return loaded
}

func (rv *recoverer) fileFromJournalLocked(u *recoveredFile, n *inode) *file {
	f := rv.writes.newFileLocked(n)
	u.applyLocked(f, u.note.content)
	f.iver = max(u.base, u.note.iver)
	f.hubIver = f.iver
	f.syncedSeq = u.syncedSeq
	f.identity = u.note.identity
	return f
}
