package planner

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

// activity is the observer's state of one data set: what its job has done.
type activity struct {
	mode        prefetch.Mode  // of the latest visit
	clients     []netip.Addr   // the zero value stands for this node's mounts
	above       [3]fabric.Ino  // the directories above that of the latest file
	activeSince fabric.Instant // the job's first access; 0 again once the job is forgotten

	seq       uint32         // visits so far; the ages of files are measured in these
	last      fabric.Instant // of a visit or a plan
	lastRead  fabric.Instant // of any access to its files
	resumedAt uint32         // seq after the last pause
	restarted bool           // this epoch began after a pause
	openedBy  []uint32       // by file, the process of its last visit; only for the loose files

	pace       pace
	returns    returns        // how the job comes back to its files
	thinkTime  thinkTime      // the time between its reads of one large file
	stridedFor int            // further reads outside stripes for which it counts as strided
	scatter    *scatter       // nil until a read of a large file has missed
	index      map[int32]bool // the learned records that are not samples

	traffic
	byEpoch         epochLog
	opensBeforePlan int64 // of its files, before the first plan of ranges
}

// traffic counts what a job has read.
type traffic struct {
	opens, hits int64         // its visits and jumps, and those in which no read waited
	read        int64         // bytes
	waitedBytes int64         // of reads that waited
	waited      time.Duration // by all its reads, added up
	waiting     recentWaits
}

// carriedOver returns what outlasts the table of the loose files.
func (ac *activity) carriedOver() activity {
	return activity{mode: ac.mode, pace: ac.pace, last: ac.last, traffic: ac.traffic}
}

func (ac *activity) addLooseFile() { ac.openedBy = append(ac.openedBy, 0) }

// takeTraffic moves here what another data set has counted of the same job.
func (ac *activity) takeTraffic(other *activity) {
	ac.opens += other.opens
	ac.hits += other.hits
	ac.read += other.read
	ac.waited += other.waited
	ac.waitedBytes += other.waitedBytes
	ac.waiting.merge(other.waiting)
	other.traffic, other.byEpoch = traffic{}, epochLog{}
}

// addWeight gives the data set a share of the cache as if it had had so many more visits.
func (ac *activity) addWeight(visits float64) { ac.pace.weight += visits }

// takeCounters moves to a data set what another has counted of the same job.
func (ct *catalog) takeCounters(s, other *dataSet) {
	s.account.TakeBrought(&other.account)
	s.takeTraffic(&other.activity)
}

// touch records the time of an access, and that the visit has waited.
func (ob *observer) touch(s *dataSet, f *file, a *prefetch.Access) {
	ob.retainer.noteUse(s)
	s.lastRead, s.above = ob.now, a.Above
	s.activeSince = cmp.Or(s.activeSince, ob.now)
	identified := a.Client.IsValid() || a.Process != 0
	if identified && len(s.clients) < maxClients && !slices.Contains(s.clients, a.Client) {
		s.clients = append(s.clients, a.Client)
	}
	f.lastAt, f.lastSeq = toMillis(ob.now), s.seq
	if a.Hit != prefetch.Resident && f.shift&waitedBit == 0 {
		f.shift |= waitedBit
		s.hits--
	}
}

// count adds a client's read to the counters.
func (ob *observer) count(s *dataSet, a *prefetch.Access) {
	s.read += a.Len
	if a.Hit == prefetch.Miss {
		s.account.Uncharged(cmp.Or(a.Missing, a.Len))
	}
	s.pace.bytes += a.Len
	if a.Hit != prefetch.Resident {
		s.waitedBytes += a.Len
	}
}

func (ac *activity) countJump(begun, missed bool, now fabric.Instant) {
	if begun {
		ac.opens++
		ac.hits++
		ac.pace.visit(now.Sub(ac.last))
		ac.last = now
	}
	if missed {
		ac.hits--
	}
}

// notePlan takes a plan, which replaces what the job's jumps have shown.
func (ac *activity) notePlan(now fabric.Instant) {
	ac.last, ac.scatter = now, nil
	ac.addWeight(64) // a share of the cache before the first read
}

func (ac *activity) noteFirstPlanOfRanges() { ac.opensBeforePlan = ac.opens }

// forgetJob follows a long time without reads.
func (ac *activity) forgetJob() { ac.scatter, ac.clients, ac.activeSince = nil, nil, 0 }

// pace measures how fast a job reads.
type pace struct {
	interval time.Duration // moving average of the time between visits
	weight   float64       // recent visits, with a half-life of 10 s
	peak     float64       // the highest bytes per second over a period
	bytes    int64         // read in this period
	period   time.Duration // how long this period has lasted
}

func (p *pace) visit(gap time.Duration) {
	p.interval += (min(gap, time.Second) - p.interval) / 32
	p.weight++
}

const (
	// weightHalfLife is after how many seconds a visit has half of its weight.
	weightHalfLife = 10
	// peakPeriod is the least time over which a peak rate is measured.
	peakPeriod = 2 * time.Second
)

// faded returns what is left of a visit's weight after some time.
func faded(elapsed time.Duration) float64 { return math.Exp2(-elapsed.Seconds() / weightHalfLife) }

func (p *pace) tick(elapsed time.Duration) {
	p.weight *= faded(elapsed)
	p.period += elapsed
	if p.period >= peakPeriod {
		p.peak = max(p.peak, float64(p.bytes)/p.period.Seconds())
		p.bytes, p.period = 0, 0
	}
}
