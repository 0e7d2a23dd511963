package rights

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/testenv"
)

// The explorer goes through every state of a small world, breadth first: the same steps of Table and Held as
// in the simulation, but each message that is in progress may arrive next, or be lost, or arrive twice, and the
// leader may fall once. A state is the way that leads to it: it is made again by walking that way, so the
// explorer knows nothing of what Table and Held are made of, and its fingerprint is all that can be reached
// from them.

// exploring is one state of the world.
type exploring struct {
	table  *Table
	now    fabric.Instant
	term   fabric.Term
	up     bool
	nodes  [2]exploringNode
	w      map[fabric.Ino]fabric.SessionID // in the log
	near   [2]bool                         // the log has a node's interest; all inodes are in one bucket
	flight []exploringMessage              // in no order
	asked  int
	lost   int
	fallen bool
	next   uint64
	wants  map[uint64]int    // of a node
	marks  map[uint64]Intent // of changes in progress
	wrong  string
}

type exploringNode struct {
	held    *Cache
	id      fabric.SessionID
	dropped fabric.Term
}

// exploringMessage is something that will happen, or not. Node -1 is the log.
type exploringMessage struct {
	node  int
	to    CacheEvent // at a node
	hub   Event      // at the table
	term  fabric.Term
	log   bool // it is committed first
	proof int  // a change: looked at when it commits
}

// maxExplored is the most inodes a world may have.
const maxExplored = 2

func newExploring() *exploring {
	x := &exploring{table: NewTable(Config{}), w: map[fabric.Ino]fabric.SessionID{}, wants: map[uint64]int{}, marks: map[uint64]Intent{}}
	for i := range x.nodes {
		x.nodes[i] = exploringNode{held: NewCache(uint64(i+1), CacheConfig{}), id: fabric.SessionID{byte(i + 1)}}
	}
	x.lead()
	for i := range x.nodes {
		x.tell(i, Leased{Lease: Lease{Epoch: uint64(i + 1), Term: 1, Length: DefaultLease}})
		x.nodes[i].dropped = 1
		x.step(Renewed{Session: x.nodes[i].id, Epoch: uint64(i + 1), Dropped: 1})
	}
	return x
}

func (x *exploring) lead() {
	x.term++
	x.up = true
	led := Led{Term: x.term}
	for i, n := range x.nodes {
		led.Sessions = append(led.Sessions, Known{n.id, uint64(i + 1)})
		if x.near[i] {
			led.Interest = append(led.Interest, x.interest(i))
		}
	}
	for ino := fabric.Ino(1); ino <= maxExplored; ino++ {
		if id, ok := x.w[ino]; ok {
			led.W = append(led.W, Owned{Session: id, Ino: ino})
		}
	}
	x.step(led)
}

func (x *exploring) interest(i int) Interested {
	return Interested{Session: x.nodes[i].id, Epoch: uint64(i + 1), Buckets: []uint16{fabric.Ino(1).Bucket()}}
}

func (x *exploring) send(m exploringMessage) {
	m.term = x.term
	x.flight = append(x.flight, m)
}

func (x *exploring) of(id fabric.SessionID) int { return int(id[0]) - 1 }

// step is one of the table.
func (x *exploring) step(e Event) {
	for _, e := range x.table.Step(x.now, e, nil) {
		switch e := e.(type) {
		case GrantEffect:
			n := x.of(e.Session)
			if e.Grant.Right&W != 0 {
				x.send(exploringMessage{node: n, hub: Logged{Session: e.Session, Ino: e.Grant.Ino}, to: Granted{Grant: e.Grant}, log: true})
			} else if e.Interest {
				x.send(exploringMessage{node: n, hub: x.interest(n), to: Granted{Grant: e.Grant}, log: true})
			} else if e.Grant.Right != 0 {
				x.send(exploringMessage{node: n, to: Granted{Grant: e.Grant}})
			}
		case RecallEffect:
			x.send(exploringMessage{node: x.of(e.Session), to: Recalled{Recall: e.Recall}})
		case DropWEffect:
			x.send(exploringMessage{node: x.of(e.Session), hub: Dropped{Session: e.Session, Ino: e.Ino}, log: true})
		case Proceed:
			if e.Code == fabric.OK {
				x.send(exploringMessage{node: x.wants[e.ID], hub: Applied{ID: e.ID}, log: true, proof: int(e.ID)})
			}
		case LeaseEffect:
			if e.Code == fabric.OK {
				x.send(exploringMessage{node: x.of(e.Session), to: Leased{Sent: x.now, Lease: e.Lease}})
			}
		}
	}
}

