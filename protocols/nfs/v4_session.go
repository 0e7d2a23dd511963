package nfs

import (
	"context"
	"crypto/rand"
	"hash/maphash"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
)

// serverScope is the same at all nodes and after restarts, as handles are. Clients reclaim only within a scope.
const serverScope = "spokefs"

// exchangeFlags are those that a client may send.
const exchangeFlags = v4.EXCHGID4_FLAG_SUPP_MOVED_REFER | v4.EXCHGID4_FLAG_SUPP_MOVED_MIGR | v4.EXCHGID4_FLAG_BIND_PRINC_STATEID |
	v4.EXCHGID4_FLAG_MASK_PNFS | v4.EXCHGID4_FLAG_UPD_CONFIRMED_REC_A

func (c *compound) exchangeID(context.Context) error {
	id := state4.Identity{Addr: c.from, UID: c.who.UID, Verifier: c.in.u64(), Owner: string(c.in.opaque(v4.NFS4_OPAQUE_LIMIT))}
	flags := c.in.u32()
	if c.minor >= 2 {
		flags &^= v4.EXCHGID4_FLAG_SUPP_FENCE_OPS
	}
	switch v4.StateProtectHow4(c.in.u32()) {
	case v4.SP4_NONE:
	case v4.SP4_SSV:
		return status(v4.NFS4ERR_ENCR_ALG_UNSUPP)
	default: // it would need RPCSEC_GSS
		return status(v4.NFS4ERR_INVAL)
	}
	for range c.in.count(1) { // the domain, name and date of the client's software
		c.in.opaque(v4.NFS4_OPAQUE_LIMIT)
		c.in.opaque(v4.NFS4_OPAQUE_LIMIT)
		c.in.take(12)
	}
	switch {
	case c.in.bad:
		return errBadXDR
	case flags&^exchangeFlags != 0:
		return status(v4.NFS4ERR_INVAL)
	}
	got, err := c.s.state.lock().Exchange(id, flags&v4.EXCHGID4_FLAG_UPD_CONFIRMED_REC_A != 0)
	c.s.state.unlock()
	if err != nil {
		return err
	}
	if got.Replaces {
		c.s.log.Warn("nfs: a client with open files has restarted, or two clients share an address and a host name",
			"client", id.Addr, "name", id.Owner)
	}
	flags = v4.EXCHGID4_FLAG_USE_NON_PNFS
	if got.Confirmed {
		flags |= v4.EXCHGID4_FLAG_CONFIRMED_R
	}
	c.out.u64(got.ID)
	c.out.words(got.Sequence, flags, uint32(v4.SP4_NONE))
	c.out.u64(0) // the minor part of the server's name
	c.out.name(c.s.state.name)
	c.out.name(serverScope)
	c.out.u32(0) // no description of our software
	return nil
}

func (d *dec) channel() state4.Channel {
	d.u32() // padding of headers, which is for RDMA
	ch := state4.Channel{Request: d.u32(), Reply: d.u32(), CachedReply: d.u32(), Operations: d.u32(), Slots: d.u32()}
	d.take(4 * d.count(1)) // also for RDMA
	return ch
}

func (e *enc) channel(ch state4.Channel) {
	e.words(0, ch.Request, ch.Reply, ch.CachedReply, ch.Operations, ch.Slots, 0)
}

func (d *dec) sessionID() (id state4.SessionID) {
	copy(id[:], d.take(len(id)))
	return id
}

const sessionFlags = v4.CREATE_SESSION4_FLAG_PERSIST | v4.CREATE_SESSION4_FLAG_CONN_BACK_CHAN | v4.CREATE_SESSION4_FLAG_CONN_RDMA

func (c *compound) createSession(context.Context) error {
	r := state4.SessionRequest{Addr: c.from, UID: c.who.UID, Client: c.in.u64(), Sequence: c.in.u32()}
	flags := c.in.u32()
	r.Terms = state4.Terms{Fore: c.in.channel(), Back: c.in.channel(), Callbacks: flags&v4.CREATE_SESSION4_FLAG_CONN_BACK_CHAN != 0}
	target := c.in.callbackTarget()
	switch {
	case c.in.bad:
		return errBadXDR
	case flags&^sessionFlags != 0:
		return status(v4.NFS4ERR_INVAL)
	}
	var id state4.SessionID
	rand.Read(id[:])
	t := c.s.state.lock()
	defer c.s.state.unlock()
	session, err := t.CreateSession(r, id)
	if err != nil {
		return err
	}
	if session.ID == id {
		back := newBackChannel(session, c.minor, target)
		if session.Callbacks {
			back.conn.Store(c.conn)
		}
		c.s.state.backs[session] = back
	}
	flags = 0
	if session.Callbacks {
		flags = v4.CREATE_SESSION4_FLAG_CONN_BACK_CHAN
	}
	c.out.fixed(session.ID[:])
	c.out.words(r.Sequence, flags)
	c.out.channel(session.Fore)
	c.out.channel(session.Back)
	return nil
}

