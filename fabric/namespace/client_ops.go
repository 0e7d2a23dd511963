package namespace

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// ClaimClient makes this session's node the one that serves a client; fabric.SiteClient describes the fields. It may be repeated.
//
// The result has the claim's Number, and Held if locks or pins are kept for the client. Its code is Locked while there are
// former claims. If the client has arrived at another node since, the code is Precondition, and Number is that time.
type ClaimClient struct {
	Name         [16]byte
	Mount        uint32
	MountUnknown bool
	Arrived      fabric.Time
	Grace        time.Duration
}

func (*ClaimClient) opcode() Opcode { return opClaimClient }

func (o *ClaimClient) put(w *writer) {
	w.raw(o.Name[:])
	w.uint(uint64(o.Mount))
	w.bool(o.MountUnknown)
	w.int(int64(o.Arrived))
	w.int(int64(o.Grace))
}

func (o *ClaimClient) get(r *reader) {
	*o = ClaimClient{r.session(), r.u32(), r.bool(), fabric.Time(r.int()), time.Duration(r.int())}
}

func (m *machine) claimClient(o *ClaimClient) OpResult {
	claim := Claim{m.sess.ID, uint32(m.index) | fabric.ClaimBit}
	c := m.findClient(o, claim.Number)
	_, numberTaken := m.v.Get(claimKey(claim))
	switch {
	case o.Arrived == c.Arrived && c.Current.Session == m.sess.ID:
	case o.Arrived <= c.Arrived:
		return OpResult{Code: fabric.Precondition, Number: uint64(c.Arrived)}
	case numberTaken:
		return OpResult{Code: fabric.Exist}
	default:
		m.moveClient(&c, o, claim)
	}
	res := OpResult{Number: uint64(c.Current.Number), Held: HasLocks(m.v, c.ID) || len(sessionInos(m.v, keyHeld, c.ID)) > 0}
	if len(c.Former) > 0 {
		res.Code = fabric.Locked
	}
	return res
}

func (m *machine) moveClient(c *Client, o *ClaimClient, to Claim) {
	if c.Served() {
		m.keepForClient(c)
		c.Former = append(c.Former, c.Current)
	}
	*c = Client{ID: c.ID, Mount: o.Mount, Arrived: o.Arrived, Grace: o.Grace, Current: to, Former: c.Former}
	m.putClient(c)
	m.v.Set(claimKey(to), c.ID[:])
	m.keepLocks(c.ID, func(h *GrantedLock) bool {
		h.PID = to.Number // by which the node knows them for this client's
		return true
	})
}

// ReleaseClient gives up a claim of this session, or a part of what is kept for its client.
type ReleaseClient struct {
	Number uint32
	What   ClientPart
}

// ClientPart says what a ReleaseClient gives up.
type ClientPart uint8

// The values are part of stored formats.
const (
	KeptLocks   ClientPart = iota // the locks that the client has not taken again
	KeptOrphans                   // likewise its pins
	ClaimOnly                     // the claim; the client's locks and pins are kept for its next node
	WholeClient                   // the claim and all that is kept
)

func (*ReleaseClient) opcode() Opcode { return opReleaseClient }

func (o *ReleaseClient) put(w *writer) {
	w.uint(uint64(o.Number))
	w.u8(uint8(o.What))
}

func (o *ReleaseClient) get(r *reader) { *o = ReleaseClient{r.u32(), ClientPart(r.u8())} }

func (m *machine) releaseClient(o *ReleaseClient) OpResult {
	claim := Claim{m.sess.ID, o.Number}
	switch c, _ := ClaimedClient(m.v, claim); {
	case o.What > WholeClient:
		return OpResult{Code: fabric.Invalid}
	case o.What >= ClaimOnly:
		m.endClaim(claim, o.What == ClaimOnly)
	case c.Current != claim: // what is kept belongs to another node by now
	case o.What == KeptLocks:
		m.dropLocks(c.ID)
	default:
		m.endOrphanPins(c.ID)
	}
	return OpResult{}
}

// ReclaimOrphan pins an unlinked inode for this session. It fails with Stale unless the inode is kept for one of its clients.
type ReclaimOrphan struct{ Ino fabric.Ino }

func (*ReclaimOrphan) opcode() Opcode  { return opReclaimOrphan }
func (o *ReclaimOrphan) put(w *writer) { w.uint(uint64(o.Ino)) }
func (o *ReclaimOrphan) get(r *reader) { o.Ino = fabric.Ino(r.uint()) }

func (m *machine) reclaimOrphan(o *ReclaimOrphan) OpResult {
	for _, id := range pinHolders(m.v, o.Ino) {
		if c, _ := GetClient(m.v, id); c.Current.Session == m.sess.ID {
			m.pinOrphan(m.sess.ID, o.Ino)
			return OpResult{}
		}
	}
	return OpResult{Code: fabric.Stale}
}

// ExpireClient forgets a client and frees what is kept for it, unless it has arrived at another node since.
type ExpireClient struct {
	ID      fabric.SessionID
	Arrived fabric.Time
}

func (*ExpireClient) opcode() Opcode { return opExpireClient }

func (o *ExpireClient) put(w *writer) {
	w.session(o.ID)
	w.int(int64(o.Arrived))
}

func (o *ExpireClient) get(r *reader) { *o = ExpireClient{r.session(), fabric.Time(r.int())} }

func (m *machine) expireClient(o *ExpireClient) OpResult {
	if c, ok := GetClient(m.v, o.ID); ok && !c.Served() && c.Arrived == o.Arrived {
		m.removeClient(&c)
	}
	return OpResult{}
}
