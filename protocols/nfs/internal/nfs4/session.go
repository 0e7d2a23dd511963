package nfs4

import (
	"context"
	"crypto/rand"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// serverScope is the same at all nodes and after restarts, as handles are. Clients reclaim only within a scope.
const serverScope = "spokefs"

// exchangeFlags are those that a client may send.
const exchangeFlags = v4.EXCHGID4_FLAG_SUPP_MOVED_REFER | v4.EXCHGID4_FLAG_SUPP_MOVED_MIGR | v4.EXCHGID4_FLAG_BIND_PRINC_STATEID |
	v4.EXCHGID4_FLAG_MASK_PNFS | v4.EXCHGID4_FLAG_UPD_CONFIRMED_REC_A

func (c *compound) exchangeID(context.Context) error {
	id := state4.Identity{Addr: c.From, UID: c.Who.UID, Verifier: c.In.Uint64(), Owner: string(c.In.Opaque(v4.NFS4_OPAQUE_LIMIT))}
	flags := c.In.Uint32()
	if c.minor >= 2 {
		flags &^= v4.EXCHGID4_FLAG_SUPP_FENCE_OPS
	}
	switch v4.StateProtectHow4(c.In.Uint32()) {
	case v4.SP4_NONE:
	case v4.SP4_SSV:
		return status(v4.NFS4ERR_ENCR_ALG_UNSUPP)
	default: // it would need RPCSEC_GSS
		return status(v4.NFS4ERR_INVAL)
	}
	for range c.In.Count(1) { // the domain, name and date of the client's software
		c.In.Opaque(v4.NFS4_OPAQUE_LIMIT)
		c.In.Opaque(v4.NFS4_OPAQUE_LIMIT)
		c.In.Take(12)
	}
	switch {
	case c.In.Bad:
		return errBadXDR
	case flags&^exchangeFlags != 0:
		return status(v4.NFS4ERR_INVAL)
	}
	got, err := c.exchange(id, flags&v4.EXCHGID4_FLAG_UPD_CONFIRMED_REC_A != 0)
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
	c.Out.Uint64(got.ID)
	c.Out.Words(got.Sequence, flags, uint32(v4.SP4_NONE))
	c.Out.Uint64(0) // the minor part of the server's name
	c.Out.Text(c.s.state.name)
	c.Out.Text(serverScope)
	c.Out.Uint32(0) // no description of our software
	return nil
}

// exchange finds or makes a client's record. A client that has lost its session first tries to create one under its old ID,
// over the same connection, which shows who it was.
func (c *compound) exchange(id state4.Identity, update bool) (state4.Exchanged, error) {
	var former uint64
	if c.Conn != nil {
		former = c.Conn.StaleClient.Load()
	}
	cs := c.s.state
	t := cs.lock()
	defer cs.unlock()
	if old := t.LeftBehind(id, former); old != nil && !update {
		cs.evictLocked(cs.visits[old])
	}
	return t.Exchange(id, update, former)
}

func (c *compound) noteStaleClient(id uint64) {
	if c.Conn != nil {
		c.Conn.StaleClient.Store(id)
	}
}

// welcomeLocked prepares for the requests of a new session.
func (c *compound) welcomeLocked(session *state4.Session, target *rpc.CallbackTarget) {
	cs := c.s.state
	back := newBackChannel(session, c.minor, target)
	if session.Callbacks {
		back.conn.Store(c.Conn)
	}
	cs.backs[session] = back
	v, known := cs.visits[session.Client]
	if !known {
		v = newVisit(session.Client, c.minor)
		cs.visits[session.Client] = v
	}
	if known || session.Client.Returning {
		c.s.gatherOrphansLocked(v)
	}
	c.noteStaleClient(0)
}

func decodeChannel(d *xdr.Decoder) state4.Channel {
	d.Uint32() // padding of headers, which is for RDMA
	ch := state4.Channel{Request: d.Uint32(), Reply: d.Uint32(), CachedReply: d.Uint32(), Operations: d.Uint32(), Slots: d.Uint32()}
	d.Take(4 * d.Count(1)) // also for RDMA
	return ch
}

func encodeChannel(e *xdr.Encoder, ch state4.Channel) {
	e.Words(0, ch.Request, ch.Reply, ch.CachedReply, ch.Operations, ch.Slots, 0)
}

func decodeSessionID(d *xdr.Decoder) (id state4.SessionID) {
	copy(id[:], d.Take(len(id)))
	return id
}

const sessionFlags = v4.CREATE_SESSION4_FLAG_PERSIST | v4.CREATE_SESSION4_FLAG_CONN_BACK_CHAN | v4.CREATE_SESSION4_FLAG_CONN_RDMA

func (c *compound) createSession(context.Context) error {
	r := state4.SessionRequest{Addr: c.From, UID: c.Who.UID, Client: c.In.Uint64(), Sequence: c.In.Uint32()}
	flags := c.In.Uint32()
	r.Terms = state4.Terms{Fore: decodeChannel(&c.In), Back: decodeChannel(&c.In)}
	r.Callbacks = flags&v4.CREATE_SESSION4_FLAG_CONN_BACK_CHAN != 0
	target := decodeCallbackTarget(&c.In)
	switch {
	case c.In.Bad:
		return errBadXDR
	case flags&^sessionFlags != 0:
		return status(v4.NFS4ERR_INVAL)
	}
	var secret [8]byte
	rand.Read(secret[:])
	id := state4.NewSessionID(c.s.tag(), r.Client, secret)
	t := c.s.state.lock()
	defer c.s.state.unlock()
	if v := c.s.state.visits[t.InterruptedRecovery(r)]; v != nil && v.canStartOverLocked() {
		c.s.state.evictLocked(v)
	}
	session, err := t.CreateSession(r, id)
	if err == status(v4.NFS4ERR_STALE_CLIENTID) {
		c.noteStaleClient(r.Client)
	}
	if err != nil {
		return err
	}
	if session.ID == id {
		c.welcomeLocked(session, target)
	}
	flags = 0
	if session.Callbacks {
		flags = v4.CREATE_SESSION4_FLAG_CONN_BACK_CHAN
	}
	c.Out.Fixed(session.ID[:])
	c.Out.Words(r.Sequence, flags)
	encodeChannel(&c.Out, session.Fore)
	encodeChannel(&c.Out, session.Back)
	return nil
}

// bindConnection matters only for callbacks. Any connection may carry a session's requests.
func (c *compound) bindConnection(context.Context) error {
	id, asked, _ := decodeSessionID(&c.In), v4.ChannelDirFromClient4(c.In.Uint32()), c.In.Bool()
	granted, known := map[v4.ChannelDirFromClient4]v4.ChannelDirFromServer4{
		v4.CDFC4_FORE: v4.CDFS4_FORE, v4.CDFC4_BACK: v4.CDFS4_BACK,
		v4.CDFC4_FORE_OR_BOTH: v4.CDFS4_BOTH, v4.CDFC4_BACK_OR_BOTH: v4.CDFS4_BOTH,
	}[asked]
	if c.In.Bad || !known {
		return errBadXDR
	}
	t := c.s.state.lock()
	defer c.s.state.unlock()
	session, err := t.Session(id)
	if err != nil {
		return err
	}
	if granted != v4.CDFS4_FORE {
		c.s.state.backs[session].conn.Store(c.Conn)
	}
	c.Out.Fixed(id[:])
	c.Out.Uint32(uint32(granted))
	c.Out.Bool(false) // no RDMA
	return nil
}

func (c *compound) controlBackChannel(context.Context) error {
	target := decodeCallbackTarget(&c.In)
	if c.In.Bad {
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
	id := decodeSessionID(&c.In)
	if c.In.Bad {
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
	id := c.In.Uint64()
	if c.In.Bad {
		return errBadXDR
	}
	t := c.s.state.lock()
	defer c.s.state.unlock()
	return t.DestroyClient(c.From, id)
}

func (c *compound) completeReclaim(context.Context) error {
	oneFileSystem := c.In.Bool()
	switch {
	case c.In.Bad:
		return errBadXDR
	case oneFileSystem: // it ends a migration, and there are none
		return c.needHandle()
	}
	c.s.locks.Reclaimed(lockPeer(c.client))
	c.s.state.lock()
	defer c.s.state.unlock()
	err := c.client.CompleteReclaim()
	if err == nil {
		close(c.visit.reclaimed)
		c.visit.reopens.finishLocked()
	}
	return err
}
