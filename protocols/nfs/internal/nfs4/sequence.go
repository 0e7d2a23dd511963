package nfs4

import (
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
)

// digest identifies the user and the remaining operations, except for the bulk of a WRITE. It is the same at all nodes.
func (c *compound) digest() uint64 {
	return xxh3.Hash(c.In.Buf[:min(len(c.In.Buf), rpc.SmallBlock)]) + uint64(c.Who.UID)
}

// slotKey names a slot of a session.
type slotKey struct {
	session state4.SessionID
	slot    uint32
}

// beginLocked is Table.Begin, but it waits for a slot that is in use, and releases mu meanwhile. A quick DELAY would make Linux
// pause for 15 s, and would hide from a forwarding node that this one is stuck.
func (cs *clientState) beginLocked(ctx context.Context, r state4.Request) (state4.Begun, error) {
	key := slotKey{r.Session, r.Slot}
	for {
		begun, err := cs.table.Begin(r)
		if err != status(v4.NFS4ERR_DELAY) || ctx.Err() != nil {
			return begun, err
		}
		freed := cs.awaitedSlots[key]
		if freed == nil {
			freed = make(chan struct{})
			cs.awaitedSlots[key] = freed
		}
		cs.unlock()
		await(ctx, freed)
		cs.lock()
	}
}

// wakeSlotLocked ends the waits for the slot of a request that has ended.
func (cs *clientState) wakeSlotLocked(r state4.Request) {
	key := slotKey{r.Session, r.Slot}
	if freed := cs.awaitedSlots[key]; freed != nil {
		close(freed)
		delete(cs.awaitedSlots, key)
	}
}

func (c *compound) sequence(ctx context.Context) (err error) {
	id := state4.RequestID{Session: decodeSessionID(&c.In), Sequence: c.In.Uint32(), Slot: c.In.Uint32()}
	highestInUse := c.In.Uint32()
	c.mustKeep = c.In.Bool()
	if c.In.Bad {
		return errBadXDR
	}
	c.slot = state4.Request{RequestID: id, From: c.From, Size: uint32(c.Size), Operations: c.count, Digest: c.digest()}
	cs := c.s.state
	cs.lock()
	defer cs.unlock()
	if c.begun, err = cs.beginLocked(ctx, c.slot); err != nil {
		if err == status(v4.NFS4ERR_BADSESSION) {
			cs.orphans.Add(c.slot)
		}
		return err
	}
	session := c.begun.Session
	c.client = session.Client
	c.visit = cs.visits[c.client]
	c.gathered = c.visit.gathered
	var flags uint32
	if cs.backs[session].shouldAskLocked(highestInUse > 0) {
		flags |= v4.SEQ4_STATUS_CB_PATH_DOWN_SESSION
	}
	if c.client.HasRevoked() {
		flags |= v4.SEQ4_STATUS_RECALLABLE_STATE_REVOKED
	}
	highest := session.Fore.Slots - 1
	c.Out.Fixed(id.Session[:])
	c.Out.Words(id.Sequence, id.Slot, highest, highest, flags)
	return nil
}
