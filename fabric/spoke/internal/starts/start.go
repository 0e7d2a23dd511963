package starts

import (
	"math"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/prefetch"
)

const (
	// maxUnread is what all lists of a start may fetch in vain, beyond a quarter of the bytes that the job has needed.
	maxUnread = 32 << 20
	// frugalShare takes the place of both in frugal mode, as in the planner.
	frugalShare = 0.08
	// maxBatches bounds the batches in flight for one start.
	maxBatches = 64
	// maxFollowers is how many lists a start follows at once. A user may start several programs together.
	maxFollowers = 4
	// maxAskGap is after how many waits a start asks again at the latest.
	maxAskGap = 8

	// minReads is the shortest list that is worth its round trips.
	minReads = 8
	// A list is sent when it has had no new step for sendAfter, and the start is over after endAfter.
	sendAfter, endAfter = 2 * time.Second, 10 * time.Second
)

// account counts the bytes of one start.
type account struct {
	prefetch.ModelReport       // without Wasted
	unread               int64 // fetched or in flight, and not read
	needed               int64 // that would have crossed the link without lists
}

func (a *account) use(bytes int64, late bool) {
	if a.needed += bytes; late {
		a.Late += bytes
	} else {
		a.Used += bytes
	}
}

// start is one start of a job. It records what the job does, and follows the lists that the hub has for it. It is pure: the caller
// passes in touches, results and the time, and carries out the queries and batches.
type start struct {
	frugal    bool
	recording *recording
	lastStep  fabric.Instant
	sent      int // the steps that the recording had when it was last offered to the hub

	account   account
	followers []*follower // the newest first
	batches   int         // in flight

	known         []uint64 // the lists that it has been given
	asking        bool
	waits, askGap int // since the last query, and until the next
}

// take records a touch, and reports whether a list has foretold it.
func (s *start) take(now fabric.Instant, t touch) (foretold bool) {
	if s.recording.add(t) {
		s.lastStep = now
	}
	for _, f := range s.followers {
		foretold = f.take(t) || foretold
	}
	return foretold
}

// room returns how many more bytes may be fetched ahead. limit is the node's bound on the unread ones.
func (s *start) room(limit int64) int64 {
	allowed := maxUnread + s.account.needed/4
	if s.frugal {
		allowed = int64(frugalShare * float64(s.account.needed))
	}
	return min(allowed, limit) - s.account.unread
}

// waited takes a read that no list has foretold, and that has to fetch so many bytes. It returns a query if one is due.
func (s *start) waited(bytes, limit int64) (q startlist.Query, ok bool) {
	s.account.needed += bytes
	if s.waits++; s.asking || s.waits < s.askGap || len(s.known) == startlist.MaxKnown || s.room(limit) < batchBytes {
		return q, false
	}
	q = startlist.Query{Recent: s.recording.recent(), Known: slices.Clone(s.known), MaxBytes: min(s.room(limit), math.MaxInt32)}
	if s.asking = len(q.Recent.Steps) >= 2; s.asking {
		s.waits = 0
	}
	return q, s.asking
}

// answered takes the answer to a query, which is the zero value if there is none. The list itself counts as unread bytes.
func (s *start) answered(a startlist.Answer, bytes int64) {
	s.asking = false
	if a.ID == 0 {
		s.askGap = min(2*max(s.askGap, 1), maxAskGap)
		return
	}
	s.account.unread += bytes
	s.known, s.waits, s.askGap = append(s.known, a.ID), 0, 0
	s.followers = slices.Insert(s.followers[:min(len(s.followers), maxFollowers-1)], 0, newFollower(a, &s.account, s.frugal))
}

// following reports whether nextBatch could return anything.
func (s *start) following() bool {
	return s.batches < maxBatches && slices.ContainsFunc(s.followers, (*follower).hasLeadLeft)
}

// nextBatch returns what to fetch next, or nil. done must follow.
func (s *start) nextBatch(limit int64) *Batch {
	for _, f := range s.followers {
		if s.batches == maxBatches || s.room(limit) < batchBytes {
			break
		}
		if b := f.nextBatch(s.room(limit)); b != nil {
			s.batches++
			return b
		}
	}
	return nil
}

func (s *start) done(b *Batch, costs []int64, ok bool) {
	s.batches--
	b.follower.done(b, costs, ok)
}

// isOver reports whether the job has stopped taking new steps.
func (s *start) isOver(now fabric.Instant) bool {
	return now.Sub(s.lastStep) >= endAfter && s.batches == 0 && !s.asking
}

// toSend returns the list if it is due. final says that no further steps will come; until then, it must have grown by an eighth.
func (s *start) toSend(now fabric.Instant, final bool) (l startlist.List, ok bool) {
	steps := len(s.recording.list.Steps)
	if steps == s.sent || !final && (now.Sub(s.lastStep) < sendAfter || steps < s.sent+s.sent/8) {
		return l, false
	}
	s.sent = steps
	l, reads := s.recording.result()
	return l, reads >= minReads
}
