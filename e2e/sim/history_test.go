package sim

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/spokefs/spokefs/fabric"
)

// event is one operation of a client, as it saw it.
type event struct {
	key        string // what it is about: histories of different keys are checked apart
	client     int
	node       int
	loss       loss // when it began
	in         input
	out        output
	start, end time.Duration
	// open: its outcome is not known, and it may happen at any time from start on, or never.
	open bool
	// synced: an fsync after it was acknowledged.
	synced bool
	// deferred: a change of names that its spoke alone may have.
	deferred  bool
	lossAtEnd loss
}

// loss changes at a node when data that was written and not synced there may be gone.
type loss struct {
	crashes  int
	verifier uint64
}

type verb uint8

const (
	write  verb = iota // v becomes the content, or the mode; put, of an object
	read               // it is v
	create             // name becomes a new file, v
	lookup             // name is v, with so many links
	unlink
	rename // name to other
	link   // v gets the name other
	list   // the names there are
)

var verbs = [...]string{"write", "read", "create", "lookup", "unlink", "rename", "link", "list"}

type input struct {
	verb        verb
	v           uint32
	name, other uint8
	parked      bool // the file may have a name among the parked, too
}

type output struct {
	v     uint32
	links uint32
	names uint8 // of list, a bit each
	code  fabric.Code
}

// history is what all clients saw.
type history struct {
	mu     sync.Mutex // guards events, and the events in it
	events []*event
}

func (h *history) add(e *event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, e)
}

// register is a value that is written and read whole.
var register = porcupine.Model{
	Init: func() any { return uint32(0) },
	Step: func(state, in, out any) (bool, any) {
		i, o := in.(input), out.(output)
		if i.verb == write {
			return true, i.v
		}
		return o.v == state.(uint32), state
	},
	Equal:             func(a, b any) bool { return a == b },
	DescribeOperation: describe,
}

// entries is a directory: what each name is.
type entries [4]uint32

func (d entries) links(v uint32) (n uint32) {
	for _, x := range d {
		if x == v && v != 0 {
			n++
		}
	}
	return n
}

// directory is a directory with four possible names, and files with links.
var directory = porcupine.Model{
	Init: func() any { return entries{} },
	Step: func(state, in, out any) (bool, any) {
		d, i, o := state.(entries), in.(input), out.(output)
		code := fabric.OK
		switch i.verb {
		case create:
			if code = fabric.Exist; d[i.name] == 0 {
				code, d[i.name] = fabric.OK, i.v
			}
		case lookup:
			if d[i.name] == 0 {
				return o.code == fabric.NotExist, d
			}
			return o.code == fabric.OK && o.v == d[i.name] && (i.parked || o.links == d.links(o.v)), d
		case unlink:
			if code = fabric.NotExist; d[i.name] != 0 {
				code, d[i.name] = fabric.OK, 0
			}
		case rename:
			if code = fabric.NotExist; d[i.name] != 0 {
				code = fabric.OK
				if d[i.name] != d[i.other] {
					d[i.other], d[i.name] = d[i.name], 0
				}
			}
		case link:
			switch {
			case i.parked && o.code != fabric.Stale && d[i.other] == 0:
				d[i.other] = i.v
			case o.code == fabric.Exist && d[i.other] != 0: // also of a file without a name that its node holds
				code = fabric.Exist
			case d.links(i.v) == 0 && (o.code != fabric.OK || d[i.other] != 0): // OK: its node holds it open
				code = fabric.Stale
			case d[i.other] != 0:
				code = fabric.Exist
			default:
				d[i.other] = i.v
			}
		case list:
			names := uint8(0)
			for n, v := range d {
				if v != 0 {
					names |= 1 << n
				}
			}
			return o.names == names, d
		}
		return o.code == code || o.code == anyCode, d
	},
	Equal:             func(a, b any) bool { return a == b },
	DescribeOperation: describe,
}

// anyCode is the outcome of an operation that has none.
const anyCode = fabric.Code(250)

