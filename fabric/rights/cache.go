package rights

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// State is the state of a node's lease.
type State uint8

// The states.
const (
	// Lapsed means that no right may be used. It is also the state before the first lease.
	Lapsed State = iota
	// Jeopardy means that a renewal is overdue. Rights may still be used.
	Jeopardy
	// Live means that renewals are answered in time.
	Live
)

// CacheEvent is something that happened at a spoke node.
type CacheEvent interface{ cacheEvent() }

// The events of a Cache.
type (
	// Leased reports an answered renewal. Sent is the boot clock, read before the renewal was sent.
	Leased struct {
		Sent  fabric.Instant
		Lease Lease
	}
	// Granted reports that a grant arrived. The effect is Accepted or Discarded.
	Granted struct{ Grant Grant }
	// Recalled reports that a recall arrived, and results in a Give. R and D end at once. W stays usable until Stopped,
	// so that kernels can write back. A RecallPublish takes nothing away; a node that prefers to give up W turns it
	// into Shared first.
	Recalled struct{ Recall Recall }
	// Stopped reports that observers have dropped what they cached under a recalled W. From now on it allows no local
	// changes.
	Stopped struct{ Ino fabric.Ino }
	// Answered reports that the ack is about to be sent. Rights that are not in Ack.Kept end now.
	Answered struct{ Ack Ack }
	// Given reports that all rights on Ino end now and will be released without a recall. The node then invalidates
	// kernels, reports Answered, and sends the Release with the seq that Right returned just before Given. The release
	// also answers any recall that arrives meanwhile.
	Given struct{ Ino fabric.Ino }
	// Made reports that a deferred op created an inode, on which the node now has W. A recall of that W may arrive
	// before the hub's grant, which may never arrive.
	Made struct{ Ino fabric.Ino }
	// Downgraded reports that W on a directory is about to be released without a recall. R and D stay.
	Downgraded struct{ Ino fabric.Ino }
	// Cleared reports that kernels cache nothing from before Term, as NewTerm asked.
	Cleared struct{ Term fabric.Term }
	// Passed reports that time has passed. Send it a few times a second.
	Passed struct{}
)

func (Leased) cacheEvent()     {}
func (Granted) cacheEvent()    {}
func (Recalled) cacheEvent()   {}
func (Stopped) cacheEvent()    {}
func (Answered) cacheEvent()   {}
func (Given) cacheEvent()      {}
func (Made) cacheEvent()       {}
func (Downgraded) cacheEvent() {}
func (Cleared) cacheEvent()    {}
func (Passed) cacheEvent()     {}

// CacheEffect is something that the spoke must do.
type CacheEffect interface{ cacheEffect() }

// The effects of Cache.Step.
type (
	// Accepted reports all rights now held on Ino, and the seq of the newest grant.
	Accepted struct {
		Ino   fabric.Ino
		Right Right
		Seq   uint64
	}
	// Discarded means that the state that came with a grant must not be cached: the grant was empty, was overtaken by a
	// recall, or is from an older term or epoch.
	Discarded struct{ Grant Grant }
	// Give asks the spoke to carry out a recall. Had is what was held. With W, flush first; with 0, only report whether
	// the file is open. Old means that kernels may still cache state from an earlier right and must be invalidated in
	// any case.
	//
	// Afterwards report Answered and send the ack, even if Answered results in another Give, which then asks for what
	// the ack keeps. A repeated recall results in no second Give.
	Give struct {
		Recall Recall
		Had    Right
		Old    bool
	}
	// NewTerm means that all R and D rights are gone. Drop the cached metadata and kernel caches, report Cleared, and
	// renew with dropped = Term.
	NewTerm struct{ Term fabric.Term }
	// Changed reports a new lease state. At Jeopardy, start invalidating kernel caches. At Lapsed, calls wait. Back at
	// Live, the rights are usable again.
	Changed struct{ From, To State }
)

func (Accepted) cacheEffect()  {}
func (Discarded) cacheEffect() {}
func (Give) cacheEffect()      {}
func (NewTerm) cacheEffect()   {}
func (Changed) cacheEffect()   {}

