package planner

// A blend of corpora has no epochs as a whole, and yet a sample comes again only after all others of its file. A cache that
// evicts then loses most samples before their next use. So such a job keeps what it has, and prefers the files that it reads most.

// blended reports whether a data set is kept as a blend.
func (s *dataSet) blended() bool {
	if s.scatter == nil || !s.scatter.Blended() {
		return false
	}
	return !s.isLoose() && !s.fills() && !s.superseded()
}

// keepOfBlend holds a unit that a client has read, if there is room or a file that is read less can make some.
func (rt *retainer) keepOfBlend(s *dataSet, u int32) {
	r := s.rangeOf(u)
	for rt.held+r.Len > rt.limit(s, true) {
		if rt.reclaimShare(s, r.Len) {
			continue
		}
		victim, least := int32(-1), s.scatter.Density(r.Ino)/densityLead
		for range min(victimSample, 2*len(s.held)) {
			held := s.held[rt.rand(len(s.held))]
			if d := s.scatter.Density(s.rangeOf(held).Ino); d < least && s.units[held].flags&inFlight == 0 {
				victim, least = held, d
			}
		}
		if victim < 0 {
			return
		}
		rt.letGo(s, victim, Release)
	}
	rt.hold(s, u)
	rt.effects.Retain(r, Hold)
}
