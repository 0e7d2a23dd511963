package follow

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// A job that is killed, or leaves its epoch early, does not withdraw its plans. They would keep their part of the cache,
// and match many of the next job's visits by chance. A pause alone proves nothing, since jobs validate and save
// checkpoints. So a job counts as gone only while another reads the same files.

const (
	// minBypassed is how many of a job's files others must have read since it was last seen.
	minBypassed = 16
	// A job may pause for twice as long as it has before, within these bounds.
	minPatience, maxPatience = 2 * time.Second, time.Minute
)

// presence tells whether a job still follows its plans, which all share it.
type presence struct {
	seen     fabric.Instant // the time of its last sign
	patience time.Duration  // for how long after that it cannot count as gone
	bypassed int            // other jobs' visits to its files since then
	gone     bool
}

// see takes a sign of the job: a new plan, or a visit that nobody else expected.
func (pr *presence) see(now fabric.Instant) {
	*pr = presence{seen: now, patience: min(max(pr.patience, 2*now.Sub(pr.seen), minPatience), maxPatience)}
}

// bypass takes another job's visit to one of this job's files.
func (pr *presence) bypass(now fabric.Instant) {
	pr.bypassed++
	pr.gone = pr.bypassed >= minBypassed && now.Sub(pr.seen) > pr.patience
}

func (o *schedule) abandoned() bool { return o.presence != nil && o.presence.gone }

// Dormant reports whether the job has stopped following the order, or is gone.
func (o *schedule) Dormant() bool { return o.Schedule.Dormant() || o.abandoned() }

// notePresence takes a visit that a schedule has matched.
func (o *Orders) notePresence(matched *schedule, file int32, now fabric.Instant) {
	contested := false
	for _, other := range o.list {
		if other.presence == matched.presence {
			continue
		}
		if other.Dormant() || other.offset() > 0 || !other.Has(file) {
			continue
		}
		if _, expects := other.Expects(file, -1); expects {
			contested = true
		}
		// The files of a rank's finished epoch go to other ranks in the next, which may begin sooner.
		_, unread := other.Distance(file)
		unfinished := other.Remaining() > 0 && (unread || other.Remaining() > other.Len()/8)
		if other.presence != nil && unfinished {
			other.presence.bypass(now)
		}
	}
	if matched.presence != nil && !contested {
		matched.presence.see(now)
	}
}