// Cache holds the rights of one session of a spoke node. It is not safe for concurrent use, but Valid, Right and State
// only read.
type Cache struct {
	cfg         CacheConfig
	epoch       uint64
	term        fabric.Term
	clearedTerm fabric.Term // kernels cache nothing from before this term
	state       State
	sent        fabric.Instant // when the newest answered renewal was sent
	length      time.Duration
	until       fabric.Instant // rights are usable before this
	inodes      map[fabric.Ino]cached
	// revoked holds, per inode, the newest seq that a recall named. A grant up to that seq that arrives later is
	// discarded. floor stands for all entries that were dropped to limit the map.
	revoked map[fabric.Ino]uint64
	floor   uint64
	// suspended holds, per directory, other nodes' changes in progress, oldest first.
	suspended map[fabric.Ino][]suspension
}

// cached is the rights on one inode. While recalled is set, a Give for recallSeq is in progress, and right is either W
// (until Answered) or 0. stopped means that W allows no more changes. next is what was granted meanwhile, and takes
// effect after Answered.
type cached struct {
	right     Right
	next      Right
	seq       uint64
	recallSeq uint64
	recalled  bool
	stopped   bool
	kind      RecallKind
}

// CacheConfig holds the limits of a Cache.
type CacheConfig struct {
	// MaxRevoked is how many recalled inodes are remembered individually. Beyond that, all late grants up to the newest
	// recall are discarded. Default 65,536, about 3 MB.
	MaxRevoked int
}

// WithDefaults fills in the zero fields.
func (c CacheConfig) WithDefaults() CacheConfig {
	if c.MaxRevoked == 0 {
		c.MaxRevoked = 64 << 10
	}
	return c
}

// NewCache returns the cache of a new session, which is Lapsed and holds nothing.
func NewCache(epoch uint64, cfg CacheConfig) *Cache {
	return &Cache{cfg: cfg.WithDefaults(), epoch: epoch,
		inodes: map[fabric.Ino]cached{}, revoked: map[fabric.Ino]uint64{}, suspended: map[fabric.Ino][]suspension{}}
}

// Valid reports whether all of r may be used on ino at now. W includes R and D. Check it before doing the work and
// again before replying. It does not allocate.
func (h *Cache) Valid(now fabric.Instant, ino fabric.Ino, r Right) bool {
	if now >= h.until {
		return false
	}
	x, ok := h.inodes[ino]
	if !ok || r&R != 0 && h.Suspended(ino) {
		return false
	}
	return r&^x.usable() == 0
}

// usable returns the rights that may be used while the lease is valid.
func (x cached) usable() Right {
	if x.right&W == 0 {
		return x.right
	}
	if !x.stopped {
		return x.right | R | D
	}
	// Nobody can change the file before our ack, so under a shared recall it stays readable.
	if x.kind == Shared {
		return x.right&^W | R
	}
	return 0
}

// Right returns the rights on ino regardless of the lease, and the seq of the newest grant.
func (h *Cache) Right(ino fabric.Ino) (Right, uint64) {
	x := h.inodes[ino]
	return x.right, x.seq
}

// Recalled reports whether rights on ino are being given back and the ack is still to come.
func (h *Cache) Recalled(ino fabric.Ino) bool { return h.inodes[ino].recalled }

// ReturnsW reports whether W on ino is being given back. A RecallPublish must not become a second recall then, whose flush could
// outlast the first ack and meet a new grant.
func (h *Cache) ReturnsW(ino fabric.Ino) bool {
	x := h.inodes[ino]
	return x.recalled && x.right&W != 0
}

// Taken reports whether the recall in progress on ino takes everything, so that nothing may be kept or used during the
// flush.
func (h *Cache) Taken(ino fabric.Ino) bool {
	x := h.inodes[ino]
	return x.recalled && x.kind == Take
}

// Overtakes reports whether a recall is for a grant that has not arrived yet, on an inode that is not under W here.
func (h *Cache) Overtakes(r Recall) bool {
	x := h.inodes[r.Ino]
	return r.Term == h.term && x.right&W == 0 && r.Seq > max(x.seq, h.revoked[r.Ino], h.floor)
}

// Len returns the number of inodes with rights.
func (h *Cache) Len() int { return len(h.inodes) }

// Term returns the newest term seen.
func (h *Cache) Term() fabric.Term { return h.term }

// Epoch returns the session's epoch.
func (h *Cache) Epoch() uint64 { return h.epoch }

