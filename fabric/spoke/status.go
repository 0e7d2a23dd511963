package spoke

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/internal/waits"
)

// Status is a snapshot of the spoke's state.
type Status struct {
	State      string // live, jeopardy or lapsed
	Epoch      uint64
	Term       fabric.Term
	Rights     int
	Dirty      int           // files and directories not yet published
	Journal    int64         // bytes not yet published
	Parked     int           // files and deferred ops parked since the start
	Steps      int           // deferred ops that the hub does not have yet
	SingleCopy int           // inodes with synced data that only this journal may have
	Lapsed     time.Duration // how long ago the lease ended, or 0

	StoppedJobs  []jobs.Stopped
	JournalError string // why the journal's disk has refused the last record, or ""
}

// Status returns the spoke's current state.
func (s *Spoke) Status() Status {
	st := s.parts.Meta.Status()
	live, _ := s.deps.Journal.Live()
	return Status{
		State: st.Lease.String(), Epoch: st.Epoch, Term: st.Term, Rights: st.Rights, Lapsed: max(0, -st.LeaseLeft),
		Dirty: st.Dirty, Parked: st.Parked, Steps: st.Ops, SingleCopy: st.SingleCopy,
		Journal: live, JournalError: s.parts.Files.JournalError(), StoppedJobs: s.parts.Jobs.Stopped(),
	}
}

// Counts is what a spoke has done since it started, and how far it is behind the hub.
type Counts struct {
	Read, Written int64         // bytes, by clients
	Waits         int64         // opens and reads that waited for the hub
	Waited        time.Duration // by all of them together
	Recalls       int64
	SessionsLost  int64
	RoundTrip     time.Duration // of the last lease renewal
	LeaseLeft     time.Duration
	Lag           time.Duration // the age of the oldest change that the hub does not have
	ClockOffset   time.Duration // this node's clock minus the hub's
	// UploadsFailing is for how long uploads have been repeated in vain, as with a full bucket.
	UploadsFailing time.Duration
}

// Counts returns the current counts.
func (s *Spoke) Counts() Counts {
	st := s.parts.Meta.Status()
	c := Counts{
		Read: s.bytesRead.Load(), Written: s.parts.Files.Written(), Waits: s.waits.Load(), Waited: time.Duration(s.waited.Load()),
		RoundTrip: st.RoundTrip, LeaseLeft: max(0, st.LeaseLeft), Lag: st.Lag, ClockOffset: st.ClockOffset,
	}
	c.UploadsFailing = s.parts.Uploads.Failing()
	c.Recalls, c.SessionsLost = s.parts.Sessions.Counts()
	return c
}

// Waiting returns what the spoke's requests are waiting for now.
func (s *Spoke) Waiting() []waits.Summary {
	return append(s.env.Waits.List(), s.parts.Observers.Stuck()...)
}