// tell is a step of a node, which answers a recall at once or flushes before.
func (x *exploring) tell(i int, e CacheEvent) {
	n := &x.nodes[i]
	for _, e := range n.held.Step(x.now, e, nil) {
		switch e := e.(type) {
		case Give:
			ack := Ack{Ino: e.Recall.Ino, Seq: e.Recall.Seq}
			if e.Recall.Kind == Shared && e.Had != 0 {
				ack.Kept = R | D
			}
			if e.Had&W != 0 {
				x.tell(i, Stopped{Ino: ack.Ino})
			}
			x.send(exploringMessage{node: i, to: Answered{Ack: ack}, hub: Acked{Session: n.id, Epoch: uint64(i + 1), Ack: ack}})
		case NewTerm:
			x.tell(i, Cleared(e))
			n.dropped = e.Term
			x.send(exploringMessage{node: i, hub: Renewed{Session: n.id, Epoch: uint64(i + 1), Dropped: e.Term}})
		}
	}
}

// arrive carries out a message.
func (x *exploring) arrive(m exploringMessage) {
	here := x.up && (m.term == x.term || !m.log && m.hub != nil)
	if m.log {
		switch e := m.hub.(type) {
		case Logged:
			if owner, ok := x.w[e.Ino]; ok && owner != e.Session {
				if here {
					x.wrong = fmt.Sprintf("W on %d is logged for two", e.Ino)
				}
				return
			}
			x.w[e.Ino] = e.Session
			x.near[x.of(e.Session)] = true
		case Interested:
			x.near[x.of(e.Session)] = true
		case Dropped:
			if x.w[e.Ino] == e.Session {
				delete(x.w, e.Ino)
			}
		case Applied:
			x.unused(m.node, x.marks[e.ID])
		}
		if !here {
			return
		}
		x.step(m.hub)
		if m.to != nil {
			x.send(exploringMessage{node: m.node, to: m.to})
		}
		return
	}
	switch {
	case m.to != nil && m.hub != nil: // an answer: the node stops using it, then sends
		x.tell(m.node, m.to)
		x.send(exploringMessage{node: m.node, hub: m.hub})
	case m.to != nil:
		x.tell(m.node, m.to)
	case here:
		x.step(m.hub)
	}
}

// unused: nobody else uses what a change touches when it commits.
func (x *exploring) unused(by int, m Intent) {
	for i, n := range x.nodes {
		if i != by && (n.held.Valid(x.now, m.Ino, R) || n.held.Valid(x.now, m.Ino, D)) {
			x.wrong = fmt.Sprintf("node %d uses %d while a change of %d commits", i, m.Ino, by)
		}
	}
}

// check verifies that no two nodes use conflicting rights.
func (x *exploring) check() {
	for ino := fabric.Ino(1); ino <= maxExplored; ino++ {
		for i, n := range x.nodes {
			other := x.nodes[1-i]
			if n.held.Valid(x.now, ino, W) && (other.held.Valid(x.now, ino, R) || other.held.Valid(x.now, ino, D)) {
				x.wrong = fmt.Sprintf("node %d uses W on %d, node %d uses it too", i, ino, 1-i)
			}
		}
	}
}

// limits of a world.
type exploringLimits struct{ inos, asks, flight, lost, states int }

// moves is how many things may happen next; move does one of them. What is asked comes in a fixed order of
// kinds, so that a world of n questions has all mixtures of them.
func (x *exploring) moves(l exploringLimits) int {
	n := 2 * len(x.flight) // arrive, or be lost
	if x.asked < l.asks && len(x.flight) < l.flight {
		n += l.questions()
	}
	if !x.fallen {
		n += 1 << x.proposed()
	}
	return n
}

// proposed is how many messages are in flight into the log.
func (x *exploring) proposed() (n int) {
	for _, m := range x.flight {
		if m.log {
			n++
		}
	}
	return n
}

// questions is how many there are: of a node, on an inode, for R, W or a change.
func (l exploringLimits) questions() int { return 2 * l.inos * 3 }

func (x *exploring) move(i int, l exploringLimits) bool {
	if i < 2*len(x.flight) {
		m := x.flight[i/2]
		if i%2 == 1 { // it arrives, and comes again; or it is lost if the log has no say
			if m.log || x.lost >= l.lost {
				return false
			}
			x.lost++
			if _, recall := m.to.(Recalled); !recall && m.hub == nil {
				x.flight = slices.Delete(slices.Clone(x.flight), i/2, i/2+1)
				return true
			}
			x.arrive(m)
			return true
		}
		x.flight = slices.Delete(slices.Clone(x.flight), i/2, i/2+1)
		x.arrive(m)
		return true
	}
	i -= 2 * len(x.flight)
	if x.asked < l.asks && len(x.flight) < l.flight {
		if i < l.questions() {
			return x.ask(i, l)
		}
		i -= l.questions()
	}
	x.fall(i)
	return true
}

// fall is a change of leader: what was in flight into the log gets there before the next one leads, or
// never, as the bits of kept say.
func (x *exploring) fall(kept int) {
	x.fallen, x.up = true, false
	flight := x.flight
	x.flight = nil
	for _, m := range flight {
		switch {
		case !m.log:
			x.flight = append(x.flight, m)
		case kept&1 != 0:
			x.arrive(m)
			fallthrough
		default:
			kept >>= 1
		}
	}
	x.table.Step(x.now, Deposed{}, nil)
	x.lead()
	for i, n := range x.nodes { // a renewal soon tells them
		x.send(exploringMessage{node: i, hub: Renewed{Session: n.id, Epoch: uint64(i + 1), Dropped: n.dropped}})
	}
}

