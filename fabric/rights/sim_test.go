package rights

import (
	"cmp"
	"container/heap"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/testenv"
)

// The core simulation: one Table and several Held, a drifting clock for each, and between them
// messages that are lost, doubled, late and out of order; nodes crash and the leader changes. After
// each event an omniscient observer looks whether two nodes could use conflicting rights at that
// true instant. Then all is healed, and everything must come to an end.

const (
	simNodes  = 4
	simFaulty = 90 * time.Second  // phase 1
	simHealed = 140 * time.Second // phase 2
	simQuiet  = 70 * time.Second  // the end of phase 2, in which nothing new is asked
)

// simHashed is how many seeds run twice, and have to leave the same trace.
const simHashed = 2

// simFiles are what all is done to.
var simFiles = [...]fabric.Ino{1, 2, 5 << 10, 9 << 10}

type simEvent struct {
	at time.Duration // true time
	n  int
	do func()
}

type simHeap []simEvent

func (h simHeap) Len() int { return len(h) }
func (h simHeap) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].n < h[j].n
}
func (h simHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *simHeap) Push(x any)   { *h = append(*h, x.(simEvent)) }
func (h *simHeap) Pop() any {
	x := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return x
}

// simClock runs at a rate of its own within Rho.
type simClock struct {
	offset int64
	rate   float64
}

func (c simClock) at(t time.Duration) fabric.Instant {
	return fabric.Instant(c.offset + int64(float64(t)*c.rate))
}

type sim struct {
	t      *testing.T
	seed   uint64
	rng    *rand.Rand
	now    time.Duration
	events simHeap
	n      int
	hash   uint64
	quiet  bool
	nodes  []*simNode

	// The hub: its table, and what the log knows.
	clock    simClock
	table    *Table
	term     fabric.Term
	up       bool
	sessions []Known
	// written counts the writes to a file, published what the hub has of them, and lost how often
	// some were set aside.
	written, published, lost map[fabric.Ino]int
	w                        map[fabric.Ino]fabric.SessionID
	interest                 map[fabric.SessionID]map[uint16]bool
	next                     uint64
	recalled                 map[Owned]time.Duration // when a recall was last sent

	grants   map[uint64]func(GrantEffect)
	proceeds map[uint64]func(Proceed)
	flight   []*proposal
	expiring map[fabric.SessionID]bool
	lease    LeaseEffect
	epochs   uint64
	cut      time.Duration // no message gets through before
	served   int           // changes committed
	reopened int           // sessions that outlived their process
	peeked   int           // publishes that left W where it was
	revoked  int           // W that was taken from who could not flush
	survived int           // D that was held through a change of another
	uses     int           // instants at which a right was usable
}

// proposal is a command in flight into the log.
type proposal struct {
	commit func()
	over   bool
}

type simNode struct {
	s       *sim
	name    int
	clock   simClock
	alive   bool
	id      fabric.SessionID
	epoch   uint64
	held    *Cache
	dropped fabric.Term
	listens bool // it has taken up what it had, and asks for its recalls
	stream  bool // the hub knows that
	sick    bool // it cannot flush
	hung    bool // it has left a recall unanswered
	// kernel is until when kernels above may show what they got under a right, by the node's clock.
	kernel map[fabric.Ino]fabric.Instant
	// dirty is what was written under W and not published: it is in a journal, and outlives the
	// process. As long as the session does, nobody else may write there.
	dirty map[fabric.Ino]bool
}

// simConfig keeps every R in a span in a quarter of the seeds; in some of those, sessions are full too.
func simConfig(seed uint64) Config {
	cfg := Config{InterestRest: 300 * time.Millisecond}
	if seed%8 == 5 || seed%8 == 6 {
		cfg.SpanFrom = 1
	}
	if seed%16 == 14 {
		cfg.MaxRights, cfg.EvictPerTick = 3, 1
	}
	return cfg
}

func newSim(t *testing.T, seed uint64) *sim {
	s := &sim{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 7)), hash: 14695981039346656037,
		written: map[fabric.Ino]int{}, published: map[fabric.Ino]int{}, lost: map[fabric.Ino]int{},
		w: map[fabric.Ino]fabric.SessionID{}, table: NewTable(simConfig(seed)), interest: map[fabric.SessionID]map[uint16]bool{}, grants: map[uint64]func(GrantEffect){},
		proceeds: map[uint64]func(Proceed){}, expiring: map[fabric.SessionID]bool{}, recalled: map[Owned]time.Duration{}}
	for i := range simNodes {
		n := &simNode{s: s, name: i, clock: s.newClock()}
		s.nodes = append(s.nodes, n)
	}
	return s
}

func (s *sim) newClock() simClock {
	// Extremes are drawn often: there the margins are thin.
	rates := []float64{1 - 1.0/rhoInverse, 1 + 1.0/rhoInverse, 1, 1 + (s.rng.Float64()*2-1)/rhoInverse}
	return simClock{offset: s.rng.Int64N(1e15), rate: rates[s.rng.IntN(len(rates))]}
}

