package starts

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/startlist"
)

const (
	// firstLead is how far a follower fetches ahead of its job at first. The lead grows by a quarter of what the job reads.
	firstLead = 8 << 20
	// maxJump is within how many steps of each other two reads outside the lead show where the job has gone.
	maxJump = 32

	// A batch ends at either of these, and begins only once there is room for all of it. Smaller ones would cost a request for each
	// file, and the job would catch up with each and ask for the same inodes again.
	batchBytes, batchSteps = 1 << 20, 128

	// entryBytes is about what one name with its attributes costs on the link.
	entryBytes = 128
	// rangeSlack is about what the chunks at the ends of a range add to it.
	rangeSlack = 64 << 10
)

// Need is what must be fetched for one step. It may have no range, no listings or no lookups.
type Need struct {
	Ino      fabric.Ino
	Off, Len int64
	Listings []Listing
	Lookups  []Lookup

	step int
}

// Listing is a directory of which all entries are needed.
type Listing struct {
	Dir fabric.Ino
	// Bytes is about what that costs.
	Bytes int64
}

// Lookup is a name that is needed by itself. It costs LookupBytes.
type Lookup struct {
	Dir  fabric.Ino
	Name string
}

// LookupBytes is about what a Lookup costs.
const LookupBytes = 2 * entryBytes

// Batch is needs that are fetched together.
type Batch struct {
	Needs []Need
	// Bytes is what they are expected to cost.
	Bytes int64

	follower *follower
}

type stepState uint8

const (
	notFetched stepState = iota
	inFlight
	awaited // in flight, and the job has got to it
	arrived
	settled // the job has got to it
	failed
)

// progress is what has become of one step.
type progress struct {
	state stepState
	run   int32 // the follower's, when the step was fetched
	cost  int64 // an estimate while it is in flight
}

// follower fetches the steps of one list ahead of a job.
type follower struct {
	list    startlist.List
	account *account
	frugal  bool // it lists only the directories that the job will list itself

	steps  []progress
	byIno  map[fabric.Ino][]int32 // steps
	listed []bool                 // by name: all its entries have been fetched
	named  []bool                 // by name: the entries on its path have been fetched

	next  int // the first step that has not been considered
	stray int // the job's last read, if that was of a step that has not been fetched; otherwise -1

	// A run begins with each jump. Of its bytes, ahead are unread and used have been read.
	run         int32
	ahead, used int64
}

func newFollower(a startlist.Answer, account *account, frugal bool) *follower {
	f := &follower{
		list: a.List, account: account, frugal: frugal, next: a.Next, stray: -1, steps: make([]progress, len(a.Steps)),
		byIno: map[fabric.Ino][]int32{}, listed: make([]bool, len(a.Names)), named: make([]bool, len(a.Names)),
	}
	for i, s := range a.Steps {
		ino := a.Names[s.Name].Ino
		f.byIno[ino] = append(f.byIno[ino], int32(i))
	}
	return f
}

// take follows a touch, and reports whether what it needs has been fetched for the job or is on its way.
func (f *follower) take(t touch) (foretold bool) {
	stray := -1
	for _, i := range f.byIno[t.ino] {
		s, p := f.list.Steps[i], &f.steps[i]
		if t.op == startlist.Read && (s.Off >= t.off+t.len || s.Off+s.Len <= t.off) {
			continue
		}
		switch p.state {
		case notFetched:
			stray = int(i)
			continue
		case failed:
			continue
		case inFlight:
			p.state = awaited
		case arrived:
			f.settle(p, false)
		}
		foretold = true
	}
	if t.op == startlist.Read && (foretold || stray >= 0) {
		f.noteRead(foretold, stray)
	}
	return foretold
}

// noteRead moves to where the job is, once it has read two steps in a row that were not fetched.
func (f *follower) noteRead(foretold bool, step int) {
	switch {
	case foretold:
		f.stray = -1
	case f.stray >= 0 && step > f.stray && step-f.stray <= maxJump:
		f.next, f.stray = step+1, -1
		f.run, f.ahead, f.used = f.run+1, 0, 0
	default:
		f.stray = step
	}
}

