package order

// A loader that resumes in the middle of an epoch may skip indices after they were planned.

// skipVisits is how many visits in a row must lie close together, far ahead in an order, to show that the job is there.
const skipVisits = 12

// cluster is the positions of such visits.
type cluster struct{ low, high, visits int }

// Skip takes a visit that no schedule expected, and reports whether that has moved the schedule ahead. Once its job
// has begun, such visits are another reader's.
func (s *Schedule) Skip(file int32) bool {
	pos, c := int(s.upcoming(file)), &s.ahead
	if s.matched >= skipVisits || pos <= int(s.at)+s.tolerance {
		return false
	}
	*c = cluster{min(c.low, pos), max(c.high, pos), c.visits + 1}
	if c.visits == 1 || c.high-c.low > min(s.tolerance, len(s.files)/8) {
		*c = cluster{pos, pos, 1}
	}
	if c.visits < skipVisits {
		return false
	}
	s.at, s.front = float64(c.low+c.high)/2, float64(c.high)
	s.start, s.next = c.low, c.low
	*c = cluster{}
	return true
}

// ForgetMisses restores the trust in an order whose misses have been explained.
func (s *Schedule) ForgetMisses() { s.misses, s.dormant = 0, false }