func (s *sim) faulty() bool { return s.now < simFaulty }

// calm is a while in which nobody writes, in some of the seeds: what is being flushed is shared then.
func (s *sim) calm() bool {
	return s.seed%4 == 3 && s.now > simFaulty && s.now < simFaulty+45*time.Second
}

func (s *sim) after(d time.Duration, do func()) {
	s.n++
	heap.Push(&s.events, simEvent{s.now + d, s.n, do})
}

func (s *sim) trace(format string, args ...any) {
	if s.seed >= simHashed && os.Getenv("SPOKEFS_SEED") == "" {
		return // it takes half of the time
	}
	line := fmt.Sprintf("%v "+format, append([]any{s.now}, args...)...)
	h := fnv.New64a()
	h.Write([]byte(line))
	s.hash = s.hash*1099511628211 ^ h.Sum64()
	if os.Getenv("SPOKEFS_TRACE") != "" {
		s.t.Log(line)
	}
}

func (s *sim) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(s.rng.Int64N(int64(hi-lo)))
}

// send carries a message: late, twice, or not at all.
func (s *sim) send(do func()) {
	copies := 1
	if s.faulty() {
		switch x := s.rng.Float64(); {
		case x < 0.15 || s.now < s.cut:
			copies = 0
		case x < 0.25:
			copies = 2
		}
	}
	for range copies {
		d := s.between(100*time.Microsecond, 100*time.Millisecond)
		if s.faulty() && s.rng.IntN(10) == 0 {
			d = s.between(100*time.Millisecond, 20*time.Second)
		}
		s.after(d, do)
	}
}

// propose commits after a while, unless the leader falls before: then perhaps.
func (s *sim) propose(commit func()) {
	p := &proposal{}
	p.commit = func() {
		if !p.over {
			p.over = true
			commit()
		}
	}
	s.flight = append(s.flight, p)
	d := s.between(time.Millisecond, 30*time.Millisecond)
	if s.faulty() && s.rng.IntN(8) == 0 {
		d = s.between(30*time.Millisecond, 4*time.Second) // a slow disk, and others overtake it
	}
	s.after(d, p.commit)
}

// barrier calls do if the term lasts.
func (s *sim) barrier(do func()) {
	term := s.term
	s.propose(func() {
		if s.up && s.term == term {
			do()
		}
	})
}

func (s *sim) depose() {
	s.trace("depose %d", s.term)
	s.up = false
	flight := s.flight
	s.flight = nil
	for _, p := range flight {
		if p.over {
			continue
		}
		if s.rng.IntN(2) == 0 {
			p.commit()
		}
		p.over = true
	}
	s.table.Step(0, Deposed{}, nil)
	clear(s.grants)
	clear(s.proceeds)
	clear(s.expiring)
}

func (s *sim) elect() {
	s.term++
	s.up = true
	s.clock = s.newClock() // another machine
	led := Led{Term: s.term, Sessions: append([]Known(nil), s.sessions...)}
	for _, k := range s.sessions {
		i := Interested{Session: k.Session, Epoch: k.Epoch}
		for _, ino := range simFiles {
			if n := ino.Bucket(); s.interest[k.Session][n] {
				i.Buckets = append(i.Buckets, n)
			}
		}
		led.Interest = append(led.Interest, i)
	}
	for _, ino := range simFiles {
		if id, ok := s.w[ino]; ok {
			led.W = append(led.W, Owned{Session: id, Ino: ino})
		}
	}
	s.trace("elect %d", s.term)
	s.step(led)
}

// live reports whether the log carries out what a session sends under an epoch.
func (s *sim) live(id fabric.SessionID, epoch uint64) bool {
	return slices.Contains(s.sessions, Known{Session: id, Epoch: epoch})
}

func (s *sim) step(e Event) {
	for _, e := range s.table.Step(s.clock.at(s.now), e, nil) {
		s.trace("%T %+v", e, e)
		switch e := e.(type) {
		case LeaseEffect:
			s.lease = e
		case GrantEffect:
			if do := s.grants[e.ID]; do != nil {
				delete(s.grants, e.ID)
				do(e)
			}
		case Proceed:
			if do := s.proceeds[e.ID]; do != nil {
				delete(s.proceeds, e.ID)
				do(e)
			}
		case RecallEffect:
			s.recalled[Owned{e.Session, e.Recall.Ino}] = s.now
			s.toNode(e.Session, func(n *simNode) {
				r := e.Recall
				if r.Kind == RecallReport {
					if n.stream && n.report(r) {
						return
					}
					r.Kind = RecallPublish
				}
				if r.Kind == RecallPublish && s.rng.IntN(3) == 0 && n.stream && !n.held.ReturnsW(r.Ino) {
					r.Kind, r.Name = Shared, "idle" // nothing is being written
				}
				if n.stream {
					n.step(Recalled{Recall: r})
				}
			})
		case InvalidateEffect:
			s.toNode(e.Session, func(n *simNode) { n.step(Invalidated{e.Invalidation}) })
		case PushEffect:
			s.toNode(e.Session, func(n *simNode) { n.step(Pushed{Push{Ino: e.Ino, Change: e.Change, Term: e.Term}}) })
		case Expire:
			if !s.expiring[e.Session] {
				s.expiring[e.Session] = true
				s.expire(e)
			}
		case ForgetEffect:
			s.forget(e)
		case DropWEffect:
			s.drop(e.Session, 0, e.Ino, func() {
				if e.Revoked { // though its node may have another session by now
					s.park(e.Ino)
				}
				for _, n := range s.nodes {
					if e.Revoked && n.id == e.Session {
						delete(n.dirty, e.Ino) // it is parked
						s.revoked++
					}
				}
			})
		}
	}
}

