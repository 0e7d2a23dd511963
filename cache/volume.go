package cache

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"

	"github.com/spokefs/spokefs/storage/disk"
)

// volume is one disk of a pool. Pool.mu guards it.
type volume struct {
	Disk
	bytes   int64
	budget  int64  // the most that the cache may take, given the disk's free space
	copies  int64  // the sizes of its open copies
	faults  [2]int // consecutive failures, by direction
	noPunch bool   // the file system cannot punch holes, or Config.Splice forbids it
	err     error  // why it was taken out of use

	// These need no lock. A frozen file system can still be read, so reads have their own guard.
	writes, reads stallGuard
}

type direction int

const (
	reading direction = iota
	storing
)

const (
	// unlimited is the budget of a disk whose free space is unknown.
	unlimited = 1 << 55
	// maxFaults is after how many consecutive failed reads, or writes, a disk is taken out of use.
	maxFaults = 8
	// stripe is how many bytes go to one disk before the next is chosen.
	stripe = 4 << 20
)

func (v *volume) writable() bool { return v.err == nil && !v.Retired }

// stalled reports whether a call is overdue. The volume then gets no new records, but keeps its blobs and its budget.
func (v *volume) stalled() bool { return v.writes.stalled() || v.reads.stalled() }

func (v *volume) takesRecords() bool { return v.writable() && !v.stalled() }

// problem returns why the volume is out of use, or nil.
func (v *volume) problem() error {
	if v.err == nil && v.stalled() {
		return errStalled
	}
	return v.err
}

// minFreeOf returns the bytes that stay free on a disk of a size.
func (c Config) minFreeOf(total int64) int64 {
	return max(cmp.Or(c.MinFree, min(total/20, 1<<30)), total*int64(c.MinFreePercent)/100)
}

// budgetOf returns how much a cache may take of a disk on which it already takes own bytes. minFree
// bytes stay free, and on a shared disk a quarter of the room, for data that cannot be fetched again.
func budgetOf(own, free, minFree int64, dedicated bool) int64 {
	room := own + free
	if !dedicated {
		minFree = max(minFree, room/4)
	}
	return max(room-minFree, 0)
}

// measure updates the budgets from the disks' free space.
func (p *Pool) measure() {
	for _, v := range p.listVolumes() {
		p.mu.Lock()
		p.measuredAt = p.index.clock
		own, writable := v.bytes, v.writable()
		p.mu.Unlock()
		if !writable {
			continue
		}
		var total, free int64
		err := v.writes.run(func() (err error) {
			total, free, err = v.Dir.Usage()
			return err
		})
		if err == nil {
			p.mu.Lock()
			v.budget = budgetOf(own, free, p.cfg.minFreeOf(total), v.Dedicated)
			p.mu.Unlock()
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setLimitLocked()
}

func (p *Pool) setLimitLocked() {
	var room int64
	for _, v := range p.volumes {
		if v.writable() {
			room = min(room+v.budget, unlimited)
		}
	}
	p.limit = min(p.cfg.WithDefaults().Capacity, room)
	p.segmentSize = min(Config{Capacity: max(p.limit, 1), Segment: p.cfg.Segment}.WithDefaults().Segment, maxSegment)
}

func (v *volume) hasRoomFor(n int64) bool { return v.takesRecords() && v.bytes+n <= v.budget }

// shelfLocked returns the shelf for a space's next n bytes, or nil. It fills the disks in proportion
// to their budgets.
func (p *Pool) shelfLocked(sp *space, n int64) *shelf {
	if sh := sp.current; sh != nil && sp.run < stripe && sh.volume.hasRoomFor(n) {
		sp.run += n
		return sh
	}
	fill := func(sh *shelf) float64 { return float64(sh.volume.bytes+n) / float64(sh.volume.budget+1) }
	sp.current, sp.run = nil, n
	for _, sh := range sp.shelves {
		if sh.volume.takesRecords() && (sp.current == nil || fill(sh) < fill(sp.current)) {
			sp.current = sh
		}
	}
	if sp.current != nil && fill(sp.current) > 1 && slices.ContainsFunc(p.volumes, (*volume).stalled) {
		sp.current = nil // the room that the limit promises is on the stalled disk
	}
	return sp.current
}

// isTransient reports whether the same call may well work later.
func isTransient(err error) bool { return outOfResources(err) || errors.Is(err, errStalled) }

// isDiskFault reports whether err suggests that the disk is failing.
func isDiskFault(err error) bool {
	if err == nil || isTransient(err) {
		return false
	}
	for _, harmless := range []error{disk.ErrNoSpace, fs.ErrClosed, errAbsent} {
		if errors.Is(err, harmless) {
			return false
		}
	}
	return true
}

// isDamage reports whether err is about the content of a file, which a power loss can explain.
func isDamage(err error) bool {
	return errors.Is(err, errChecksum) || errors.Is(err, errZeros) || errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist)
}

// noteLocked records the outcome of I/O on a volume and takes the volume out of use if it keeps failing.
func (p *Pool) noteLocked(v *volume, d direction, err error, c *cleanup) {
	if err == nil {
		v.faults[d] = 0
	} else if isDiskFault(err) {
		v.faults[d]++
		if v.faults[d] >= maxFaults {
			p.takeOutLocked(v, err, c)
		}
	}
}

func (p *Pool) takeOut(v *volume, err error) {
	var c cleanup
	p.mu.Lock()
	p.takeOutLocked(v, err, &c)
	p.mu.Unlock()
	p.clean(&c)
}

// takeOutLocked stops using a volume for good. Its files stay as they are, for the next start or ReplaceDisk.
func (p *Pool) takeOutLocked(v *volume, err error, c *cleanup) {
	if v.err != nil {
		return
	}
	v.err = err
	c.failed = append(c.failed, v)
	for _, seg := range slices.Clone(p.index.segments) {
		if seg.shelf.volume == v {
			p.forgetSegmentLocked(seg)
			c.abandoned = append(c.abandoned, seg)
		}
	}
	p.setLimitLocked()
}
