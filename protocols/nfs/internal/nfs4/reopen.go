package nfs4

import (
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// Linux reclaims its opens one at a time, and sends nothing else meanwhile. So a reclaim is granted without a look at the
// file, which may take a round trip, a dead node's lease or an operator. The file is opened in the background or at its first
// use, and the caller's access is checked then.

// parallelReopens is how many files of a client are opened in the background at once.
const parallelReopens = 32

// reopens follows the background opens of a visit.
type reopens struct {
	turns   chan struct{} // semaphore
	pending int           // also counts the RECLAIM_COMPLETE that is to come; clientState.mu guards it
	done    chan struct{} // closed when none is pending
}

func newReopens() reopens {
	return reopens{turns: make(chan struct{}, parallelReopens), pending: 1, done: make(chan struct{})}
}

func (r *reopens) finishLocked() {
	if r.pending--; r.pending == 0 {
		close(r.done)
	}
}

// reclaimedUse is a use of a reclaimed open that has no file yet.
type reclaimedUse struct {
	openUse
	visit  *visit
	object vfs.Object
	caller vfs.FileKey
}

// identityAttrs are those that Linux asks for after a reclaim. The handle is enough to know them.
var identityAttrs = bitmapOf(v4.FATTR4_TYPE, v4.FATTR4_FILEID)

// reclaimOpen records an open of the current file without opening it.
func (c *compound) reclaimOpen(o *opening) (id state4.StateID, err error) {
	at := &c.current
	cs := c.s.state
	t := cs.lock()
	defer cs.unlock()
	if err := c.client.CheckReclaim(true); err != nil {
		return id, err
	}
	s, err := t.Open(c.client, at.file(), o.owner, o.share)
	if err != nil {
		return id, err
	}
	for _, use := range uses {
		if key := (openUse{s, use}); o.share.Access&use != 0 && cs.opens[key] == nil && cs.reclaimed[key] == nil {
			cs.reclaimed[key] = &reclaimedUse{key, c.visit, at.Object, c.callerKey(at)}
			c.visit.reopens.pending++
			go c.s.reopenInBackground(cs.reclaimed[key])
		}
	}
	at.reclaimed = true
	return s.ID(), nil
}

func (s *Server) reopenInBackground(r *reclaimedUse) {
	v := r.visit
	v.reopens.turns <- struct{}{}
	s.reopen(v.ctx, r) // after a passing error, the first use tries again
	<-v.reopens.turns
	s.state.lock()
	defer s.state.unlock()
	v.reopens.finishLocked()
}

// reopen opens the file of a reclaimed use. Several calls may run at once.
func (s *Server) reopen(ctx context.Context, r *reclaimedUse) error {
	file, err := r.openFile(ctx)
	if err == nil && r.use == state4.Write {
		delegations := s.state.lock().Delegations(r.open.File.FileID, r.open.Client)
		s.state.unlock()
		s.lender.recall(ctx, delegations) // a write waits for them in any case
	}
	ends := err != nil && r.endsAfter(ctx, err)
	cs := s.state
	t := cs.lock()
	defer cs.unlock()
	wanted := cs.reclaimed[r.openUse] == r
	switch client := r.open.Client; {
	case err == nil:
		f := s.files.Adopt(r.caller, r.object.Portal, file)
		if wanted {
			delete(cs.reclaimed, r.openUse)
			cs.opens[r.openUse] = f
		} else {
			cs.closing = append(cs.closing, f)
		}
	case ends && wanted && !client.Evicted():
		s.log.Warn("nfs: a client has lost an open file and its locks", "client", client.Addr, "inode", r.object.Ino, "err", err)
		t.Remove(r.open)
	}
	return err
}

// endsAfter reports whether an error of openFile ends the open. Nothing tells the holder of a lock that it has ended. So a
// caller who may still lock the file keeps the open, and only this use fails.
func (r *reclaimedUse) endsAfter(ctx context.Context, err error) bool {
	switch fabric.CodeOf(err) {
	case fabric.Stale, fabric.IsDir, fabric.Invalid:
		return true
	case fabric.Denied, fabric.ReadOnly:
		return fabric.CodeOf(r.object.MayLock(ctx)) == fabric.Denied
	}
	return false
}

func (r *reclaimedUse) openFile(ctx context.Context) (fabric.File, error) {
	ctx = opener{ctx, r.open.Client}
	mode := openMode(r.use) | fabric.OpenOwner
	file, err := r.object.OpenFile(ctx, mode)
	cl := r.visit.claimIn(r.object.FSID)
	if fabric.CodeOf(err) != fabric.Stale || cl == nil {
		return file, err
	}
	if !await(ctx, cl.reached[granted]) { // the hub may have kept the removed file for the client
		return nil, fabric.Unavailable
	}
	return r.object.OpenFile(ctx, mode|fabric.OpenReclaimed)
}

// completeOpen opens the files that a reclaimed open still lacks.
func (c *compound) completeOpen(ctx context.Context, open *state4.State) error {
	for _, use := range uses {
		c.s.state.lock()
		r := c.s.state.reclaimed[openUse{open, use}]
		c.s.state.unlock()
		if r == nil {
			continue
		}
		if err := c.s.reopen(ctx, r); err != nil {
			return err
		}
	}
	return nil
}