func (s *sim) toNode(id fabric.SessionID, do func(n *simNode)) {
	s.send(func() {
		for _, n := range s.nodes {
			if n.alive && n.id == id {
				do(n)
			}
		}
	})
}

func (s *sim) expire(e Expire) {
	s.propose(func() {
		if !s.live(e.Session, e.Epoch) {
			return
		}
		s.sessions = slices.DeleteFunc(s.sessions, func(k Known) bool { return k.Session == e.Session })
		for _, ino := range simFiles {
			if s.w[ino] == e.Session {
				s.park(ino)
				delete(s.w, ino)
			}
		}
		for _, n := range s.nodes {
			if n.id == e.Session && n.alive && n.sick && !n.hung && s.now > simFaulty+40*time.Second {
				s.t.Errorf("seed %d at %v: node %d answers, and loses its session", s.seed, s.now, n.name)
			}
		}
		s.trace("expired %x", e.Session[:2])
		if s.up {
			s.step(Expired(e))
		}
	})
}

// forget logs the end of interest, but where the session has W.
func (s *sim) forget(e ForgetEffect) {
	s.propose(func() {
		if !s.live(e.Session, e.Epoch) {
			return
		}
		for _, n := range e.Buckets {
			delete(s.interest[e.Session], n)
		}
		for _, ino := range simFiles {
			if s.w[ino] == e.Session {
				s.interest[e.Session][ino.Bucket()] = true
			}
		}
		if s.up {
			s.step(Forgotten(e))
		}
	})
}

// park sets aside what was written and not published: the session lost its W.
func (s *sim) park(ino fabric.Ino) {
	if s.written[ino] != s.published[ino] {
		s.written[ino] = s.published[ino]
		s.lost[ino]++
	}
}

// drop logs the return of a W: by the hub, or by a publish of the node, which has an epoch.
func (s *sim) drop(id fabric.SessionID, epoch uint64, ino fabric.Ino, then func()) {
	s.propose(func() {
		if epoch != 0 && !s.live(id, epoch) {
			return
		}
		if s.w[ino] == id {
			delete(s.w, ino)
		}
		if s.up {
			s.step(Dropped{Session: id, Ino: ino})
		}
		then()
	})
}

// start returns a node that has none a session.
func (n *simNode) start() {
	s := n.s
	s.epochs++
	id := fabric.SessionID{byte(n.name + 1), byte(s.epochs >> 8), byte(s.epochs)}
	epoch := s.epochs
	b0 := n.clock.at(s.now)
	n.alive = true
	n.id, n.epoch, n.held, n.dropped, n.listens, n.stream = id, epoch, NewCache(epoch, CacheConfig{}), 0, true, true
	n.kernel, n.sick, n.hung = map[fabric.Ino]fabric.Instant{}, false, false
	n.dirty = map[fabric.Ino]bool{} // what another has not changed is written again, the rest is parked
	if !s.up {
		n.held = nil
		s.after(time.Second, func() {
			if n.alive && n.id == id {
				n.start()
			}
		})
		return
	}
	term := s.term
	s.propose(func() {
		s.sessions = append(s.sessions, Known{Session: id, Epoch: epoch})
		s.interest[id] = map[uint16]bool{}
		if !s.up || s.term != term {
			return // an orphan, which expires
		}
		s.step(Opened{Session: id, Epoch: epoch})
		lease := Lease{Epoch: epoch, Term: term, Length: DefaultLease}
		s.after(s.between(time.Millisecond, 50*time.Millisecond), func() {
			if n.alive && n.id == id {
				n.dropped = term
				n.step(Leased{Sent: b0, Lease: lease})
			}
		})
	})
}