// bindConnection matters only for callbacks. Any connection may carry a session's requests.
func (c *compound) bindConnection(context.Context) error {
	id, asked, _ := c.in.sessionID(), v4.ChannelDirFromClient4(c.in.u32()), c.in.boolean()
	granted, known := map[v4.ChannelDirFromClient4]v4.ChannelDirFromServer4{
		v4.CDFC4_FORE: v4.CDFS4_FORE, v4.CDFC4_BACK: v4.CDFS4_BACK,
		v4.CDFC4_FORE_OR_BOTH: v4.CDFS4_BOTH, v4.CDFC4_BACK_OR_BOTH: v4.CDFS4_BOTH,
	}[asked]
	if c.in.bad || !known {
		return errBadXDR
	}
	t := c.s.state.lock()
	defer c.s.state.unlock()
	session, err := t.Session(id)
	if err != nil {
		return err
	}
	if granted != v4.CDFS4_FORE {
		c.s.state.backs[session].conn.Store(c.conn)
	}
	c.out.fixed(id[:])
	c.out.u32(uint32(granted))
	c.out.boolean(false) // no RDMA
	return nil
}

func (c *compound) controlBackChannel(context.Context) error {
	target := c.in.callbackTarget()
	if c.in.bad {
		return errBadXDR
	}
	c.s.state.lock()
	defer c.s.state.unlock()
	if back := c.s.state.backs[c.begun.Session]; back != nil {
		back.target.Store(target)
	}
	return nil
}

func (c *compound) destroySession(context.Context) error {
	id := c.in.sessionID()
	if c.in.bad {
		return errBadXDR
	}
	t := c.s.state.lock()
	defer c.s.state.unlock()
	session, err := t.Session(id)
	switch {
	case err != nil:
		return err
	case session == c.begun.Session && !c.last():
		return status(v4.NFS4ERR_NOT_ONLY_OP)
	}
	t.DestroySession(session)
	return nil
}

func (c *compound) destroyClient(context.Context) error {
	id := c.in.u64()
	if c.in.bad {
		return errBadXDR
	}
	t := c.s.state.lock()
	defer c.s.state.unlock()
	return t.DestroyClient(c.from, id)
}

func (c *compound) completeReclaim(context.Context) error {
	oneFileSystem := c.in.boolean()
	switch {
	case c.in.bad:
		return errBadXDR
	case oneFileSystem: // it ends a migration, and there are none
		return c.needHandle()
	}
	c.s.locks.Reclaimed(lockPeer(c.client))
	c.s.state.lock()
	defer c.s.state.unlock()
	return c.client.CompleteReclaim()
}

// digest identifies the caller and the remaining operations, except for the bulk of a WRITE.
func (c *compound) digest() uint64 {
	var h maphash.Hash
	h.SetSeed(c.s.state.seed)
	maphash.WriteComparable(&h, c.from.As16())
	maphash.WriteComparable(&h, c.who.UID)
	h.Write(c.in.p[:min(len(c.in.p), smallBlock)])
	return h.Sum64()
}

func (c *compound) sequence(context.Context) (err error) {
	id := state4.RequestID{Session: c.in.sessionID(), Sequence: c.in.u32(), Slot: c.in.u32()}
	c.in.u32() // the highest slot in use
	c.mustKeep = c.in.boolean()
	if c.in.bad {
		return errBadXDR
	}
	c.slot = state4.Request{RequestID: id, Size: uint32(c.size), Operations: c.count, Digest: c.digest()}
	cs := c.s.state
	t := cs.lock()
	defer cs.unlock()
	if c.begun, err = t.Begin(c.slot); err != nil {
		if err == status(v4.NFS4ERR_BADSESSION) {
			cs.orphans.Add(c.slot)
		}
		return err
	}
	session := c.begun.Session
	c.client = session.Client
	c.firstID = cs.orphans.FirstID(c.slot)
	var flags uint32
	if cs.backs[session].broken() {
		flags |= v4.SEQ4_STATUS_CB_PATH_DOWN_SESSION
	}
	if c.client.HasRevoked() {
		flags |= v4.SEQ4_STATUS_RECALLABLE_STATE_REVOKED
	}
	highest := session.Fore.Slots - 1
	c.out.fixed(id.Session[:])
	c.out.words(id.Sequence, id.Slot, highest, highest, flags)
	return nil
}
