package namespace

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Client records which node of a spoke serves an NFS client. While a node serves it, its locks and orphan pins are those of
// that node's session. Between two nodes they are kept under ID, as if that were a session. See docs/internals/nfs-site.md.
type Client struct {
	ID      fabric.SessionID
	Mount   uint32
	Arrived fabric.Time // at its latest node
	Grace   time.Duration
	Current Claim   // zero while no node serves it
	Former  []Claim // of nodes that may still change something for it
}

// Claim is a session's claim of a client.
type Claim struct {
	Session fabric.SessionID
	Number  uint32
}

// Served reports whether a node has the client.
func (c *Client) Served() bool { return c.Current != Claim{} }

const (
	// clientNameLen is how many bytes of Client.ID name the spoke and the machine.
	clientNameLen = 12
	// maxKeptOrphans limits the pins that are kept for a client. It gets all of its node's, since only it knows which it needs.
	maxKeptOrphans = 256
)

func (w *writer) claim(c Claim) {
	w.session(c.Session)
	w.uint(uint64(c.Number))
}

func (r *reader) claim() Claim { return Claim{r.session(), r.u32()} }

// GetClient reads a client's record.
func GetClient(v kv.View, id fabric.SessionID) (Client, bool) {
	return load(v, sessionKey(keyClient, id), func(r *reader) Client {
		c := Client{ID: id, Mount: r.u32(), Arrived: fabric.Time(r.int()), Grace: time.Duration(r.int()), Current: r.claim()}
		for range r.count(17) {
			c.Former = append(c.Former, r.claim())
		}
		return c
	})
}

func (m *machine) putClient(c *Client) {
	save(m.v, sessionKey(keyClient, c.ID), func(w *writer) {
		w.uint(uint64(c.Mount))
		w.int(int64(c.Arrived))
		w.int(int64(c.Grace))
		w.claim(c.Current)
		w.uint(uint64(len(c.Former)))
		for _, former := range c.Former {
			w.claim(former)
		}
	})
}

// Clients yields all clients.
func Clients(v kv.View) iter.Seq[Client] { return clientsNamed(v, nil) }

func clientsNamed(v kv.View, prefix []byte) iter.Seq[Client] {
	return func(yield func(Client) bool) {
		from := append(newKey(keyClient), prefix...)
		for k := range v.Scan(from, after(from)) {
			if c, _ := GetClient(v, fabric.SessionID(k[1:])); !yield(c) {
				return
			}
		}
	}
}

func claimKey(c Claim) []byte {
	return binary.BigEndian.AppendUint32(sessionKey(keyClaim, c.Session), c.Number)
}

// ClaimedClient returns the client of a current or former claim.
func ClaimedClient(v kv.View, claim Claim) (Client, bool) {
	id, ok := v.Get(claimKey(claim))
	if !ok {
		return Client{}, false
	}
	return GetClient(v, fabric.SessionID(id))
}

// HasLocks reports whether a session has locks, or locks are kept for a client.
func HasLocks(v kv.View, id fabric.SessionID) bool { return len(sessionInos(v, keyLocked, id)) > 0 }

// mayHold reports whether locks and orphan pins may exist under an ID.
func mayHold(v kv.View, id fabric.SessionID) bool {
	_, isSession := GetSession(v, id)
	_, isClient := GetClient(v, id)
	return isSession || isClient
}

// findClient returns the record that a claim is about, or a new one whose ID ends with number. A spoke never finds another's.
func (m *machine) findClient(o *ClaimClient, number uint32) Client {
	name := sha256.Sum256(append(o.Name[:], SpokeOf(m.sess.Node)...))
	found := Client{ID: fabric.SessionID(binary.BigEndian.AppendUint32(name[:clientNameLen], number))}
	for c := range clientsNamed(m.v, name[:clientNameLen]) {
		if c.Mount == o.Mount {
			return c
		}
		if o.MountUnknown && c.Arrived > found.Arrived {
			found = c
		}
	}
	return found
}

// keepForClient moves a client's locks from its node's session to its own ID, and copies that session's pins.
func (m *machine) keepForClient(c *Client) {
	from := c.Current
	for _, ino := range sessionInos(m.v, keyLocked, from.Session) {
		t := GetLocks(m.v, ino)
		moved := false
		for i := range t {
			if h := &t[i]; h.Session == from.Session && h.Moves() && h.PID == from.Number {
				h.Session = c.ID
				moved = true
			}
		}
		if moved {
			m.putLocks(ino, t)
			m.noteLockHolder(ino, t, from.Session)
			m.noteLockHolder(ino, t, c.ID)
		}
	}
	pinned := sessionInos(m.v, keyHeld, from.Session)
	for _, ino := range pinned[:min(len(pinned), maxKeptOrphans)] {
		m.pinOrphan(c.ID, ino)
	}
}

// servedClient returns the ID of the client for which a session asks for a lock.
func servedClient(v kv.View, l *GrantedLock) (fabric.SessionID, bool) {
	if !l.Moves() {
		return fabric.SessionID{}, false
	}
	claim := Claim{l.Session, l.PID}
	c, ok := ClaimedClient(v, claim)
	return c.ID, ok && c.Current == claim
}

// endClaim removes a current or former claim. keep is as in fabric.ClientClaim.Release.
func (m *machine) endClaim(claim Claim, keep bool) {
	c, ok := ClaimedClient(m.v, claim)
	if !ok {
		return
	}
	m.v.Delete(claimKey(claim))
	if c.Current == claim {
		if keep {
			m.keepForClient(&c)
		} else {
			m.dropKept(c.ID)
		}
		c.Current = Claim{}
	}
	c.Former = slices.DeleteFunc(c.Former, func(former Claim) bool { return former == claim })
	m.putClient(&c)
}

// endClaims must be called before a session or its process loses its locks and pins.
func (m *machine) endClaims(id fabric.SessionID) {
	var claims []Claim
	from := sessionKey(keyClaim, id)
	for k := range m.v.Scan(from, after(from)) {
		claims = append(claims, Claim{id, binary.BigEndian.Uint32(k[len(from):])})
	}
	for _, claim := range claims {
		m.endClaim(claim, true)
	}
}

func (m *machine) dropKept(id fabric.SessionID) {
	m.dropLocks(id)
	m.endOrphanPins(id)
}

// removeClient forgets a client that no node serves.
func (m *machine) removeClient(c *Client) {
	m.dropKept(c.ID)
	for _, former := range c.Former {
		m.v.Delete(claimKey(former))
	}
	m.v.Delete(sessionKey(keyClient, c.ID))
}
