package rights

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// All time rules of leases and recalls are in this file (A9); the proof is in coherence.md 1.2.
const (
	// DefaultLease is L: short enough that a silent holder delays others by about 16 s, long
	// enough that three renewals fit a WAN with trouble.
	DefaultLease = 15 * time.Second
	MinLease     = 5 * time.Second
	MaxLease     = 60 * time.Second

	// rhoInverse is 1/ρ: clocks are taken to run within one part in a thousand of true time.
	rhoInverse = 1000
	// Margin is M, spare time of the hub.
	Margin = time.Second
	// Guard is what a spoke gives up of its lease beside drift.
	Guard = 250 * time.Millisecond

	// FlushDeadline is how long a W holder may take to answer a recall in full (A13).
	FlushDeadline = 10 * time.Minute
	// PublishWithin bounds how long a stat waits for another node to publish the file. After that it returns the
	// last published attributes.
	PublishWithin = 5 * time.Second
	// publishWait is the hub's share of PublishWithin. The rest is for the round trip, so that the answer arrives
	// before a front end tells its client to retry.
	publishWait = PublishWithin - time.Second
	// InvalidateWithin is how long an Invalidation may be unanswered before D is recalled instead.
	InvalidateWithin = time.Second
	// Courtesy is how long a silent session that nobody waits for is kept (A8).
	Courtesy = 24 * time.Hour
	// Advice is how long a front end tells clients to stay away (JUKEBOX, Retry-After).
	Advice = 5 * time.Second
)

// Usable is how long rights are good after b0, read before the renewal was sent (A2).
func Usable(l time.Duration) time.Duration { return l - ceilRho(l) - Guard }

// ExpireAfter is how long after the receipt of a session's last renewal, or the start of its own
// leadership, a leader may expire it at the earliest (A4).
func ExpireAfter(l time.Duration) time.Duration { return l + ceilRho(l) + Margin }

// RenewEvery is the time between the sendings of renewals.
func RenewEvery(l time.Duration) time.Duration { return l / 3 }

// JeopardyAfter is the time after b0 at which kernels' caches begin to be dropped (A6): one
// renewal went unanswered for a third of the lease.
func JeopardyAfter(l time.Duration) time.Duration { return 2 * l / 3 }

// AckWithin is how long a holder may be silent on a recall before its renewals are refused (A13). One
// of W is answered in time by a report that it is being flushed.
func AckWithin(l time.Duration) time.Duration { return l }

// ProgressWithin is how long such reports may tell of no progress: a batch of uploads of 8 MiB passes
// at 280 KB/s.
func ProgressWithin(l time.Duration) time.Duration { return 2 * l }

// PushWithin is how long a node waits for a Push before it gives D up: the change may have to wait for the
// lease of a third node.
func PushWithin(l time.Duration) time.Duration { return 2 * l }

// ReportEvery is the time between reports.
func ReportEvery(l time.Duration) time.Duration { return l / 15 }

// Quantum is how long a node that has waited for W may keep it against a recall, and after how long a pause of
// its writers it gives way before. With half of the wait, two sites come to write for two thirds of the time,
// whatever a handover costs on their links; and where nobody competes it is half a round trip.
func Quantum(waited, most time.Duration) (length, idle time.Duration) {
	length = min(waited/2, most)
	return length, length / 8
}

// CallTimeout is when a call that waits for nobody is given up and made again.
func CallTimeout(rtt time.Duration) time.Duration { return 3*rtt + 500*time.Millisecond }

// FirstAnswer is when the first answer to a recall is due.
func FirstAnswer(rtt time.Duration) time.Duration { return max(4*rtt, time.Second) }

// HubTime is the hub's wall clock as a node estimates it at now from a lease asked for at sent
// and answered at answered; it errs by at most half the round trip.
func HubTime(l Lease, sent, answered, now fabric.Instant) fabric.Time {
	middle := sent + (answered-sent)/2
	return l.Wall + fabric.Time(now-middle)
}

func ceilRho(l time.Duration) time.Duration { return (l + rhoInverse - 1) / rhoInverse }