// restart puts a process in the place of a dead one: its session goes on, if it is still there.
func (n *simNode) restart() {
	s, id, old := n.s, n.id, n.epoch
	if !s.up || !s.live(id, old) || s.rng.IntN(4) == 0 {
		n.start()
		return
	}
	b0, term := n.clock.at(s.now), s.term
	n.alive, n.epoch, n.held, n.dropped, n.listens, n.stream = true, old+1, nil, 0, false, false
	n.kernel, n.sick, n.hung = map[fabric.Ino]fabric.Instant{}, false, false
	s.propose(func() {
		if !s.live(id, old) {
			return // it has expired: the renewals say so
		}
		s.sessions[slices.Index(s.sessions, Known{Session: id, Epoch: old})].Epoch++
		e := Reopened{Session: id, Epoch: old, Next: old + 1}
		for _, ino := range simFiles {
			if s.w[ino] == id {
				e.W = append(e.W, ino)
			}
		}
		s.trace("reopened %x %v", id[:3], e.W)
		s.reopened++
		delete(s.expiring, id)
		s.interest[id] = map[uint16]bool{}
		for _, ino := range e.W {
			s.interest[id][ino.Bucket()] = true
		}
		if s.up && s.term == term {
			s.step(e)
		}
		s.after(s.between(time.Millisecond, 50*time.Millisecond), func() {
			if n.alive && n.id == id && n.epoch == old+1 {
				n.held, n.dropped = NewCache(old+1, CacheConfig{}), term
				n.step(Leased{Sent: b0, Lease: Lease{Epoch: old + 1, Term: term, Length: DefaultLease}})
				n.takeUp(0)
			}
		})
	})
}

// takeUp asks for W on what is dirty, for a while, and then listens.
func (n *simNode) takeUp(tries int) {
	s, id, epoch := n.s, n.id, n.epoch
	wanting := false
	for _, ino := range simFiles {
		if right, _ := n.held.Right(ino); n.dirty[ino] && right&W == 0 {
			wanting = true
			n.acquire(Want{Ino: ino, Right: W})
		}
	}
	if !wanting || tries == 6 {
		if wanting && s.now > simFaulty+7*time.Second && s.live(id, epoch) {
			s.t.Errorf("seed %d at %v: node %d restarted and does not get what it has, %v", s.seed, s.now, n.name, n.dirty)
		}
		for _, ino := range simFiles {
			if right, _ := n.held.Right(ino); right&W == 0 && n.dirty[ino] {
				delete(n.dirty, ino) // somebody may have it now: it is parked if so
				if s.w[ino] == id {
					s.park(ino)
				}
			}
		}
		n.listens = true
		n.renew()
		return
	}
	s.after(time.Second, func() {
		if n.alive && n.id == id && n.epoch == epoch {
			n.takeUp(tries + 1)
		}
	})
}

// checkDirty: nobody else may write what a session that lives has not published.
func (s *sim) checkDirty(id fabric.SessionID, ino fabric.Ino) {
	for _, n := range s.nodes {
		if n.id != id && n.dirty[ino] && slices.ContainsFunc(s.sessions, func(k Known) bool { return k.Session == n.id }) {
			s.t.Fatalf("seed %d at %v: %x writes %d, which is dirty at node %d", s.seed, s.now, id[:3], ino, n.name)
		}
	}
}

func (n *simNode) step(e CacheEvent) {
	if n.held == nil {
		return
	}
	s := n.s
	for _, e := range n.held.Step(n.clock.at(s.now), e, nil) {
		s.trace("%d %T %+v", n.name, e, e)
		switch e := e.(type) {
		case Give:
			n.give(e)
		case Suspend:
			n.suspend(e.Invalidation)
		case NewTerm:
			id := n.id
			s.after(s.between(time.Millisecond, 3*time.Second), func() { // kernels
				if n.alive && n.id == id {
					clear(n.kernel)
					n.step(Cleared(e))
					n.dropped = max(n.dropped, e.Term)
					n.renew()
				}
			})
		}
	}
}

// suspend answers an Invalidation when kernels have been told.
func (n *simNode) suspend(v Invalidation) {
	s, id, epoch := n.s, n.id, n.epoch
	ack := Ack{Ino: v.Ino, Seq: v.Seq, Change: v.Change, Kept: []Right{0, D, D, D}[s.rng.IntN(4)]}
	s.after(s.between(time.Millisecond, 200*time.Millisecond), func() {
		if !n.alive || n.id != id || n.epoch != epoch {
			return
		}
		delete(n.kernel, v.Ino)
		s.send(func() {
			if s.up {
				s.step(Acked{Session: id, Epoch: epoch, Ack: ack})
			}
		})
	})
}

