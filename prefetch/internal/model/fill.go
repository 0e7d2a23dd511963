package model

import (
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/jumps"
)

// fillAfter is how many jumps must have missed.
const fillAfter = 128

// fill fetches the files that a job reads at random, if they fit into the cache. Package jumps tells such a job.
type fill struct {
	silent
	sweep int   // the Set.Sweep for which it is going through the files
	file  int   // the next to offer, among those of Set.Jumps
	unit  int32 // the next in that file
}

// Fills reports whether the files that a job jumps about in are fetched whole, given the job's share of the cache.
func Fills(j *jumps.Tracker, share int64, mode prefetch.Mode) bool {
	missesAtRandom := j.Random() && j.Misses() >= fillAfter
	return missesAtRandom && j.Bytes() <= share && mode != prefetch.Frugal
}

func (m *fill) Propose(v View, urgent bool) Verdict {
	if urgent {
		return Refused
	}
	s := v.Set()
	if s.Sweep != m.sweep {
		*m = fill{sweep: s.Sweep}
	}
	if s.Jumps == nil || !Fills(s.Jumps, s.Share, s.Mode) {
		return Refused
	}
	for files := s.Jumps.Files(); m.file < len(files); m.file++ {
		owner, f := v.Locate(files[m.file], 0, prefetch.NoSuffix)
		if verdict := offerFile(owner, Want{Model: Fill, Distance: Never}, f, &m.unit, nil); verdict != Refused {
			return verdict
		}
	}
	return Refused
}
