package spoke

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Status is how the spoke is at one moment.
type Status struct {
	State      string // live, jeopardy or lapsed
	Epoch      uint64
	Term       fabric.Term
	Rights     int
	Dirty      int           // files and directories not yet published
	Journal    int64         // bytes not yet published
	Parked     int           // files and changes of names set aside since the start (A27)
	Steps      int           // changes of names not yet published
	SingleCopy int           // inodes of which this journal alone may have what Sync has acknowledged (A26)
	Lapsed     time.Duration // since when, if State says so
}

// Status tells how the spoke is.
func (s *Spoke) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	live, _ := s.journal.Live()
	st := Status{State: "lapsed", Dirty: len(s.dirty), Journal: live, Parked: s.parked + s.deferred.conflicts, Steps: len(s.deferred.ops)}
	for ino := range s.deferred.lastOf {
		if s.dirty[ino] == nil {
			st.Dirty++
		}
	}
	for ino := range s.markers {
		if s.dirty[ino] != nil || s.deferred.lastOf[ino] != 0 {
			st.SingleCopy++
		}
	}
	if s.sess != nil {
		h := s.sess.rights
		st.State, st.Epoch, st.Term, st.Rights = h.State(s.deps.Boot()).String(), h.Epoch(), h.Term(), h.Len()
		st.Lapsed = max(0, s.deps.Boot().Sub(h.Until()))
	}
	return st
}