// give carries out a recall: observers, flush, sometimes a publish that drops W, Ack.
func (n *simNode) give(e Give) {
	s, id, epoch := n.s, n.id, n.epoch
	if s.faulty() && s.rng.IntN(400) == 0 {
		n.hung = true
		return // and renews its lease all the same
	}
	still := func(do func()) func() {
		return func() {
			if n.alive && n.id == id && n.epoch == epoch {
				do()
			}
		}
	}
	ack := Ack{Ino: e.Recall.Ino, Seq: e.Recall.Seq, Open: s.rng.IntN(3) == 0}
	if e.Recall.Kind == Shared && e.Had != 0 {
		ack.Kept = R | D
	}
	answer := still(func() {
		if e.Had&W != 0 && s.w[ack.Ino] == id {
			delete(n.dirty, ack.Ino) // flushed
			s.published[ack.Ino] = s.written[ack.Ino]
		}
		n.step(Answered{Ack: ack})
		s.send(func() {
			if s.up {
				s.step(Acked{Session: id, Epoch: epoch, Ack: ack})
			}
		})
	})
	if e.Recall.Kind == RecallPublish && e.Had&W != 0 {
		now := s.written[ack.Ino]
		s.after(s.between(time.Millisecond, time.Second), still(func() {
			if s.w[ack.Ino] != id {
				return
			}
			s.published[ack.Ino] = max(s.published[ack.Ino], min(now, s.written[ack.Ino]))
			ack.Kept = W | R
			s.peeked++
			s.send(func() {
				if s.up {
					s.step(Acked{Session: id, Epoch: epoch, Ack: ack})
				}
			})
		}))
		return
	}
	// Kernels are told, and what they ask for meanwhile under a W that is still usable they have again.
	tell := func(then func()) {
		s.after(s.between(time.Millisecond, 200*time.Millisecond), still(func() {
			delete(n.kernel, e.Recall.Ino)
			then()
		}))
	}
	if e.Had&W == 0 {
		if e.Had != 0 || e.Old {
			tell(answer)
		} else {
			s.after(time.Millisecond, answer)
		}
		return
	}
	flush := func() {
		if s.faulty() && s.now > simFaulty/2 && s.rng.IntN(16) == 0 || s.calm() && s.rng.IntN(2) == 0 {
			n.stuck(e.Recall, still, answer)
			return
		}
		// The hub may have granted W again if it had asked for no more than a publish.
		if e.Recall.Name == "" && s.rng.IntN(2) == 0 {
			n.publish(e.Recall, still, answer)
			return
		}
		s.after(s.between(time.Millisecond, time.Second), answer)
	}
	tell(func() {
		s.after(s.between(time.Millisecond, 20*time.Millisecond), still(func() {
			n.step(Stopped{Ino: e.Recall.Ino})
			if e.Recall.Kind == Take {
				tell(flush)
			} else {
				flush()
			}
		}))
	})
}

// stuck reports again and again that it cannot flush, until it can or has lost its W.
func (n *simNode) stuck(r Recall, still func(func()) func(), answer func()) {
	s, id, epoch := n.s, n.id, n.epoch
	told := r.Kind == Take
	n.sick = true
	var report func()
	report = still(func() {
		if s.w[r.Ino] != id {
			n.sick = false
			answer()
			return
		}
		if n.held.Taken(r.Ino) && !told {
			s.after(s.between(time.Millisecond, 200*time.Millisecond), still(func() {
				delete(n.kernel, r.Ino)
				told = true
			}))
		}
		ack := Ack{Ino: r.Ino, Seq: r.Seq, Left: 1}
		if !told {
			ack.Kept = R
		}
		s.send(func() {
			if s.up {
				s.step(Acked{Session: id, Epoch: epoch, Ack: ack})
			}
		})
		s.after(time.Second, report)
	})
	report()
}

// publish drops W by a command, sent until it is answered and carried out once; then comes the Ack.
// One that was carried out is answered each time it comes.
func (n *simNode) publish(r Recall, still func(func()) func(), answer func()) {
	s, id, epoch, ino := n.s, n.id, n.epoch, r.Ino
	var proposed fabric.Term // the term of the last proposal: a new leader may not know of it
	carried, done := false, false
	reply := func() {
		s.send(func() {
			if !done {
				done = true
				answer()
			}
		})
	}
	var try func()
	try = still(func() {
		if done {
			return
		}
		s.send(func() {
			switch {
			case !s.up || !s.live(id, epoch):
			case carried, s.term != r.Term: // a leader that has not recalled W may have granted it again: it is left to the Ack
				reply()
			case proposed != s.term:
				proposed = s.term
				s.drop(id, epoch, ino, func() {
					delete(n.dirty, ino)
					s.published[ino] = s.written[ino]
					carried = true
					if r.Kind == Shared && s.up && s.faulty() { // the leader falls before it answers
						s.depose()
						s.after(100*time.Millisecond, s.elect)
						return
					}
					reply()
				})
			}
		})
		s.after(2*time.Second, try)
	})
	try()
}

