package planner

import (
	"cmp"
	"math/bits"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// The arbiter stands between the models and the link. It knows a model only by its model.Spec.

// announcedCredit is by how much Announced wants may exceed the budget.
const announcedCredit = 64 << 20

// instance is a running model.
type instance struct {
	model.Model
	spec *model.Spec
}

// outlook asks the model that fetched a unit.
func (s *dataSet) outlook(u int32) model.Outlook {
	for _, m := range s.models {
		if m.spec.ID == s.units[u].model {
			return m.Outlook(s.view, u)
		}
	}
	return model.Unknown
}

// described returns the first pattern that a model sees, or "".
func (s *dataSet) described() (pattern string) {
	for _, m := range s.models {
		pattern = cmp.Or(pattern, m.Describe(s.view))
	}
	return pattern
}

// pull adds a data set's most pressing want to the batch, and reports whether there was one. Open files come first.
func (dp *dispatcher) pull(s *dataSet) bool {
	if s.dropped || s.evicted {
		return false
	}
	if dp.pullPiece(s) {
		return true
	}
	if dp.pullQueued(s) {
		return true
	}
	for _, m := range s.models {
		if m.Propose(s.view, dp.batch.Urgent) == model.Issued {
			return true
		}
	}
	return false
}

func (s *dataSet) features(u int32, m gate.Model, context uint8) gate.Features {
	f := &s.files[s.units[u].file]
	return gate.Features{Model: m, Context: context, Set: uint64(s.Root), Kind: f.kind, SizeLog: uint8(bits.Len64(uint64(f.size)))}
}

// admit passes a fetch through the waste guard, the mode's budget and the gate. Nothing is fetched in any other way.
func (dp *dispatcher) admit(s *dataSet, f gate.Features, bytes int64) model.Verdict {
	spec, no := model.SpecOf(f.Model), model.Refused
	if spec.Lifetime == 0 {
		no = model.Blocked
	}
	s.account.RaiseCredit(spec.Credit * s.read)
	switch {
	case f.Model == gate.Unbudgeted && s.speculates():
	case s.account.Silenced(f.Model, dp.retainer.space) || spec.Speculative && s.fallsBack():
		return no
	case !s.account.Allows(s.mode, bytes):
		return model.Blocked
	case !dp.gate.Admit(f, s.mode):
		return no
	}
	return model.Issued
}

// offer adds a unit to the batch, if it is admitted and the cache has room.
func (dp *dispatcher) offer(s *dataSet, w model.Want) model.Verdict {
	un, length := &s.units[w.Unit], s.rangeOf(w.Unit).Len
	if un.slot != 0 || length <= 0 {
		return model.Refused
	}
	lacksBulkRoom := w.Bulk && s.view.BulkRoom(w.Model) < length
	lacksSpareRoom := w.Model == model.Rest && dp.spareRoom < length
	mustPause := w.Paced && dp.link.Paced(dp.now)
	if lacksBulkRoom || lacksSpareRoom || mustPause {
		return model.Blocked
	}
	charge := length
	if w.Announced {
		charge -= announcedCredit
	}
	if verdict := dp.admit(s, s.features(w.Unit, w.Model, w.Context), charge); verdict != model.Issued {
		return verdict
	}
	if s.sliced() && w.Distance >= residual { // no slice waits that long
		return model.Refused
	}
	readOnce := s.isReadOnce(w)
	if needsCache := !s.sliced() && !readOnce; needsCache {
		if !dp.retainer.makeRoom(s, w, length) {
			return model.Blocked
		}
	}
	un.flags = un.flags&spare | inFlight
	un.model, un.context = w.Model, w.Context
	if w.Bulk {
		un.flags |= bulk
	}
	if w.Rest { // the rest of a unit that is being read cannot be told from the read
		un.flags |= unaccounted
	} else {
		un.cost = uint32(length)
		s.account.Fetched(w.Model, length)
	}
	if s.sliced() {
		dp.retainer.addSlice(s, w.Unit)
	} else if readOnce {
		dp.retainer.addReadOnce(s, w.Unit)
	}
	dp.retainer.hold(s, w.Unit)
	dp.spareRoom -= length
	dp.watch(expiry{set: s, unit: w.Unit}, w.Model)
	r := s.realRange(w.Unit)
	r.ReadOnce = readOnce
	dp.batch.add(r, batchUnit{set: s, unit: w.Unit}, length)
	return model.Issued
}

// BulkRoom allows half of the space. A data set also holds what has been read, which does not count.
func (v *view) BulkRoom(m gate.Model) int64 {
	switch {
	case v.account.Silenced(m, v.dispatcher.retainer.space):
		return 0
	case v.isLoose():
		return v.dispatcher.retainer.space/2 - v.heldBytes
	}
	return v.dispatcher.retainer.space/2 - v.account.Unread(m)
}

// expiry is the time at which a fetched unit or piece is given up if nobody has read it.
type expiry struct {
	at    fabric.Instant
	set   *dataSet
	unit  int32
	piece *piece // in place of a set and a unit
}

// watch sets the expiry of what a model has fetched. Each lifetime has a queue, which is thereby sorted.
func (dp *dispatcher) watch(e expiry, m gate.Model) {
	lifetime := model.SpecOf(m).Lifetime
	e.at = dp.now.Add(lifetime)
	if lifetime > staleAfter {
		dp.expiries[1].push(e)
	} else if lifetime > 0 {
		dp.expiries[0].push(e)
	}
}

func (dp *dispatcher) expire() {
	for i := range dp.expiries {
		for q := &dp.expiries[i]; q.len() > 0 && q.peek().at <= dp.now; {
			if e := q.pop(); e.piece != nil {
				dp.expirePiece(e)
			} else {
				dp.expireUnit(e)
			}
		}
	}
}

// expireUnit keeps a unit while any part of its file is read. Outside data sets, those of ended streams would then stop all
// read-ahead, so they go once half of the room is taken.
func (dp *dispatcher) expireUnit(e expiry) {
	s, un := e.set, &e.set.units[e.unit]
	f := &s.files[un.file]
	open, arriving := f.visits != 0 && f.idle(dp.now) < staleAfter, un.flags&inFlight != 0
	crowded := s.isLoose() && s.heldBytes >= dp.retainer.looseRoom()/2
	waitsItsTurn := model.SpecOf(un.model).Lifetime == 0 || un.model == model.Rest && !s.isLoose()
	if un.slot == 0 || waitsItsTurn {
		return
	}
	unread, waitsInOpenFile := un.cost > 0, open && !arriving
	inUse := open || arriving
	switch {
	case !unread && s.retains(): // the retainer decides when it goes
	case waitsInOpenFile && crowded && s.outlook(e.unit) == model.Overtaken:
		s.account.IgnoreWaste(un.model, int64(un.cost)) // every stream overshoots; the gate learns which are worth it
		dp.retainer.letGo(s, e.unit, Unhold)
	case inUse || unread && s.outlook(e.unit) == model.Awaited:
		dp.watch(e, un.model)
	case un.model == model.Rest && unread: // a lost bet makes room for the next, and for everything else
		dp.retainer.letGo(s, e.unit, Release)
	default:
		dp.retainer.letGo(s, e.unit, Unhold)
	}
}