// Until returns the time at which the lease lapses.
func (h *Cache) Until() fabric.Instant { return h.until }

// State returns the lease state at now.
func (h *Cache) State(now fabric.Instant) State {
	switch {
	case now >= h.until:
		return Lapsed
	case now >= h.sent.Add(JeopardyAfter(h.length)):
		return Jeopardy
	}
	return Live
}

// NextRenewal returns when to send the next renewal, if the last one was answered.
func (h *Cache) NextRenewal() fabric.Instant { return h.sent.Add(RenewEvery(h.length)) }

// Step handles an event and appends its effects to out.
func (h *Cache) Step(now fabric.Instant, e CacheEvent, out []CacheEffect) []CacheEffect {
	switch e := e.(type) {
	case Leased:
		out = h.leased(e, out)
	case Granted:
		out = h.granted(e.Grant, out)
	case Recalled:
		out = h.recalled(e.Recall, out)
	case Invalidated:
		out = h.invalidated(now, e.Invalidation, out)
	case Pushed:
		out = h.pushed(e.Push, out)
	case Passed:
		out = h.dropUnpushed(now, out)
	case Stopped:
		if x, ok := h.inodes[e.Ino]; ok && x.recalled {
			x.stopped = true
			h.inodes[e.Ino] = x
		}
	case Made:
		h.inodes[e.Ino] = cached{right: W}
	case Downgraded:
		if x := h.inodes[e.Ino]; x.right&W != 0 && !x.recalled {
			h.revoke(e.Ino, x.seq) // as for Given
			h.inodes[e.Ino] = cached{right: R | D, seq: x.seq}
		}
	case Cleared:
		h.clearedTerm = max(h.clearedTerm, e.Term)
	case Answered:
		out = h.answered(e.Ack, out)
	case Given:
		// Discard grants up to this seq that are still in flight, because the Release gives all of them back.
		if x, ok := h.inodes[e.Ino]; ok && x.right != 0 {
			h.revoke(e.Ino, x.seq)
			h.inodes[e.Ino] = cached{seq: x.seq, recallSeq: x.seq, recalled: true, kind: Take}
		}
	}
	if s := h.State(now); s != h.state {
		out = append(out, Changed{From: h.state, To: s})
		h.state = s
	}
	return out
}

func (h *Cache) leased(e Leased, out []CacheEffect) []CacheEffect {
	if e.Lease.Epoch != h.epoch || e.Lease.Term < h.term {
		return out // an old answer extends nothing
	}
	out = h.observeTerm(e.Lease.Term, out)
	if e.Sent < h.sent && h.length != 0 {
		return out
	}
	h.sent, h.length = e.Sent, e.Lease.Length
	h.until = max(h.until, e.Sent.Add(Usable(e.Lease.Length)))
	return out
}

// observeTerm moves to a newer term. R and D of older terms end. W is in the log and stays.
func (h *Cache) observeTerm(t fabric.Term, out []CacheEffect) []CacheEffect {
	if t <= h.term {
		return out
	}
	first := h.term == 0
	h.term = t
	if first {
		h.clearedTerm = t
		return out
	}
	// The last term's seqs may have run into this one's, and its late grants are known by their term.
	firstSeq := uint64(t) << 32
	clear(h.revoked)
	h.floor = 0
	for ino, x := range h.inodes { // order does not matter: no effect, one result
		if x.right&W == 0 {
			delete(h.inodes, ino)
			continue
		}
		x.right = W
		x.next &= W
		x.seq = min(x.seq, firstSeq-1)
		x.recallSeq = min(x.recallSeq, firstSeq-1)
		if x.stopped {
			// The return of W may already be in the log. The new leader then knows of no right here, so nothing may
			// stay in use.
			x.kind = Take
		}
		h.inodes[ino] = x
	}
	clear(h.suspended)
	return append(out, NewTerm{Term: t})
}

