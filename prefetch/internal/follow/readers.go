package follow

import (
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// The visits of several jobs to one data set look like no order at all. Each thread belongs to one job, though. So where
// the front end names threads, they are followed one by one, and an order counts only the visits of those that keep to it.

const (
	maxReaders = 1024 // of one data set
	// WholeClient marks a process number that stands for all threads of an NFS client.
	WholeClient = 1 << 31
	// A visit that no order expects adds missDoubt to a reader's doubt, and any other takes one off. From strangerDoubt on,
	// the reader's matches are put down to chance.
	missDoubt, strangerDoubt, maxDoubt = 2, 3, 6
)

// reader is one thread that opens files of a data set. Process 0 stands for all whose threads are not known.
type reader struct {
	process uint32
	latest  [maxSearchSize]int32 // its last files, the newest last

	order    *schedule // that it followed last
	position int       // of its last visit in that order
	doubt    int       // that it keeps to any order; see missDoubt
	strayed  int       // visits in a row that no order explained
}

// readerOf returns the reader that makes a visit, with that visit as its latest.
func (o *Orders) readerOf(s *Set, v order.Visit) *reader {
	if s.Records { // forked workers share the open of their parent
		v.Process = 0
	}
	r := o.readers[v.Process]
	if r == nil {
		if o.readers == nil || len(o.readers) >= maxReaders {
			o.readers = map[uint32]*reader{}
		}
		r = &reader{process: v.Process}
		o.readers[v.Process] = r
	}
	copy(r.latest[:], r.latest[1:])
	r.latest[len(r.latest)-1] = v.File
	return r
}

// oneWorker reports whether the reader goes through an order without ever going back.
func (r *reader) oneWorker() bool { return r.process != 0 && r.process&WholeClient == 0 }

func (r *reader) stranger() bool { return r.process != 0 && r.doubt >= strangerDoubt }

// judge takes whether an order expected the reader's visit.
func (r *reader) judge(expected bool) {
	if expected {
		r.doubt = max(r.doubt-1, 0)
	} else {
		r.doubt = min(r.doubt+missDoubt, maxDoubt)
	}
}

// expectedBy returns the position at which an order expects the reader to visit a file.
func (r *reader) expectedBy(sched *schedule, file int32) (position int, ok bool) {
	after := -1
	if r.order == sched && r.process != 0 && r.doubt == 0 {
		after = r.position
	}
	return sched.Expects(file, after)
}