func (n *simNode) renew() {
	if !n.alive || n.held == nil {
		return
	}
	s, id, epoch, dropped, b0 := n.s, n.id, n.epoch, n.dropped, n.clock.at(n.s.now)
	s.send(func() {
		if !s.up {
			return
		}
		s.step(Renewed{Session: id, Epoch: epoch, Dropped: dropped})
		e, received := s.lease, s.now
		s.barrier(func() {
			s.send(func() {
				if !n.alive || n.id != id || n.epoch != epoch {
					return
				}
				switch e.Code {
				case fabric.OK:
					n.leased(Leased{Sent: b0, Lease: e.Lease}, received)
				case fabric.Fenced:
					n.start()
				}
			})
		})
	})
	s.send(func() { // and asks for its recalls again
		if s.up && n.listens && n.id == id && n.epoch == epoch {
			n.stream = true
			s.step(Reconnected{Session: id, Epoch: epoch})
			for _, h := range s.table.recalls { // else a lost one would cost the session, which looks like any other loss
				if h.s == s.table.session(id, epoch) && h.recalled && !h.dropping && s.recalled[Owned{id, h.i.ino}] != s.now {
					s.t.Fatalf("seed %d at %v: node %d owes an answer for %d, and its new stream does not say so", s.seed, s.now, n.name, h.i.ino)
				}
			}
		}
	})
}

// leased checks the arithmetic of each renewal: in true time, what it adds to the lease ends before a
// leader with the fastest clock could expire the session. That both meet by chance is too rare to wait for.
func (n *simNode) leased(e Leased, received time.Duration) {
	before := n.held.Until()
	n.step(e)
	expiry := received + time.Duration(float64(ExpireAfter(DefaultLease))/(1+1.0/rhoInverse))
	if until := n.held.Until(); until > before && until > n.clock.at(expiry) {
		n.s.t.Fatalf("seed %d at %v: the lease of node %d outlasts its session by %v", n.s.seed, n.s.now, n.name, until.Sub(n.clock.at(expiry)))
	}
}

// report answers a RecallReport if the node has unpublished writes. The size is the number of writes.
func (n *simNode) report(r Recall) bool {
	s := n.s
	if right, _ := n.held.Right(r.Ino); right&W == 0 {
		return false
	}
	if s.written[r.Ino] == s.published[r.Ino] {
		return n.held.Recalled(r.Ino)
	}
	report := &Report{Attr: fabric.Attr{Ino: r.Ino, Size: int64(s.written[r.Ino])}}
	e := Acked{Session: n.id, Epoch: n.epoch, Ack: Ack{Ino: r.Ino, Seq: r.Seq, Kept: R | W, Report: report}}
	s.send(func() {
		if s.up {
			s.step(e)
		}
	})
	return true
}

func (n *simNode) acquire(w Want) {
	s, id, epoch := n.s, n.id, n.epoch
	s.send(func() {
		if !s.up {
			return
		}
		s.next++
		term := s.term
		written, lost := s.written[w.Ino], s.lost[w.Ino]
		s.grants[s.next] = func(e GrantEffect) {
			reply := func() {
				told := s.published[w.Ino]
				if r := e.Grant.Report; r != nil && !w.Content {
					told = max(told, int(r.Attr.Size))
				}
				if e.Code == fabric.OK && lost == s.lost[w.Ino] && told < written && s.w[w.Ino] != id {
					s.t.Errorf("seed %d at %v: %x is told of %d writes to %d, which has %d", s.seed, s.now, id[:3], told, w.Ino, written)
				}
				s.toNode(id, func(n *simNode) { n.step(Granted{Grant: e.Grant}) })
			}
			if e.Grant.Right&W == 0 {
				s.barrier(func() {
					if e.Interest && s.live(id, epoch) {
						s.interest[id][w.Ino.Bucket()] = true
						s.step(Interested{Session: id, Epoch: epoch, Buckets: []uint16{w.Ino.Bucket()}})
					}
					reply()
				})
				return
			}
			s.propose(func() {
				owner, owned := s.w[w.Ino]
				if !s.live(id, epoch) {
					return // the table knows that the session is over
				}
				if owned && owner != id {
					if s.up && s.term == term {
						s.t.Errorf("seed %d: GrantW on %d raced", s.seed, w.Ino)
					}
					return
				}
				s.checkDirty(id, w.Ino)
				s.w[w.Ino] = id
				s.interest[id][w.Ino.Bucket()] = true
				if s.up && s.term == term {
					s.step(Logged{Session: id, Ino: w.Ino})
					reply()
				}
			})
		}
		s.step(Wanted{ID: s.next, Session: id, Epoch: epoch, Want: w})
	})
}

func (n *simNode) change(intents []Intent) {
	s, id, epoch := n.s, n.id, n.epoch
	s.send(func() {
		if !s.up {
			return
		}
		s.next++
		change, term := s.next, s.term
		s.proceeds[change] = func(e Proceed) {
			if e.Code != fabric.OK {
				s.step(Failed{ID: change})
				return
			}
			s.propose(func() {
				if s.live(id, epoch) {
					s.checkChange(id, intents)
				}
				if s.up && s.term == term {
					s.step(Applied{ID: change})
				}
			})
		}
		s.step(Changing{ID: change, Session: id, Epoch: epoch, Marks: intents})
	})
}

