package nfs

import (
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
)

// loan is what stands behind a read delegation. Its fields never change.
type loan struct {
	portal fabric.Portal
	attr   fabric.Attr
	open   *state4.State // the one that it came with, which may have ended
	ended  chan struct{} // closed when it is returned or revoked
}

// recalledAttrLocked returns the attributes of a file whose delegation a client is returning. The client asks for them
// on the way, and the file system would not answer before the recall is over.
func (cs *clientState) recalledAttrLocked(c *state4.Client, f state4.File) (a fabric.Attr, ok bool) {
	if s := c.DelegationOn(f); s != nil && s.Recalled() {
		return cs.loans[s].attr, true
	}
	return a, false
}

// offerDelegation appends the last part of the reply to an OPEN.
func (c *compound) offerDelegation(ctx context.Context, o *opening) {
	const refused = uint32(v4.OPEN_DELEGATE_NONE_EXT)
	switch o.wish {
	case v4.OPEN4_SHARE_ACCESS_WANT_NO_DELEG:
		c.out.words(refused, uint32(v4.WND4_NOT_WANTED))
		return
	case v4.OPEN4_SHARE_ACCESS_WANT_CANCEL:
		c.out.words(refused, uint32(v4.WND4_CANCELLED))
		return
	case v4.OPEN4_SHARE_ACCESS_WANT_WRITE_DELEG:
		c.out.words(refused, uint32(v4.WND4_WRITE_DELEG_NOT_SUPP_FTYPE))
		return
	}
	switch id, ok := c.delegate(ctx, o); {
	case ok:
		c.out.u32(uint32(v4.OPEN_DELEGATE_READ))
		c.out.stateID(id)
		c.out.boolean(false)                               // it is not being recalled
		c.out.words(v4.ACE4_ACCESS_ALLOWED_ACE_TYPE, 0, 0) // it spares no user the ACCESS call
		c.out.name("")
	case o.wish == v4.OPEN4_SHARE_ACCESS_WANT_NO_PREFERENCE:
		c.out.u32(uint32(v4.OPEN_DELEGATE_NONE))
	default:
		c.out.words(refused, uint32(v4.WND4_RESOURCE), 0)
	}
}

// delegate tries to give the client a delegation of the file that it has just opened.
//
// The delegation is recorded first, and the node's right checked afterwards. So a change either shows in that check, or
// finds the delegation and recalls it.
func (c *compound) delegate(ctx context.Context, o *opening) (id state4.StateID, ok bool) {
	at, cs := &c.current, c.s.state
	if o.share.Access != state4.Read || o.reclaim() || o.delegated() || !c.s.lender.prepare(&at.object) {
		return id, false
	}
	s := c.recordLoan()
	if s == nil {
		return id, false
	}
	unchanged := true
	if at.ino.Snapshot() == 0 {
		a := at.stat(ctx)
		unchanged = a != nil && a.Fresh > 0 && a.Ctime == at.attr.Ctime
	}
	t := cs.lock()
	defer cs.unlock()
	if !unchanged || s.Recalled() || !s.Live() {
		t.Remove(s)
		return id, false
	}
	return s.ID(), true
}

// recordLoan returns nil if the client cannot have a delegation of the current file.
func (c *compound) recordLoan() *state4.State {
	at, cs := &c.current, c.s.state
	t := cs.lock()
	defer cs.unlock()
	open, err := c.findLocked(at, currentState, state4.Open)
	if err != nil || cs.backChannelLocked(c.client) == nil {
		return nil
	}
	s := t.Delegate(c.client, at.file())
	if s != nil {
		cs.loans[s] = &loan{portal: at.portal, attr: at.attr, open: open, ended: make(chan struct{})}
	}
	return s
}

func (c *compound) returnDelegation(context.Context) error {
	c.forgetAttrs()
	return c.endState(c.in.stateID(), state4.Delegation)
}

// nextReturn looks ahead for a DELEGRETURN of the current file. Its client forgets the delegation even if the compound fails
// before that operation.
func (d dec) nextReturn() (id state4.StateID, ok bool) {
	op := d.u32()
	if op == uint32(v4.OP_GETATTR) {
		d.bitmap()
		op = d.u32()
	}
	id = d.stateID()
	return id, op == uint32(v4.OP_DELEGRETURN) && !d.bad
}