// charge changes the cost of a step that the job has not read.
func (f *follower) charge(p *progress, cost int64) {
	if p.run == f.run {
		f.ahead += cost - p.cost
	}
	f.account.unread += cost - p.cost
	p.cost = cost
}

// settle counts a step that has arrived, and that the job has got to.
func (f *follower) settle(p *progress, late bool) {
	if p.run == f.run {
		f.used += p.cost
	}
	f.account.use(p.cost, late)
	f.charge(p, 0)
	p.state = settled
}

// hasLeadLeft reports whether there is room for a whole batch.
func (f *follower) hasLeadLeft() bool {
	return f.next < len(f.steps) && f.ahead+batchBytes <= firstLead+f.used/4
}

// nextBatch returns the next steps that fit into the lead and into room, or nil.
func (f *follower) nextBatch(room int64) *Batch {
	if !f.hasLeadLeft() {
		return nil
	}
	b := &Batch{follower: f}
	for ; f.next < len(f.steps) && b.Bytes < batchBytes && len(b.Needs) < batchSteps; f.next++ {
		p := &f.steps[f.next]
		if p.state != notFetched {
			continue
		}
		need, cost := f.needOf(f.next)
		if b.Bytes+cost > room {
			break
		}
		f.noteNames(f.list.Steps[f.next])
		p.state, p.run = inFlight, f.run
		f.charge(p, cost)
		b.Needs, b.Bytes = append(b.Needs, need), b.Bytes+cost
	}
	if len(b.Needs) == 0 {
		return nil
	}
	return b
}

// lists reports whether a directory is listed for a job that does op in it.
func (f *follower) lists(dir int32, op startlist.Op) bool {
	return f.list.Names[dir].Entries > 0 && (op == startlist.ReadDir || op == startlist.Search && !f.frugal)
}

// needOf returns what a step needs that no other has fetched, and about what that costs.
func (f *follower) needOf(step int) (need Need, cost int64) {
	s, names := f.list.Steps[step], f.list.Names
	need = Need{Ino: names[s.Name].Ino, Off: s.Off, Len: s.Len, step: step}
	if cost = s.Len + entryBytes; names[s.Name].Size > startlist.Region {
		cost += rangeSlack
	}
	list := func(dir int32) {
		listing := Listing{names[dir].Ino, int64(names[dir].Entries) * entryBytes}
		need.Listings, cost = append(need.Listings, listing), cost+listing.Bytes
	}
	if f.lists(s.Name, s.Op) && !f.listed[s.Name] {
		list(s.Name)
	}
	for n := s.Name; f.lacksName(n); n = names[n].Dir {
		switch dir := names[n].Dir; {
		case f.listed[dir]:
		case f.lists(dir, startlist.Search):
			list(dir)
		default:
			need.Lookups, cost = append(need.Lookups, Lookup{names[dir].Ino, names[n].Name}), cost+LookupBytes
		}
	}
	return need, cost
}

// lacksName reports whether a name lies below the portal's root, and has not been fetched.
func (f *follower) lacksName(n int32) bool {
	return n != 0 && !f.named[n] && f.list.Names[f.list.Names[n].Dir].Ino != 0
}

// noteNames records that the listings and lookups of needOf are being fetched.
func (f *follower) noteNames(s startlist.Step) {
	f.listed[s.Name] = f.listed[s.Name] || f.lists(s.Name, s.Op)
	for n := s.Name; f.lacksName(n); n = f.list.Names[n].Dir {
		dir := f.list.Names[n].Dir
		f.named[n], f.listed[dir] = true, f.listed[dir] || f.lists(dir, startlist.Search)
	}
}

// done takes the bytes that each need of a batch has cost. A batch that has failed is not tried again, and its estimate stands.
func (f *follower) done(b *Batch, costs []int64, ok bool) {
	for i, need := range b.Needs {
		p := &f.steps[need.step]
		if !ok {
			p.state = failed
			continue
		}
		f.charge(p, costs[i])
		f.account.Fetched += costs[i]
		if p.state == awaited {
			f.settle(p, true)
		} else {
			p.state = arrived
		}
	}
}
