// Package epoch recognises a job that reads each file of a data set once per epoch, in an unknown order. The
// files that it has not yet read in this epoch are the residual set. A cache kept full of those reaches a hit
// ratio of c(1 + ln 1/c) with a share c of the data, where no eviction rule alone gets beyond c.
package epoch

import "math/bits"

const (
	window = 16 // recent visits among which a burst of repeats marks the start of an epoch
	burst  = 11
	// newInARow is how many files that were never read show that the earlier epochs were cut short.
	newInARow = 32
)

// Tracker follows one data set. Files are numbered from 0. Visited is always the number of files for which Read is true.
type Tracker struct {
	// Number counts the epochs, from 1.
	Number int
	// Last has, for each file, the low bits of the epoch in which it was last read; 0 if it never was.
	Last []uint16
	// Visited counts the files read in this epoch.
	Visited int

	recent  [window]int32 // the files of the latest visits, the newest last
	repeats uint16        // one bit per recent visit, the newest lowest; it is set if this epoch had read the file already
	tally
	unseen  int  // visits in a row to files that were never read
	erratic bool // the epoch before had too many strays

	// Workers change epochs one by one, so the repeats just before a turn and the first reads just after it are no strays.
	checked, settled tally // at the last two checks, which are a sixteenth of the visits apart
	overlap          int   // visits of this epoch among which may be the last of the one before
}

// tally counts the visits of an epoch.
type tally struct {
	visits int
	strays int // repeats that were not the start of an epoch
}

// New returns a Tracker in its first epoch.
func New(files int) *Tracker { return &Tracker{Number: 1, Last: make([]uint16, files)} }

// AddFile extends the data set by one file.
func (t *Tracker) AddFile() { t.Last = append(t.Last, 0) }

// mark returns the entry of Last for an epoch. It is never 0.
func mark(number int) uint16 { return uint16((number-1)%0xffff + 1) }

// Visit records that a file is read. If that shows that a new epoch has begun, it returns the files read in the
// new epoch so far, oldest first, valid until the next call.
func (t *Tracker) Visit(file int32) (begun []int32) {
	t.visits++
	t.unseen++
	if t.Last[file] != 0 {
		t.unseen = 0
	}
	t.strays += int(t.repeats >> (window - 1))
	t.repeats <<= 1
	copy(t.recent[:], t.recent[1:])
	t.recent[window-1] = file
	if t.visits > t.checked.visits+t.visits/16 {
		t.checked, t.settled = t.tally, t.checked
	}
	if t.visits <= t.overlap && !t.Read(file) && !t.Residual(file) {
		t.Last[file] = mark(t.Number - 1)
		return nil
	}
	if t.Last[file] != mark(t.Number) {
		t.Last[file] = mark(t.Number)
		t.Visited++
		return nil
	}
	t.repeats |= 1
	complete := t.Visited == len(t.Last)
	if !complete && bits.OnesCount16(t.repeats) < burst {
		return nil
	}
	begun = t.recent[window-bits.Len16(t.repeats):]
	erratic, overlap := t.settled.straying(), t.Visited/8
	t.Turn()
	t.erratic, t.overlap = erratic, overlap
	for _, f := range begun {
		if t.Last[f] != mark(t.Number) {
			t.Last[f] = mark(t.Number)
			t.Visited++
		}
	}
	return begun
}

// Turn begins a new epoch.
func (t *Tracker) Turn() {
	*t = Tracker{Number: t.Number + 1, Last: t.Last, recent: t.recent}
}

// FalseStart reports whether the epochs before this one seem to have been runs that were stopped early.
func (t *Tracker) FalseStart() bool {
	onlyNewFiles := t.Number > 1 && t.unseen == newInARow
	return onlyNewFiles && t.Regular() && t.Visited < len(t.Last)*3/4
}

// Rewind makes this epoch the first.
func (t *Tracker) Rewind() {
	for file, last := range t.Last {
		t.Last[file] = 0
		if last == mark(t.Number) {
			t.Last[file] = mark(1)
		}
	}
	t.Number = 1
	t.overlap = 0
}

// straying reports whether files repeat too often for epochs. Sampling with replacement gets there after about
// a twentieth of the set.
func (t tally) straying() bool { return t.strays > 2+t.visits/50 }

// Regular reports whether the reads so far look like epochs.
func (t *Tracker) Regular() bool { return !t.erratic && !t.straying() }

// Repeating reports whether several of the latest visits were repeats. Then the epoch is ending, or the reads are not epochs.
func (t *Tracker) Repeating() bool { return bits.OnesCount16(t.repeats) >= 2 }

// Confident reports whether there have been enough regular reads to fetch on the strength of them.
func (t *Tracker) Confident() bool {
	return t.Regular() && (t.Number > 1 || t.Visited >= min(64, max(8, len(t.Last)/8)))
}

// Read reports whether a file has been read in this epoch.
func (t *Tracker) Read(file int32) bool { return t.Last[file] == mark(t.Number) }

// Residual reports whether a file is still expected in this epoch. In the first epoch every file is; later only
// those of the epoch before, since a job may use part of a directory.
func (t *Tracker) Residual(file int32) bool {
	if t.Number == 1 {
		return t.Last[file] == 0
	}
	return t.Last[file] == mark(t.Number-1)
}

// Resume continues an epoch that was in progress before a restart.
func (t *Tracker) Resume(number int, read, residual func(file int32) bool) {
	*t = Tracker{Number: number, Last: t.Last}
	for file := range int32(len(t.Last)) {
		switch {
		case read(file):
			t.Last[file] = mark(number)
			t.Visited++
		case residual(file) && number > 1:
			t.Last[file] = mark(number - 1)
		}
	}
}
