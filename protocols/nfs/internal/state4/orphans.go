package state4

import (
	"net/netip"
	"time"
)

// Orphans remembers requests that came for a session which the table does not have. An earlier process or another node
// may have carried them out. The client sends the same operations again in a new session, and they then run under their
// first ID, by which the hub recognizes them.
type Orphans struct {
	current, previous map[orphanKey]RequestID
	age               time.Duration // of current
}

type orphanKey struct {
	from   netip.Addr
	digest uint64
}

func (r *Request) orphanKey() orphanKey { return orphanKey{r.From, r.Digest} }

const (
	// orphanTime is the least time for which an orphan is remembered, and half of the longest.
	orphanTime = time.Minute
	// maxOrphans is how many are added in that time.
	maxOrphans = 1 << 16
)

// Add remembers a request, unless it repeats one that is known.
func (o *Orphans) Add(r Request) {
	_, known := o.current[r.orphanKey()]
	if _, old := o.previous[r.orphanKey()]; known || old || len(o.current) >= maxOrphans {
		return
	}
	if o.current == nil {
		o.current = map[orphanKey]RequestID{}
	}
	o.current[r.orphanKey()] = r.RequestID
}

// FirstID returns the ID under which a request was first sent.
func (o *Orphans) FirstID(r Request) RequestID {
	if id, ok := o.current[r.orphanKey()]; ok {
		return id
	}
	if id, ok := o.previous[r.orphanKey()]; ok {
		return id
	}
	return r.RequestID
}

// Answered forgets a request, so that the next equal one counts as new.
func (o *Orphans) Answered(r Request) {
	delete(o.current, r.orphanKey())
	delete(o.previous, r.orphanKey())
}

// Take removes and returns the requests of a client that has a new session at another node.
func (o *Orphans) Take(from netip.Addr, mount uint32) (taken []Request) {
	for _, period := range []map[orphanKey]RequestID{o.current, o.previous} {
		for key, id := range period { // the order does not matter: the result is a set
			if key.from == from && id.Session.mount() == mount {
				taken = append(taken, Request{RequestID: id, From: from, Digest: key.digest})
				delete(period, key)
			}
		}
	}
	return taken
}

// Adopt adds what Take has returned at another node. Such a request is older than an equal one that this node has seen.
func (o *Orphans) Adopt(r Request) {
	o.Answered(r)
	o.Add(r)
}

// Advance lets time pass.
func (o *Orphans) Advance(d time.Duration) {
	if o.age += d; o.age >= orphanTime {
		*o = Orphans{previous: o.current}
	}
}
