package planner

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
)

const (
	// MaxFiles is the most files of a plan, and of all data sets together unless SetFileLimit allows more.
	MaxFiles = 4 << 20
	// maxUnits bounds the units of one data set; a larger one gets larger blocks.
	maxUnits = 2 << 20
	// The table of files outside data sets starts again empty at these sizes.
	maxLooseFiles, maxLooseUnits = 1 << 18, 1 << 21
)

// dataSet is files that one job reads alike, and what the models have learned about that job. Its own methods only read it.
// Each field has one owner that assigns it, which TestEachFieldHasOneOwner checks.
type dataSet struct {
	// One part of the planner owns each of these groups. The others call that part, or a method of the group.
	members  // the catalog's
	holdings // the retainer's
	wants    // the dispatcher's
	activity // the observer's

	// These change only through their own methods, which any part may call.
	account    gate.Account
	orders     follow.Orders // takes plans, visits and the results of searches
	comparison comparison    // with a simple cache
	sweep      sweep
}

// sweep tells the models when to go through a data set's files again, and where to begin; see model.Set.
type sweep struct{ start int }

func (w *sweep) restartAt(start int) { w.start = start }
func (w *sweep) restart()            { w.start++ }
func (w *sweep) stop()               { w.start = -1 }

func (s *dataSet) isLoose() bool { return s.id == 0 }

// speculates reports whether the mode allows fetches that are less than certain.
func (s *dataSet) speculates() bool { return s.mode == prefetch.Balanced || s.mode == prefetch.Eager }

// idle returns for how long the data set has not been used. One visit to a large file may take hours.
func (s *dataSet) idle(now fabric.Instant) time.Duration {
	return max(0, now.Sub(max(s.last, s.lastRead)))
}

func (s *dataSet) learned() bool { return s.records != nil && s.records.learned }

func (s *dataSet) meanSize() int64 { return max(1, s.bytes/int64(max(1, len(s.files)))) }

// largeFiles reports whether the data set's files have several units each.
func (s *dataSet) largeFiles() bool { return len(s.units) > 2*len(s.files) }