// checkChange: at the instant a change commits, no other node may use what it touches.
func (s *sim) checkChange(id fabric.SessionID, intents []Intent) {
	s.served++
	for _, m := range intents {
		s.checkDirty(id, m.Ino)
		for _, n := range s.nodes {
			if !n.alive || n.held == nil || n.id == id {
				continue
			}
			if n.kernel[m.Ino] > n.clock.at(s.now) {
				s.t.Fatalf("seed %d at %v: a kernel at node %d shows %d while a change of %x commits", s.seed, s.now, n.name, m.Ino, id[:3])
			}
			for _, r := range []Right{R, D, W} {
				switch {
				case !n.held.Valid(n.clock.at(s.now), m.Ino, r):
				case r == D && m.Names != nil && n.held.NameSuspended(m.Ino, m.Names[0]):
					s.survived++
				default:
					s.t.Fatalf("seed %d at %v: node %d uses %s on %d while a change of %x commits", s.seed, s.now, n.name, showRight(r), m.Ino, id[:3])
				}
			}
		}
	}
}

// check verifies that no two nodes use conflicting rights at the same real instant.
func (s *sim) check() {
	for _, ino := range simFiles {
		writer, reader := -1, -1
		for _, n := range s.nodes {
			if !n.alive || n.held == nil {
				continue
			}
			now := n.clock.at(s.now)
			if n.held.Valid(now, ino, R) && s.overlooks(n, ino) {
				s.t.Fatalf("seed %d at %v: node %d uses R on %d, which nobody would recall", s.seed, s.now, n.name, ino)
			}
			switch {
			case n.held.Valid(now, ino, W):
				if writer >= 0 {
					s.t.Fatalf("seed %d at %v: nodes %d and %d both use W on %d", s.seed, s.now, writer, n.name, ino)
				}
				writer = n.name
				s.uses++
			case n.held.Valid(now, ino, R) || n.held.Valid(now, ino, D) || n.kernel[ino] > now:
				reader = n.name
				s.uses++
			}
		}
		if writer >= 0 && reader >= 0 {
			s.t.Fatalf("seed %d at %v: node %d uses W on %d, node %d R or D", s.seed, s.now, writer, ino, reader)
		}
	}
}

// overlooks reports whether the leader would let an inode be changed now without asking a node.
func (s *sim) overlooks(n *simNode, ino fabric.Ino) bool {
	known := s.table.session(n.id, n.epoch)
	return known != nil && known.confirmed && s.table.Has(n.id, ino) == 0
}

func (s *sim) loop(every time.Duration, do func()) {
	var again func()
	again = func() {
		do()
		s.after(every/2+time.Duration(s.rng.Int64N(int64(every))), again)
	}
	s.after(time.Duration(s.rng.Int64N(int64(every))), again)
}

func (n *simNode) act() {
	s := n.s
	if !n.alive || n.held == nil || s.quiet {
		return
	}
	ino := func() fabric.Ino { return simFiles[s.rng.IntN(len(simFiles))] }
	i := ino()
	if s.calm() {
		n.acquire(Want{Ino: i, Right: R, Wait: true})
		return
	}
	if n.held.Valid(n.clock.at(s.now), i, W) {
		n.dirty[i] = true // a write
		s.written[i]++
	}
	if n.held.Valid(n.clock.at(s.now), i, R) {
		n.kernel[i] = n.held.Until() // a stat
	}
	if s.seed%4 == 1 && s.rng.IntN(8) > 0 { // names alone, mostly: D lives long enough to meet several changes
		if s.rng.IntN(3) > 0 {
			n.acquire(Want{Ino: i, Right: R | D})
		} else {
			n.change([]Intent{{Ino: i, Dir: true, Names: []string{"ab"[s.rng.IntN(2):]}}})
		}
		return
	}
	switch s.rng.IntN(8) {
	case 0, 1, 2:
		kind := s.rng.IntN(4)
		n.acquire(Want{Ino: ino(), Right: []Right{R, D, R | D}[s.rng.IntN(3)], Wait: kind < 2, Content: kind == 2})
	case 3, 4:
		w := Want{Ino: ino(), Right: W, Wait: s.rng.IntN(2) == 0}
		if w.Ino == simFiles[0] { // as for a directory
			w.Right |= R | D
		}
		n.acquire(w)
	case 5:
		i := ino()
		r, seq := n.held.Right(i)
		if r != 0 && !n.held.Recalled(i) && !n.dirty[i] {
			n.step(Given{Ino: i})
			id, epoch := n.id, n.epoch
			s.after(s.between(time.Millisecond, 100*time.Millisecond), func() {
				if !n.alive || n.id != id || n.epoch != epoch {
					return
				}
				delete(n.kernel, i)
				n.step(Answered{Ack: Ack{Ino: i, Seq: seq}})
				s.send(func() {
					if s.up {
						s.step(Released{Session: id, Epoch: epoch, Grant: Grant{Ino: i, Right: R | D | W, Seq: seq}})
					}
				})
			})
		}
	default:
		a, b := ino(), ino()
		marks := []Intent{{Ino: a, Dir: true, Names: [][]string{nil, {"a"}, {"b"}}[s.rng.IntN(3)]}}
		if a != b {
			marks = append(marks, Intent{Ino: b})
		}
		n.change(marks)
	}
}

