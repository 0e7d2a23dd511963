package spokenode

import (
	"context"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// Measure adds the counts of each namespace to a status that Describe has filled.
func (s *Node) Measure(ctx context.Context, status *admin.Status) {
	status.JournalLimit = s.journalCapacity()
	spokes := s.Namespaces()
	for i := range status.Namespaces {
		n := &status.Namespaces[i]
		if sp := spokes[n.Name]; sp != nil {
			n.Spoke = countsOf(ctx, sp)
			for _, w := range sp.Waiting() {
				status.Waiting = append(status.Waiting,
					admin.Waiting{Namespace: n.Name, For: w.For, Count: w.Count, Longest: w.Longest, Stalled: w.Stalled})
			}
		}
	}
}

func countsOf(ctx context.Context, sp *spoke.Spoke) *admin.SpokeCounts {
	c, cached, prefetched := sp.Counts(), sp.Cache().Stats(), sp.PrefetchTotal(ctx)
	return &admin.SpokeCounts{
		Read: c.Read, Written: c.Written, Waits: c.Waits, Waited: c.Waited, WaitingJobs: sp.WaitingJobs(),
		Hits: cached.Hits, Misses: cached.Misses, Late: cached.Late,
		PrefetchUsed: prefetched.Used, PrefetchLate: prefetched.Late, PrefetchWasted: prefetched.Wasted,
		Rights: sp.Status().Rights, Recalls: c.Recalls, SessionsLost: c.SessionsLost,
		LeaseLeft: c.LeaseLeft, RoundTrip: c.RoundTrip, Lag: c.Lag, ClockOffset: c.ClockOffset,
	}
}

// Link describes the node's link to its hub.
func (r *Remote) Link() *admin.Link {
	limits := r.limiter.Status()
	l := &admin.Link{
		Error: r.Problem(), EgressToday: limits.Bytes, EgressLimit: limits.DailyEgress,
		PrefetchStopped: limits.Stage >= wanlimit.PrefetchStopped, ReadsStopped: limits.Stage == wanlimit.ReadsStopped,
	}
	l.Down, l.Up = r.traffic.flows(r.Spoke, r.client)
	l.Down.Rate, l.Down.Throttled = limits.Download, limits.DownloadWaited
	l.Up.Rate, l.Up.Throttled = limits.Upload, limits.UploadWaited
	r.direct.describe(l)
	l.ContentError = r.client.ContentProblem()
	return l
}

// journalCapacity returns the unpublished bytes at which writers would wait now.
func (s *Node) journalCapacity() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	bytes, room := s.journalConfig().Quota, int64(0)
	for _, a := range s.spokes {
		overflow, left := a.journal.Overflow()
		bytes, room = bytes+overflow, max(room, left)
	}
	return bytes + room
}
