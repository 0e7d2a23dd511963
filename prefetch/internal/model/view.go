package model

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/epoch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/jumps"
)

// View is one data set as a model sees it. The files outside all data sets have a View too.
type View interface {
	Arbiter
	Now() fabric.Instant
	Limits() Limits
	Set() Set
	File(n int32) File
	Unit(u int32) Unit
	// Locate returns a file and the data set that has it.
	Locate(ino fabric.Ino, size int64, kind prefetch.Kind) (View, File)

	// Soon returns how many of the job's next visits are urgent.
	Soon() int
	// Reach returns for how many visits ahead there is room, and whether the files then wait in memory instead of on the disk.
	Reach() (visits int, inMemory bool)
	// Ordered reports whether a known order explains the job.
	Ordered() bool
	// Upcoming returns the next files of the known orders.
	Upcoming() Upcoming
	// Parts returns which parts of the large files are read. The template model keeps it up to date.
	Parts() *Parts
	// ExpectsRest reports whether the job can be expected to read the files that it has not read in this epoch.
	ExpectsRest() bool
	// Wanted reports whether a unit may be read if its file is.
	Wanted(unit int32) bool
	// Kept reports whether a unit lies in the part of its file that the data set keeps between epochs.
	Kept(unit int32) bool
}

// Arbiter takes a model's requests. Every fetch passes the budget, the waste guard and the gate.
type Arbiter interface {
	// Offer decides on a want at once. Only Propose may call it.
	Offer(Want) Verdict
	// Expect queues a want in an open file. The arbiter drops it if the reader passes it or pauses.
	Expect(w Want, due fabric.Instant)
	// ExpectPiece queues a range that is much smaller than a unit, and that a reader is about to ask for.
	ExpectPiece(m gate.Model, context uint8, r extent.Range)
	// ExpectSlice is ExpectPiece for a range that is read once. Only its own bytes are fetched, and the cache does not keep them.
	ExpectSlice(m gate.Model, context uint8, r extent.Range)
	// Foretold lets a silenced model work off its waste, with bytes that it predicted rightly.
	Foretold(m gate.Model, bytes int64)
	// BulkRoom returns how many more bytes of Bulk wants a model may fetch.
	BulkRoom(m gate.Model) int64

	// List and Parse ask for a directory's entries and a file's index. Prepare fetches the manifests of later wants.
	List(dir fabric.Ino)
	Parse(File)
	Prepare([]extent.Range)
}

// MaxPieces bounds the pieces that one data set has waiting.
const MaxPieces = 1024

// Limits are those of the link and the cache.
type Limits struct {
	Latency     time.Duration // of a fetch
	Rate        float64       // of the link, in bytes per second; a guess until it has been full
	LeftToday   int64         // of the operator's daily budget
	Window      int64         // the bytes in flight that keep the link busy
	Background  int64         // the same for fetches that are not urgent
	ReadAhead   int64         // the most bytes ahead of one reader
	Space, Free int64         // what the planner may hold, and the unused part of that
	Page        int64         // the bytes to which the kernel rounds a read
}

// Set sums up a data set.
type Set struct {
	ID        int // 0 for the files outside data sets
	Mode      prefetch.Mode
	Files     int
	Bytes     int64
	MeanSize  int64
	FilesRead int    // in any epoch
	Visits    uint32 // so far
	Share     int64  // its bytes of the cache
	Spare     int64  // the bytes that may be risked on a weak guess
	// Sweep changes whenever a model that has gone through all files should begin again. It is random, and negative while
	// the job is idle.
	Sweep int

	Epochs     *epoch.Tracker // what the job has read in this epoch; nil outside data sets
	Records    bool           // its entries are ranges of files
	LargeFiles bool           // its files have several units each
	Sparse     bool           // the job reads small parts of large files
	Strided    bool           // those parts lie at even distances
	InEpochs   bool
	Fits       bool // into its share of the cache
	// Sorted is the files in the order of their names, if that is known.
	Sorted []int32
	// Jumps is nil until a read inside a large file has missed.
	Jumps *jumps.Tracker
}

// Loose reports whether the set stands for the files outside data sets.
func (s Set) Loose() bool { return s.ID == 0 }

// speculates reports whether the mode allows fetches that are less than certain.
func (s Set) speculates() bool { return s.Mode == prefetch.Balanced || s.Mode == prefetch.Eager }

// File is a file of a data set. It is fetched in units of equal size, which are numbered throughout the data set.
type File struct {
	N            int32 // its number in the data set
	Ino          fabric.Ino
	Size         int64
	Kind         prefetch.Kind
	First, Units int32 // the number of its first unit, and how many it has
	UnitSize     int64
	Visit        uint8         // changes with each visit; 0 before the first
	Idle         time.Duration // since its last access
	Waited       bool          // in this visit
}

// UnitAt returns the unit that holds an offset; offsets beyond the end belong to the last.
func (f *File) UnitAt(off int64) int32 { return f.First + int32(min(off/f.UnitSize, int64(f.Units-1))) }

func (f *File) offsetOf(unit int32) int64 { return int64(unit-f.First) * f.UnitSize }

func (f *File) readWithin(d time.Duration) bool { return f.Visit != 0 && f.Idle < d }

// Unit is the state of one unit.
type Unit struct {
	extent.Range
	Held bool // it is protected from eviction, or is being fetched
	Read bool // in its file's present visit
	Bulk bool // it was last fetched for a Bulk want
}

// dueAfter returns when a reader is expected to have read lead more bytes. Units that are equally far ahead of their readers
// get the same time, so that readers share the link evenly.
func dueAfter(v View, lead int64) fabric.Instant {
	l := v.Limits()
	return v.Now().Add(time.Duration(float64(l.Latency) * float64(max(0, lead)) / float64(l.Window) * 4))
}

// offerFile offers the units of a file that pass a filter, from *next on. It returns Refused once there are no more.
func offerFile(v View, w Want, f File, next *int32, filter func(View, int32) bool) Verdict {
	for ; *next < f.Units; *next++ {
		w.Unit = f.First + *next
		if filter != nil && !filter(v, w.Unit) {
			continue
		}
		if verdict := v.Offer(w); verdict != Refused {
			return verdict
		}
	}
	*next = 0
	return Refused
}

// fileCursor is the next unit to offer of the file that a model has reached. A model that began the file again while it
// is blocked would fetch the same cached units over and over, since they are let go at once.
type fileCursor struct {
	ino  fabric.Ino
	unit int32
}

// in returns the cursor's place in a file.
func (c *fileCursor) in(ino fabric.Ino) *int32 {
	if c.ino != ino {
		*c = fileCursor{ino: ino}
	}
	return &c.unit
}
