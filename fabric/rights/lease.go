package rights

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// This file has all durations of leases and recalls. See "Leases" in docs/internals/coherence.md.
const (
	// DefaultLease is short enough that a silent holder delays others by only about 16 s, and long enough for three
	// renewals on a bad WAN.
	DefaultLease = 15 * time.Second
	MinLease     = 5 * time.Second
	MaxLease     = 60 * time.Second

	// rhoInverse is 1/ρ. We assume that clocks run within one part in a thousand of real time.
	rhoInverse = 1000
	// Margin is the spare time that the hub waits beyond the lease and clock drift.
	Margin = time.Second
	// Guard is the spare time that a spoke gives up beyond clock drift.
	Guard = 250 * time.Millisecond

	// FlushDeadline is how long a W holder may take to answer a recall in full.
	FlushDeadline = 10 * time.Minute
	// PublishWithin is how long a writer may leave a request for a file's attributes unanswered before it is asked again.
	PublishWithin = 5 * time.Second
	// InvalidateWithin is how long an Invalidation may be unanswered before D is recalled instead.
	InvalidateWithin = time.Second
	// Courtesy is how long a silent session that nobody waits for is kept.
	Courtesy = 24 * time.Hour
	// Advice is how long a front end tells clients to wait before they retry (JUKEBOX, Retry-After).
	Advice = 5 * time.Second
)

// Usable returns how long rights are valid, counted from just before the renewal was sent.
func Usable(l time.Duration) time.Duration { return l - ceilRho(l) - Guard }

// ExpireAfter returns the earliest time at which a leader may expire a session, counted from the receipt of its last
// renewal or the start of the term, whichever is later.
func ExpireAfter(l time.Duration) time.Duration { return l + ceilRho(l) + Margin }

// RenewEvery returns the time between renewals.
func RenewEvery(l time.Duration) time.Duration { return l / 3 }

// JeopardyAfter returns when to start invalidating kernel caches, counted like Usable. By then a renewal has been
// unanswered for a third of the lease.
func JeopardyAfter(l time.Duration) time.Duration { return 2 * l / 3 }

// AckWithin returns how long a holder may leave a recall unanswered before its renewals are refused. A progress report
// counts as an answer.
func AckWithin(l time.Duration) time.Duration { return l }

// ProgressWithin returns how long progress reports may show no progress. By default an 8 MiB batch of uploads passes in
// this time at 280 KB/s.
func ProgressWithin(l time.Duration) time.Duration { return 2 * l }

// PushWithin returns how long a node waits for a Push before it gives up D. The change may have to wait out a third
// node's lease.
func PushWithin(l time.Duration) time.Duration { return 2 * l }

// ReportEvery returns the time between progress reports.
func ReportEvery(l time.Duration) time.Duration { return l / 15 }

// MinHold returns how long a node that has waited for W may keep it against a recall, and how long a pause in its
// writes ends that early. With half of the wait, two competing sites write for two thirds of the time, whatever a
// handover costs. Without competition the hold is half a round trip.
func MinHold(waited, most time.Duration) (length, idle time.Duration) {
	length = min(waited/2, most)
	return length, length / 8
}

// HubTime estimates the hub's wall clock at now, from a lease that was requested at sent and received at answered. The
// error is at most half the round trip.
func HubTime(l Lease, sent, answered, now fabric.Instant) fabric.Time {
	middle := sent + (answered-sent)/2
	return l.Wall + fabric.Time(now-middle)
}

func ceilRho(l time.Duration) time.Duration { return (l + rhoInverse - 1) / rhoInverse }
