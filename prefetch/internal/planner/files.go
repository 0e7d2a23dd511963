package planner

import (
	"math/bits"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
)

// A file is fetched and held in units: a small file is one unit, and a larger one has blocks of equal size.
const (
	wholeShift = 20 // files up to 1 MiB are one unit
	minShift   = 18
	maxShift   = 22 // unless the file would have more than a million units
)

// file is what the models know of one file. It takes 32 bytes.
type file struct {
	ino     fabric.Ino
	size    int64
	first   int32  // its first unit
	lastSeq uint32 // the data set's count of visits at its last access
	lastAt  millis // the time of that access
	kind    prefetch.Kind
	visits  uint8 // 0 before its first visit; wraps around, skipping 0
	shift   uint8 // log2 of its units' size; the top bit is set once a read of this visit has waited
}

const waitedBit = 0x80

// millis is an instant in milliseconds, modulo 49 days.
type millis uint32

func toMillis(t fabric.Instant) millis { return millis(t.Sub(0).Milliseconds()) }

func (f *file) idle(now fabric.Instant) time.Duration {
	return time.Duration(toMillis(now)-f.lastAt) * time.Millisecond
}

func (f *file) unitShift() uint8 { return f.shift &^ waitedBit }

func (f *file) units() int32 { return int32((max(f.size, 1)-1)>>f.unitShift()) + 1 }

// unitAt returns the unit that holds an offset; offsets beyond the end belong to the last.
func (f *file) unitAt(off int64) int32 {
	return f.first + int32(min(off>>f.unitShift(), int64(f.units()-1)))
}

// unitsOf returns the first and the last unit that an access touches. If only is not empty, it leaves out those that do not
// lie wholly within it.
func (f *file) unitsOf(a *prefetch.Access, only record) (first, last int32) {
	first, last = f.unitAt(a.Off), f.unitAt(a.Off+a.Len-1)
	if only.Len == 0 {
		return first, last
	}
	if int64(first-f.first)<<f.unitShift() < only.Off {
		first++
	}
	if min(int64(last-f.first+1)<<f.unitShift(), f.size) > only.End() {
		last--
	}
	return first, last
}

// shiftFor returns the unit size of a file: about 512 units, but none smaller than 1 << least.
func shiftFor(size int64, least uint8) uint8 {
	log := bits.Len64(uint64(max(size, 1) - 1))
	if log <= wholeShift {
		return wholeShift
	}
	return uint8(max(int(least), min(log-9, maxShift), log-20))
}

// unit is the state of one block or small file. It takes 16 bytes.
type unit struct {
	file int32  // its number in the table
	slot int32  // 1 + its index in dataSet.held; 0 if it is not held
	cost uint32 // bytes fetched for it that have not been read
	// visit is the file's count of visits when the unit was last read.
	visit   uint8
	model   gate.Model // that fetched it
	context uint8      // of that model's want
	flags   uint8
}

// Flags of a unit.
const (
	inFlight    = 1 << iota
	spare       // read to its end, and queued in dataSet.spares
	late        // a read waited for its fetch
	unaccounted // its fetch is not counted for any model
	finished    // read to its end while in flight
	consumed    // read to its end in its last visit
	bulk        // it was fetched for a model.Want with Bulk
	inMemory    // it is a slice or is read once, and so takes no room in the cache
)

// fileTable holds files and their units, and finds a file by its inode number. It uses open addressing because
// a map would double the memory that a file costs. Files and units are only ever appended, so their numbers stay valid. The units
// of a file are consecutive.
type fileTable struct {
	files []file
	units []unit
	bytes int64   // the sum of the files' sizes
	slots []int32 // 1 + a file's number; 0 is empty
}

func (t *fileTable) slot(ino fabric.Ino) *int32 {
	mask := uint64(len(t.slots) - 1)
	for i := uint64(ino) * 0x9e3779b97f4a7c15 >> 32; ; i++ {
		if s := &t.slots[i&mask]; *s == 0 || t.files[*s-1].ino == ino {
			return s
		}
	}
}

// find returns the number of a file, or -1.
func (t *fileTable) find(ino fabric.Ino) int32 {
	if len(t.slots) == 0 {
		return -1
	}
	return *t.slot(ino) - 1
}

// add appends a file that is not in the table.
func (t *fileTable) add(ino fabric.Ino, size int64, kind prefetch.Kind, leastShift uint8) int32 {
	overThreeQuartersFull := (len(t.files)+1)*4 > len(t.slots)*3
	if overThreeQuartersFull {
		t.slots = make([]int32, max(64, 2*len(t.slots)))
		for i := range t.files {
			if t.files[i].ino != 0 {
				*t.slot(t.files[i].ino) = int32(i) + 1
			}
		}
	}
	n := int32(len(t.files))
	t.files = append(t.files, file{ino: ino, kind: kind})
	*t.slot(ino) = n + 1
	t.resize(n, size, leastShift)
	return n
}

// resize gives a file new units for a new size. The old ones must be neither held nor in flight.
func (t *fileTable) resize(n int32, size int64, leastShift uint8) {
	f := &t.files[n]
	had, shift := f.units(), f.unitShift()
	t.bytes += size - f.size
	f.size, f.shift = size, shiftFor(size, leastShift)
	if f.units() <= had && f.shift == shift {
		return
	}
	f.first = int32(len(t.units))
	for range f.units() {
		t.units = append(t.units, unit{file: n})
	}
}

// current reports whether a unit still belongs to its file; see resize.
func (t *fileTable) current(u int32) bool {
	f := &t.files[t.units[u].file]
	return u >= f.first && u < f.first+f.units()
}

func (t *fileTable) rangeOf(u int32) Range {
	f := &t.files[t.units[u].file]
	off := int64(u-f.first) << f.unitShift()
	return Range{Ino: f.ino, Off: off, Len: min(f.size-off, 1<<f.unitShift())}
}