func (x *exploring) ask(i int, l exploringLimits) bool {
	if !x.up {
		return false
	}
	x.asked++
	x.next++
	node, ino, what := i%2, fabric.Ino(1+i/2%l.inos), i/2/l.inos
	n := x.nodes[node]
	x.wants[x.next] = node
	if what == 2 {
		x.marks[x.next] = Intent{Ino: ino, Dir: true}
		x.step(Changing{ID: x.next, Session: n.id, Epoch: uint64(node + 1), Marks: []Intent{x.marks[x.next]}})
		return true
	}
	x.step(Wanted{ID: x.next, Session: n.id, Epoch: uint64(node + 1), Want: Want{Ino: ino, Right: []Right{R | D, W}[what], Wait: true}})
	return true
}

// walk makes the state at the end of a way; nil if its last step is none.
func walk(way []uint8, l exploringLimits) *exploring {
	x := newExploring()
	for _, i := range way {
		if !x.move(int(i), l) {
			return nil
		}
	}
	return x
}

// print returns the fingerprint of a state. Messages in flight are unordered.
func print(x *exploring) uint64 {
	flight := x.flight
	x.flight = nil
	sum := reach(x)
	for _, m := range flight {
		sum += reach(m) * 0x9e3779b97f4a7c15
	}
	x.flight = flight
	return sum
}

// reach is a hash of all that can be reached from something, pointers by the order in which they are met.
func reach(of any) uint64 {
	f := footprint{met: map[uintptr]uint64{}}
	f.visit(reflect.ValueOf(of))
	return f.sum
}

type footprint struct {
	sum uint64
	met map[uintptr]uint64
}

func (f *footprint) add(n uint64) {
	f.sum = (f.sum ^ n) * 0x9e3779b97f4a7c15
	f.sum ^= f.sum >> 32
}

func (f *footprint) visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		n, ok := f.met[v.Pointer()]
		if f.add(n); !ok && !v.IsNil() {
			f.met[v.Pointer()] = uint64(len(f.met)) + 1
			f.visit(v.Elem())
		}
	case reflect.Interface:
		if f.add(uint64(v.NumMethod())); !v.IsNil() {
			for _, c := range []byte(v.Elem().Type().Name()) {
				f.add(uint64(c))
			}
			f.visit(v.Elem())
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			f.visit(field)
		}
	case reflect.Slice, reflect.Array, reflect.String:
		f.add(uint64(v.Len()))
		for i := range v.Len() {
			f.visit(v.Index(i))
		}
	case reflect.Map:
		type entry struct {
			id  uint64
			key reflect.Value
		}
		var entries []entry
		for _, k := range v.MapKeys() {
			id := footprint{}
			id.visit(k)
			entries = append(entries, entry{id.sum, k})
		}
		slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.id, b.id) })
		f.add(uint64(len(entries)))
		for _, e := range entries {
			f.add(e.id)
			f.visit(v.MapIndex(e.key))
		}
	case reflect.Bool:
		if f.add(1); v.Bool() {
			f.add(2)
		}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		f.add(uint64(v.Int()))
	default:
		f.add(v.Uint())
	}
}

// TestExplore goes through the beginning of a world of one inode, two questions and a change of leader. It
// ends with 67,007 states. SPOKEFS_EXPLORE sets another: inodes, questions, messages lost or doubled, and the
// most states.
func TestExplore(t *testing.T) {
	testenv.Long(t)
	l := exploringLimits{inos: 1, asks: 2, flight: 6, states: 15_000}
	if testing.Short() {
		l.states /= 10
	}
	if set := os.Getenv("SPOKEFS_EXPLORE"); set != "" {
		if _, err := fmt.Sscan(set, &l.inos, &l.asks, &l.lost, &l.states); err != nil || l.inos > maxExplored {
			t.Fatalf("%q is no world: %v", set, err)
		}
	}
	start := time.Now()
	seen := map[uint64]bool{}
	level, depth := [][]uint8{nil}, 0
	for len(level) > 0 && len(seen) < l.states {
		var next [][]uint8
		for _, way := range level {
			x := walk(way, l)
			for i := range x.moves(l) {
				way := append(slices.Clone(way), uint8(i))
				x := walk(way, l)
				if x == nil {
					continue
				}
				if x.check(); x.wrong != "" {
					t.Fatalf("after %v: %s", way, x.wrong)
				}
				if id := print(x); !seen[id] {
					seen[id] = true
					next = append(next, way)
				}
			}
		}
		level = next
		depth++
	}
	t.Logf("%d states, %d steps deep, closed: %v (%v)", len(seen), depth, len(level) == 0, time.Since(start).Round(time.Second))
}