func describe(in, out any) string {
	i, o := in.(input), out.(output)
	return fmt.Sprintf("%s v%d %d>%d -> v%d links %d names %04b %v", verbs[i.verb], i.v, i.name, i.other, o.v, o.links, o.names, uint8(o.code))
}

// judged is the history of one key as porcupine wants it. Writes that nobody synced, at a node that has
// lost some since, are open: they may come back or not. Who read them there was told no lie, and says
// nothing about others.
func judged(events []*event, now map[int]loss) []porcupine.Operation {
	lost := map[uint32]int{} // version -> 1 + node that may have lost it
	for _, e := range events {
		if e.in.verb == write && !e.synced && (e.open || e.loss != now[e.node]) {
			e.open = true
			lost[e.in.v] = e.node + 1
		}
	}
	safe := map[uint32]time.Duration{} // version -> when it was written again, and synced
	for _, e := range events {
		if e.in.verb == write && e.synced {
			safe[e.in.v] = e.end
			// A sync that outlasted the node's session: until it returned, only that node's clients were sure to see the data.
			// That holds only without locks, and the ledger is checked without this allowance.
			if e.loss != e.lossAtEnd {
				lost[e.in.v] = e.node + 1
			}
		}
	}
	var ops []porcupine.Operation
	for _, e := range events {
		if since, ok := safe[e.out.v]; e.in.verb == read && lost[e.out.v] == e.node+1 && (!ok || e.start < since) {
			continue
		}
		end, out := int64(e.end), e.out
		if e.open {
			end, out.code = math.MaxInt64, anyCode
		}
		ops = append(ops, porcupine.Operation{ClientId: e.client, Input: e.in, Call: int64(e.start), Output: out, Return: end})
	}
	return ops
}

// decideTime is how long the checker may take for one key. It usually needs milliseconds.
const decideTime = 2 * time.Minute

// check gives what is wrong with a history. One that cannot be decided counts as wrong.
func (h *history) check(now map[int]loss) (wrong []string) {
	keys := map[string][]*event{}
	for _, e := range h.events {
		keys[e.key] = append(keys[e.key], e)
	}
	names := make([]string, 0, len(keys))
	for k := range keys {
		names = append(names, k)
	}
	slices.Sort(names)
	for _, k := range names {
		model := register
		if strings.HasPrefix(k, "dir") {
			model, keys[k] = directory, doubted(keys[k], now)
		}
		ops := judged(keys[k], now)
		switch porcupine.CheckOperationsTimeout(model, ops, decideTime) {
		case porcupine.Illegal:
			wrong = append(wrong, fmt.Sprintf("%s is not linearizable:\n%s", k, tell(model, ops)))
		case porcupine.Unknown:
			wrong = append(wrong, fmt.Sprintf("the %d operations on %s cannot be decided in %v", len(ops), k, decideTime))
		}
	}
	return wrong
}

// until is the history as it was known at a moment: what had not returned may have happened or not.
func until(ops []porcupine.Operation, at int64) (known []porcupine.Operation) {
	for _, o := range ops {
		switch verb := o.Input.(input).verb; {
		case o.Return <= at:
			known = append(known, o)
		case o.Call < at && verb != read && verb != lookup && verb != list:
			out := o.Output.(output)
			out.code = anyCode
			o.Output, o.Return = out, math.MaxInt64
			known = append(known, o)
		}
	}
	return known
}

// tell shows the history up to the first answer that fits nowhere.
func tell(model porcupine.Model, ops []porcupine.Operation) string {
	slices.SortFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Return, b.Return) })
	for _, o := range ops {
		if known := until(ops, o.Return); porcupine.CheckOperationsTimeout(model, known, time.Second) == porcupine.Illegal {
			ops = known
			break
		}
	}
	slices.SortFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	last := len(ops)
	var b strings.Builder
	for _, o := range ops[max(0, last-30):last] {
		end := "?"
		if o.Return != math.MaxInt64 {
			end = time.Duration(o.Return).String()
		}
		fmt.Fprintf(&b, "  %14v to %14s client %2d %s\n", time.Duration(o.Call), end, o.ClientId, describe(o.Input, o.Output))
	}
	return b.String()
}