func (s *sim) run() {
	defer func() {
		if r := recover(); r != nil { // name the seed of a failed assertion
			panic(fmt.Sprintf("seed %d: %v", s.seed, r))
		}
	}()
	s.elect()
	for _, n := range s.nodes {
		n.start()
		s.loop(200*time.Millisecond, func() { n.step(Passed{}) })
		s.loop(RenewEvery(DefaultLease), n.renew)
		s.loop(150*time.Millisecond, n.act)
		s.loop(25*time.Second, func() {
			if s.quiet || !n.alive || n.sick {
				return
			}
			n.alive, n.held = false, nil
			s.trace("crash %d", n.name)
			s.after(s.between(100*time.Millisecond, 10*time.Second), n.restart)
		})
	}
	s.loop(250*time.Millisecond, func() {
		if s.up {
			s.step(Ticked{})
		}
	})
	s.loop(40*time.Second, func() { // nothing gets through for about as long as a lease: renewals meet expiries
		s.cut = s.now + s.between(8*time.Second, 18*time.Second)
	})
	s.loop(20*time.Second, func() {
		if s.faulty() && s.up {
			s.depose()
			s.after(s.between(100*time.Millisecond, 5*time.Second), s.elect)
		}
	})
	for s.now < simFaulty+simHealed && !s.t.Failed() {
		e := heap.Pop(&s.events).(simEvent)
		s.now = e.at
		s.quiet = s.now > simFaulty+simHealed-simQuiet
		e.do()
		s.check()
	}
	if st := s.table.Stats(); st.Waiting != 0 || st.Changes != 0 || len(s.grants) != 0 || len(s.proceeds) != 0 {
		s.t.Errorf("seed %d: after healing something still waits: %+v", s.seed, st)
	}
	for _, n := range s.nodes {
		if n.held != nil && len(n.held.suspended) > 0 {
			s.t.Errorf("seed %d: after healing node %d has names suspended: %+v", s.seed, n.name, n.held.suspended)
		}
	}
	if s.served == 0 || s.uses == 0 {
		s.t.Errorf("seed %d: nothing happened: %d changes, %d uses", s.seed, s.served, s.uses)
	}
}

// simKept are seeds that found something.
var simKept = []uint64{
	1005, // an R that was granted during a recall of W outlived its term
	18,   // a grant that arrived after a later one had been released was used
	130,  // a change waited for ever for the R that a holder of W had kept
	380,  // two grants of W to one node were logged, and W was given back between them
	1371, // a recall that came twice was carried out twice, the second time on the next W
	554,  // R was kept over a change of leader from a W whose return was in the log
	97,   // W that was being taken was shared after all
	127,  // who was flushing for a reader lost its session when a writer came late
	160,  // and so was one of a newer grant
	194,  // a recall was answered while kernels were still being told of an earlier release
	529,  // a W in flight back was used again
	1292, // (of the simulation itself: a DropW overtaken by its Ack)
}

// TestSim runs seeds; SPOKEFS_SEED replays one and prints its trace hash, SPOKEFS_SEEDS says how
// many.
func TestSim(t *testing.T) {
	testenv.Long(t)
	if one := os.Getenv("SPOKEFS_SEED"); one != "" {
		seed, err := strconv.ParseUint(one, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		s := newSim(t, seed)
		s.run()
		t.Logf("seed %d hash %016x: %d changes, %d uses", seed, s.hash, s.served, s.uses)
		return
	}
	seeds := 200
	if testing.Short() {
		seeds /= 10
	}
	if many, err := strconv.Atoi(os.Getenv("SPOKEFS_SEEDS")); err == nil {
		seeds = many
	}
	list := append([]uint64(nil), simKept...)
	for seed := range uint64(seeds) {
		list = append(list, seed)
	}
	reopened, revoked, survived := 0, 0, 0
	defer func() {
		if !t.Failed() && (reopened == 0 || revoked == 0 || survived == 0) {
			t.Errorf("%d sessions were reopened, %d W revoked, %d D kept", reopened, revoked, survived)
		}
	}()
	for _, seed := range list {
		s := newSim(t, seed)
		s.run()
		reopened, revoked, survived = reopened+s.reopened, revoked+s.revoked, survived+s.survived
		if t.Failed() {
			return
		}
		if seed < simHashed { // replay: a new source of chance fails at once
			again := newSim(t, seed)
			again.run()
			if again.hash != s.hash {
				t.Errorf("seed %d: traces differ: %016x, %016x", seed, s.hash, again.hash)
			}
		}
	}
}

// String keeps a report's address out of the trace, which must be the same in each run.
func (r *Report) String() string { return fmt.Sprint(*cmp.Or(r, &Report{})) }