func (h *Cache) granted(g Grant, out []CacheEffect) []CacheEffect {
	if g.Epoch != h.epoch || g.Term < h.term {
		return append(out, Discarded{Grant: g})
	}
	out = h.observeTerm(g.Term, out)
	if g.Right == 0 || g.Seq <= h.floor || g.Seq <= h.revoked[g.Ino] {
		return append(out, Discarded{Grant: g})
	}
	if g.Right&W != 0 && h.endSuspensionsUpTo(g.Ino, g.Seq) {
		out = append(out, Gap{Ino: g.Ino})
	}
	x := h.inodes[g.Ino]
	if x.recalled {
		x.next |= g.Right
	} else {
		x.right |= g.Right
	}
	x.seq = max(x.seq, g.Seq)
	h.inodes[g.Ino] = x
	return append(out, Accepted{Ino: g.Ino, Right: x.right, Seq: x.seq})
}

func (h *Cache) recalled(r Recall, out []CacheEffect) []CacheEffect {
	if r.Term < h.term {
		return out // its leader's R and D are gone, and the new leader recalls W itself
	}
	out = h.observeTerm(r.Term, out)
	if r.Kind == Take {
		h.endSuspensionsUpTo(r.Ino, r.Seq)
	}
	x, ok := h.inodes[r.Ino]
	if r.Kind != RecallPublish || !ok || x.right&W == 0 {
		h.revoke(r.Ino, r.Seq)
	}
	if x.recalled && (r.Seq <= x.recallSeq || r.Kind == RecallPublish) {
		// This recall is already in progress, and an ack now would precede its invalidations. If it asks for more than
		// before, answered produces another Give.
		if r.Kind == Take {
			x.kind = Take
			h.inodes[r.Ino] = x
		}
		return out
	}
	if !ok || x.seq > r.Seq {
		// We hold nothing that it revokes: the recall is old, or it overtook its grant.
		return append(out, Give{Recall: r, Old: h.clearedTerm < h.term})
	}
	if r.Kind == RecallPublish && !x.recalled && x.right&W != 0 {
		return append(out, Give{Recall: r, Had: x.right}) // nothing is given up
	}
	had, old := x.right|x.next, x.recalled // an earlier recall may still be invalidating kernels
	x.next = 0
	if had&W != 0 || r.Kind == Take {
		if !x.recalled || r.Kind == Take {
			x.kind = r.Kind // a later, weaker recall does not replace a Take
		}
		x.recalled, x.recallSeq = true, r.Seq
		if had&W == 0 {
			x.right = 0
		}
		h.inodes[r.Ino] = x
	}
	return append(out, Give{Recall: r, Had: had, Old: old})
}

func (h *Cache) revoke(ino fabric.Ino, seq uint64) {
	if seq <= h.floor || seq <= h.revoked[ino] {
		return
	}
	if len(h.revoked) >= h.cfg.MaxRevoked {
		for _, s := range h.revoked { // order does not matter: the maximum
			h.floor = max(h.floor, s)
		}
		h.floor = max(h.floor, seq)
		clear(h.revoked)
		return
	}
	h.revoked[ino] = seq
}

func (h *Cache) answered(a Ack, out []CacheEffect) []CacheEffect {
	x, ok := h.inodes[a.Ino]
	if !ok || a.Left > 0 {
		return out
	}
	if x.seq > a.Seq {
		if x.recalled && x.recallSeq <= a.Seq {
			h.inodes[a.Ino] = cached{right: x.next, seq: x.seq}
		}
		return out
	}
	if x.recalled && x.kind == Take && x.right&W != 0 && a.Kept != 0 {
		// The recall was escalated after it began, so what this ack keeps must be given back too.
		x.right, x.stopped = 0, false
		h.inodes[a.Ino] = x
		return append(out, Give{Recall: Recall{Ino: a.Ino, Kind: Take, Seq: x.recallSeq, Term: h.term}, Had: R})
	}
	h.keep(a.Ino, a.Kept)
	return out
}

// keep reduces the rights on ino to kept. W can be reduced to R and D. The hub may then record only R, which protects
// the entries too: it is recalled before any change.
func (h *Cache) keep(ino fabric.Ino, kept Right) {
	x, ok := h.inodes[ino]
	if !ok {
		return
	}
	have := x.right
	if have&W != 0 {
		have |= R | D
	}
	if x.right = have & kept; x.right == 0 {
		delete(h.inodes, ino)
		return
	}
	if x.right&W == 0 {
		x.recalled, x.stopped = false, false
	}
	h.inodes[ino] = x
}

var stateNames = [...]string{"lapsed", "jeopardy", "live"}

// String returns the state's name.
func (s State) String() string { return stateNames[s] }
