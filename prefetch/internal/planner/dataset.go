package planner

import (
	"math"
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/epoch"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

const (
	// MaxFiles is the most files of a plan, and of all data sets together unless SetFileLimit allows more.
	MaxFiles = 4 << 20
	// maxUnits bounds the units of one data set; a larger one gets larger blocks.
	maxUnits = 2 << 20
	// The table of files outside data sets starts again empty at these sizes.
	maxLooseFiles, maxLooseUnits = 1 << 18, 1 << 21
)

// dataSet is files that one job reads alike, and what the models have learned about that job.
type dataSet struct {
	id     int // 0 for the loose files
	env    *env
	view   model.View // how its models see it
	models []instance
	orders follow.Orders // takes plans, visits and the results of searches
	parts  model.Parts
	detect.Candidate
	fileTable
	records     *records // nil unless its entries are ranges of files
	stridedFor  int      // further reads outside stripes for which it counts as strided
	scatter     *scatter // nil until a read of a large file has missed
	coarser     uint8    // how often its smallest unit has been doubled, to keep within maxUnits
	dropped     bool
	evicted     bool          // files were removed from the cache, and nobody has read or planned since
	clients     []netip.Addr  // the zero value stands for this node's mounts
	above       [3]fabric.Ino // the directories above that of the latest file
	activeSince fabric.Instant
	planDirs    map[fabric.Ino]bool // directories of the files in its plans

	opensBeforePlan int64 // of its files, before the first plan of ranges

	mode      prefetch.Mode
	account   gate.Account
	pace      pace
	seq       uint32         // visits so far
	last      fabric.Instant // of a visit or a plan
	lastRead  fabric.Instant
	resumedAt uint32 // seq after the last pause
	restarted bool   // this epoch began after a pause
	traffic
	byEpoch epochLog

	openedBy []uint32       // by file, the process of its last visit; only for the loose files
	epochs   *epoch.Tracker // nil for the loose files
	returns  returns
	score    score
	sweep    int // see model.Set
	thinking thinking

	holdings
	wants
}

// traffic counts what a job has read.
type traffic struct {
	opens, hits int64
	read        int64
	waitedBytes int64 // of reads that waited
	uncharged   int64 // bytes fetched that no model is charged with
	waited      time.Duration
	waiting     recentWaits
}

func (s *dataSet) isLoose() bool { return s.id == 0 }

// speculates reports whether the mode allows fetches that are less than certain.
func (s *dataSet) speculates() bool { return s.mode == prefetch.Balanced || s.mode == prefetch.Eager }

// idle returns for how long the data set has not been used. One visit to a large file may take hours.
func (s *dataSet) idle(now fabric.Instant) time.Duration {
	return max(0, now.Sub(max(s.last, s.lastRead)))
}

func (s *dataSet) learned() bool { return s.records != nil && s.records.learned }

// takeCounters moves here what another data set has counted of the same job.
func (s *dataSet) takeCounters(other *dataSet) {
	s.opens += other.opens
	s.hits += other.hits
	s.read += other.read
	s.uncharged += other.fetched()
	s.waited += other.waited
	s.waitedBytes += other.waitedBytes
	other.traffic = traffic{uncharged: other.uncharged - other.fetched()}
	other.byEpoch = epochLog{}
}

func (s *dataSet) meanSize() int64 { return max(1, s.bytes/int64(max(1, len(s.files)))) }

// largeFiles reports whether the data set's files have several units each.
func (s *dataSet) largeFiles() bool { return len(s.units) > 2*len(s.files) }

func (s *dataSet) addFile(ino fabric.Ino, size int64, kind prefetch.Kind) int32 {
	if s.epochs != nil {
		s.epochs.AddFile()
		s.densities.heat = append(s.densities.heat, 0)
	} else {
		s.openedBy = append(s.openedBy, 0)
	}
	return s.add(ino, size, kind, minShift+s.coarser)
}

// pace measures how fast a job reads.
type pace struct {
	interval time.Duration // moving average of the time between visits
	weight   float64       // recent visits, with a half-life of 10 s
	peak     float64       // the highest bytes per second over a period
	bytes    int64         // read in this period
	period   time.Duration
}

func (p *pace) visit(gap time.Duration) {
	p.interval += (min(gap, time.Second) - p.interval) / 32
	p.weight++
}

// faded returns what is left of a visit's weight after some time.
func faded(elapsed time.Duration) float64 { return math.Exp2(-elapsed.Seconds() / 10) }

func (p *pace) tick(elapsed time.Duration) {
	p.weight *= faded(elapsed)
	if p.period += elapsed; p.period >= 2*time.Second {
		p.peak = max(p.peak, float64(p.bytes)/p.period.Seconds())
		p.bytes, p.period = 0, 0
	}
}
