package state4

import (
	"encoding/binary"
	"net/netip"
	"slices"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// SessionID names a session.
type SessionID [16]byte

// NewSessionID returns an ID for a session of a client at a node. secret must be random, since whoever knows the ID can
// act as the client.
func NewSessionID(node uint32, client uint64, secret [8]byte) (id SessionID) {
	binary.BigEndian.PutUint32(id[:], node)
	binary.BigEndian.PutUint32(id[4:], uint32(client>>32))
	copy(id[8:], secret[:])
	return id
}

// Node returns the tag of the node that has the session.
func (id SessionID) Node() uint32 { return binary.BigEndian.Uint32(id[:]) }

// mount returns the Mount of the session's client.
func (id SessionID) mount() uint32 { return binary.BigEndian.Uint32(id[4:]) }

// Channel is the limits of one direction of a session. Sizes are bytes, and include the RPC header.
type Channel struct {
	Request, Reply, CachedReply uint32
	Operations, Slots           uint32
}

// The sizes of a request and a reply that have nothing but SEQUENCE.
const (
	minRequest = 88
	minReply   = 80
)

func (ch Channel) tooSmall() bool { return ch.Request < minRequest || ch.Reply < minReply }

func (ch Channel) within(limit Channel) Channel {
	return Channel{
		Request: min(ch.Request, limit.Request), Reply: min(ch.Reply, limit.Reply), CachedReply: min(ch.CachedReply, limit.CachedReply),
		Operations: min(ch.Operations, limit.Operations), Slots: min(ch.Slots, limit.Slots),
	}
}

// Terms are what a client asks of a session, or what it gets.
type Terms struct {
	Fore, Back Channel
	Callbacks  bool // the connection that created the session carries callbacks
}

// Session runs each request of a client once. Its exported fields never change.
type Session struct {
	ID     SessionID
	Client *Client
	Terms

	slots []slot
}

// slot remembers the last request of a series.
type slot struct {
	used, running bool
	interrupted   bool // a retransmission runs the request again
	sequence      uint32
	digest        uint64
	reply         []byte // empty if it was not kept
}

// SessionRequest is a CREATE_SESSION.
type SessionRequest struct {
	Addr     netip.Addr
	UID      uint32
	Client   uint64
	Sequence uint32
	Terms
}

// CreateSession makes a session with the given ID. A repeated request returns the first one's session instead.
func (t *Table) CreateSession(r SessionRequest, id SessionID) (*Session, error) {
	c, err := t.clientAt(r.Addr, r.Client)
	switch {
	case err != nil:
		return nil, err
	case c.created == nil && c.UID != r.UID:
		return nil, Status(v4.NFS4ERR_CLID_INUSE)
	case c.created != nil && r.Sequence == c.createSeq:
		return c.created, nil
	case r.Sequence != c.createSeq+1:
		return nil, Status(v4.NFS4ERR_SEQ_MISORDERED)
	case r.Fore.tooSmall() || r.Back.tooSmall() || r.Fore.Slots == 0 || r.Fore.Operations == 0:
		return nil, Status(v4.NFS4ERR_TOOSMALL)
	case len(c.sessions) >= t.limits.Sessions:
		return nil, Status(v4.NFS4ERR_NOSPC)
	}
	t.confirm(c)
	s := &Session{ID: id, Client: c, Terms: r.Terms}
	s.Fore = s.Fore.within(t.limits.Channel)
	s.slots = make([]slot, s.Fore.Slots)
	t.sessions[id] = s
	c.sessions = append(c.sessions, s)
	c.createSeq = r.Sequence
	c.created = s
	c.renewed = t.now
	return s, nil
}

// Session finds a session.
func (t *Table) Session(id SessionID) (*Session, error) {
	if s := t.sessions[id]; s != nil {
		return s, nil
	}
	return nil, Status(v4.NFS4ERR_BADSESSION)
}

// DestroySession forgets a session. Its running requests may still Finish.
func (t *Table) DestroySession(s *Session) {
	delete(t.sessions, s.ID)
	s.Client.sessions = slices.DeleteFunc(s.Client.sessions, func(other *Session) bool { return other == s })
	t.ended.Sessions = append(t.ended.Sessions, s)
}

// RequestID identifies a request for ever.
type RequestID struct {
	Session        SessionID
	Sequence, Slot uint32
}

// Request is a compound that begins with SEQUENCE.
type Request struct {
	RequestID
	From             netip.Addr
	Size, Operations uint32
	Digest           uint64 // tells a retransmission from another request with the same ID
}

// Begun says what to do with a request.
type Begun struct {
	Session *Session
	// Repeated means that it has run before, and must not run again. Reply is then its reply, if that was kept.
	Repeated bool
	Reply    []byte
}

// Begin gives a request its slot, and renews the lease. Unless the request is Repeated, the caller must call Finish or Interrupt.
func (t *Table) Begin(r Request) (Begun, error) {
	s, err := t.Session(r.Session)
	switch {
	case err != nil:
		return Begun{}, err
	case r.Slot >= s.Fore.Slots:
		return Begun{}, Status(v4.NFS4ERR_BADSLOT)
	case r.Size > s.Fore.Request:
		return Begun{}, Status(v4.NFS4ERR_REQ_TOO_BIG)
	case r.Operations > s.Fore.Operations:
		return Begun{}, Status(v4.NFS4ERR_TOO_MANY_OPS)
	}
	sl := &s.slots[r.Slot]
	repeated := sl.used && r.Sequence == sl.sequence
	switch {
	case !repeated && r.Sequence != sl.sequence+1:
		return Begun{}, Status(v4.NFS4ERR_SEQ_MISORDERED)
	case sl.running:
		return Begun{}, Status(v4.NFS4ERR_DELAY)
	case repeated && r.Digest != sl.digest:
		return Begun{}, Status(v4.NFS4ERR_SEQ_FALSE_RETRY)
	}
	s.Client.renewed = t.now
	if repeated && !sl.interrupted {
		return Begun{Session: s, Repeated: true, Reply: slices.Clone(sl.reply)}, nil
	}
	*sl = slot{used: true, running: true, sequence: r.Sequence, digest: r.Digest, reply: sl.reply[:0]}
	s.Client.running++
	return Begun{Session: s}, nil
}

// Finish frees a slot, and keeps a copy of the reply if it is small enough. reply may be nil.
func (t *Table) Finish(s *Session, slot uint32, reply []byte) {
	sl := &s.slots[slot]
	sl.running = false
	if len(reply) <= int(s.Fore.CachedReply) {
		sl.reply = append(sl.reply, reply...)
	}
	s.Client.running--
	s.Client.renewed = t.now
}

// Interrupt frees the slot of a request that has no outcome. The client may send the same request again, or the next one.
func (t *Table) Interrupt(s *Session, slot uint32) {
	t.Finish(s, slot, nil)
	s.slots[slot].interrupted = true
}
