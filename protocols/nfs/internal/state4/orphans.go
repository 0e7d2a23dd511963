package state4

import "time"

// Orphans remembers requests that came for a session which the table does not have. An earlier process or another node
// may have carried them out. The client sends the same operations again in a new session, and they then run under their
// first ID, by which the hub recognizes them.
type Orphans struct {
	current, previous map[uint64]RequestID // by Request.Digest
	age               time.Duration        // of current
}

const (
	// orphanTime is the least time for which an orphan is remembered, and half of the longest.
	orphanTime = time.Minute
	// maxOrphans is how many are added in that time.
	maxOrphans = 1 << 16
)

// Add remembers a request, unless it repeats one that is known.
func (o *Orphans) Add(r Request) {
	_, known := o.current[r.Digest]
	if _, old := o.previous[r.Digest]; known || old || len(o.current) >= maxOrphans {
		return
	}
	if o.current == nil {
		o.current = map[uint64]RequestID{}
	}
	o.current[r.Digest] = r.RequestID
}

// FirstID returns the ID under which a request was first sent.
func (o *Orphans) FirstID(r Request) RequestID {
	if id, ok := o.current[r.Digest]; ok {
		return id
	}
	if id, ok := o.previous[r.Digest]; ok {
		return id
	}
	return r.RequestID
}

// Answered forgets a request, so that the next equal one counts as new.
func (o *Orphans) Answered(r Request) {
	delete(o.current, r.Digest)
	delete(o.previous, r.Digest)
}

// Advance lets time pass.
func (o *Orphans) Advance(d time.Duration) {
	if o.age += d; o.age >= orphanTime {
		*o = Orphans{previous: o.current}
	}
}
