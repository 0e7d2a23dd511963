package follow

// LastShuffle tells a job's epochs by its sampler's order. Repeated files are a worse sign: validation repeats them within
// an epoch, and one of many nodes sees few in a new one.
type LastShuffle struct {
	order   *schedule // nil if none is known
	nearEnd bool      // it stays set, since chance matches of the next epoch move the order's position back
	ended   bool      // the next epoch has been counted
	since   int       // visits to its files since it last matched
}

// BeginsEpoch takes a visit. repeats is set if repeated files show a new epoch.
func (l *LastShuffle) BeginsEpoch(s *Set, file int32, m Match, repeats bool) (begins bool) {
	if l.order != nil && int(s.Visits-l.order.lastMatch) > s.Files { // longer than any validation
		*l = LastShuffle{}
	}
	matched := m.sched
	shuffled := matched != nil && matched.shuffled() && !matched.mayBeHeldOut()
	switch {
	case l.order == nil:
		begins = repeats
	case matched == l.order:
		l.since = 0
		l.nearEnd = l.nearEnd || matched.Remaining() <= matched.Matched()/8
		return false
	case !l.order.Has(file): // validation
		return false
	case !l.ended:
		movedOn := shuffled || l.order.Dormant()
		begins = repeats || l.nearEnd && movedOn
		l.ended = begins
	}
	l.since++
	deserted := l.order == nil || l.since > min(maxAbsence, l.order.Matched()/2)
	switch {
	case shuffled && deserted:
		*l = LastShuffle{order: matched}
	case l.order != nil && l.since > l.order.Matched()/2: // repeats no longer belong to the start of this epoch
		*l = LastShuffle{}
	}
	return begins
}
