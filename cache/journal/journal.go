// Package journal keeps a node's writes to one namespace until the hub has them. A record has reached
// the kernel when Append returns, so it survives a crash of the process. Sync makes it survive a power
// loss. Records are read back by their Place, and form the dirty overlay of the files.
//
// The journal has its own files and quota, separate from the chunk cache, because its data exists
// nowhere else and must never be evicted.
//
// # On disk
//
// Records are appended to segment files (docs/internals/formats/journal.md). A segment is removed when all its
// records are done and no older segment is left, so a Published record outlives the records it covers.
// Until then, Compact can shrink it. The data of large writes lies in further files of the segment (datafile.go).
//
// # Failure
//
// A failed write or fsync is final, unless the disk was merely full: Append and Sync return the error
// from then on, and the node must stop. Every read is checked (checksum.go), and damaged data costs only its record.
package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/storage/disk"
)

// Place locates a record in the journal.
type Place struct {
	segment uint64
	off     int64
	size    int32 // of the whole record

	firstSum  int32 // its first index in segment.sums
	overflows bool  // it does not count against the quota
	damaged   bool  // its data did not match its checksum at the start
}

// Config configures a Journal. WithDefaults fills zero fields.
type Config struct {
	// Quota limits the bytes of records that are not done. Default 4 GiB.
	Quota int64
	// Shared, if not nil, also bounds them together with those of other journals.
	Shared *Limit
	// KeepFree, if positive, lets AppendOrOverflow exceed both limits while the disk has more than so many bytes free, and
	// more than a tenth of its size.
	KeepFree int64
	// Segment is the size at which a file is full. Default 64 MiB.
	Segment int64
	// StreamRate, if positive, lets large streams skip the page cache while the disk takes so many bytes per second.
	StreamRate int64
	// Fatal, if not nil, is called when an fsync has failed, to end the process. It must not call the journal.
	Fatal func(error)
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	if c.Quota == 0 {
		c.Quota = 4 << 30
	}
	if c.Segment == 0 {
		c.Segment = 64 << 20
	}
	return c
}

// ErrFull means that the quota is used up: the caller should wait for a flush or fail the write. If the
// disk is full rather than the quota, the error also matches ErrNoRoom.
var (
	ErrFull   = errors.New("the journal is full")
	ErrNoRoom = disk.ErrNoSpace
)

// ErrDone means that a record is done and its space has been freed.
var ErrDone = errors.New("the record has left the journal")

// ErrForeign means that the directory holds the journal of another node or namespace.
var ErrForeign = errors.New("the journal is another node's")

// segment is one file of records.
type segment struct {
	number uint64
	file   *segmentFile
	size   int64
	live   int64 // bytes of records not done
	synced int64 // size at the last fsync
	padded int64 // the file may have zeros from size up to here

	sums blockSums // of all its records; only appended to

	staging int // writers that are writing to its data files

	changes, durable uint64 // counts the changes of the file; that count at the last fsync
	named            bool   // the directory has been synced since the file was created
	compacted        bool   // its data is gone; see Compact
}

// Journal is the journal of one namespace at one node. It is safe for concurrent use.
type Journal struct {
	cfg     Config
	dir     disk.Dir
	share   *share
	grown   chan struct{}     // see Grown
	old     []found           // records from earlier runs, kept until Replay
	notes   map[uint64][]byte // notes from earlier runs, kept until TakeNotes
	syncMu  longlock.Mutex    // one fsync at a time; taken before endMu
	durable uint64            // appended, as of the last fsync; syncMu guards it
	trimMu  longlock.Mutex    // one segment is removed or compacted at a time; taken before syncMu

	room    diskRoom
	streams streamWriter

	// These change under mu. A status reads them without it, because a frozen disk can keep it locked.
	live  atomic.Int64
	fault atomic.Pointer[error]

	unreadable  atomic.Pointer[failedRead]
	foundDamage atomic.Bool

	endMu      sync.Mutex // see endLock; taken before mu
	mu         sync.Mutex // guards what follows
	segments   []*segment
	rolling    bool           // a writer is syncing the last segment, which is full
	rolled     sync.Cond      // signals the end of that, and of a segment's staging
	overflow   int64          // the part of live that does not count against the quota
	seq        uint64         // of the newest record
	syncedSeq  uint64         // the Seq in the newest record of the type synced
	appended   uint64         // counts all records but those of the type synced; those of earlier runs count as one
	unrecorded uint64         // segments up to this number may have done records whose Published record was not written
	smallSyncs int            // fsyncs in a row that had little to write; see padLocked
	scratch    [16 << 10]byte // the head of the record that is being written, and its data if that fits
	tail       *tailReader    // nil unless Tail is feeding a Copy
	failed     error          // if not nil, Append and Sync return it
	resumable  bool           // failed is from writeFailedLocked
}

func segmentName(n uint64) string { return fmt.Sprintf("%016x%s", n, suffix) }

// Open opens or creates the journal in dir. owner names the node and the namespace. If the journal
// belongs to another owner, Open returns ErrForeign and leaves it unchanged.
func Open(cfg Config, dir disk.Dir, owner string) (*Journal, error) {
	j := &Journal{cfg: cfg.WithDefaults(), dir: dir, appended: 1, grown: make(chan struct{}, 1), notes: map[uint64][]byte{}}
	j.rolled.L = j.end()
	j.streams.leastRate = cfg.StreamRate
	if err := j.own(owner); err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	if err := j.load(); err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	j.recountOverflow()
	j.share = cfg.Shared.join(j.live.Load() - j.overflow)
	return j, nil
}

// Append writes a record and returns its Place and Seq. For a Write or a Step, data has r.Len bytes.
// If it returns ErrFull, nothing has changed. It does not allocate.
func (j *Journal) Append(r Record, data []byte) (Place, uint64, error) {
	return j.append(r, data, false)
}

func (j *Journal) append(r Record, data []byte, mayOverflow bool) (Place, uint64, error) {
	var room [MaxData / blockSize]uint32
	sums := appendSums(room[:0], data)
	j.end().Lock()
	j.prepareRollLocked(int64(headLen + len(data)))
	var apart staged
	if j.belongsApart(&r) {
		apart = j.stageLocked(&r, data, mayOverflow)
	}
	p, seq, err := j.appendLocked(r, data, sums, mayOverflow, apart)
	var toWriteBack disk.File
	crossesWriteBehind := p.off/writeBehind != (p.off+int64(p.size))/writeBehind
	if crossesWriteBehind && apart.segment == nil {
		toWriteBack = j.lastLocked().file.log
	}
	j.end().Unlock()
	if toWriteBack != nil {
		disk.StartSync(toWriteBack)
	}
	select {
	case j.grown <- struct{}{}:
	default:
	}
	return p, seq, err
}

// writeBehind is after how many bytes the disk is told to start writing. It then works while more is appended, and the
// fsync of a full segment, which stops large writes, has little left to do.
const writeBehind = 4 << 20

// isMeta reports whether a record only describes other records. Such a record has no Seq of its own and
// does not count against the quota.
func isMeta(r *Record) bool { return r.Type == Published || r.Type == Promised || r.Type == synced }

// appendLocked implements Append. sums are those of data.
func (j *Journal) appendLocked(r Record, data []byte, sums blockSums, mayOverflow bool, apart staged) (Place, uint64, error) {
	n := int64(headLen + len(data))
	if err := j.resumeLocked(); err != nil {
		j.noteUnwrittenLocked(&r)
		return Place{}, 0, err
	}
	overflows := false
	needsDone := !isMeta(&r) && !isNote(&r) // only such a record is live, and is charged
	if needsDone {
		var ok bool
		if overflows, ok = j.chargeLocked(&r, n, mayOverflow); !ok {
			return Place{}, 0, ErrFull
		}
	}
	if !isMeta(&r) {
		r.Seq = j.seq + 1
	}
	encodeHead(j.scratch[:headLen], &r, sums.total())
	s, err := j.placeLocked(&r, data, apart)
	if errors.Is(err, ErrNoRoom) && j.canMakeRoomLocked(s) {
		// The hub has everything, so start a new segment and free the old ones.
		err = nil
		if s.size > 0 {
			s, err = j.rollLocked()
		}
		if err == nil {
			j.trimLocked()
			err = j.writeLocked(s, data)
		}
	}
	if err != nil {
		if needsDone {
			j.refundLocked(n, overflows)
		}
		j.noteUnwrittenLocked(&r)
		j.fault.Store(new(err))
		return Place{}, 0, err
	}
	j.fault.Store(nil)
	j.seq = max(j.seq, r.Seq)
	p := Place{segment: s.number, off: s.size, size: int32(n), firstSum: int32(len(s.sums)), overflows: overflows}
	s.sums = append(s.sums, sums...)
	s.size += n
	if r.Type != synced {
		j.appended++
	}
	if needsDone {
		s.live += n
		j.live.Add(n)
	}
	return p, r.Seq, nil
}

// canMakeRoomLocked reports whether the journal takes disk space although all its records are done. last may be nil.
func (j *Journal) canMakeRoomLocked(last *segment) bool {
	if j.failed != nil || last == nil {
		return false
	}
	takesSpace := last.size > 0 || len(j.segments) > 1
	return takesSpace && j.live.Load() == 0
}

// placeLocked writes the record whose head is in j.scratch. If its data is staged in the last segment, only the head is left to do.
func (j *Journal) placeLocked(r *Record, data []byte, apart staged) (*segment, error) {
	s := apart.segment
	if s == nil || s != j.lastLocked() || s.file.wouldRewrite(s.size) {
		s, err := j.segmentForLocked(int64(headLen + len(data)))
		if err != nil {
			return nil, err
		}
		return s, j.writeLocked(s, data)
	}
	splitHead(j.scratch[:headLen], apart.dataPlace)
	err := j.writeLocked(s, nil)
	joinHead(j.scratch[:headLen]) // for another attempt
	if err == nil {
		s.file.addApart(s.size, r, apart.dataPlace)
	}
	return s, err
}

func (j *Journal) noteUnwrittenLocked(r *Record) {
	if last := j.lastLocked(); r.Type == Published && last != nil {
		j.unrecorded = last.number
	}
}

// writeLocked appends the head in j.scratch and data to a segment. If the disk is full, it leaves the segment
// unchanged and returns ErrFull.
func (j *Journal) writeLocked(s *segment, data []byte) error {
	s.changes++
	first := j.scratch[:headLen]
	if len(data) <= len(j.scratch)-headLen {
		first, data = append(first, data...), nil
	}
	err := j.end().await(func() error {
		_, err := s.file.WriteAt(first, s.size)
		if err == nil && len(data) > 0 {
			_, err = s.file.WriteAt(data, s.size+headLen)
		}
		return err
	})
	if err == nil {
		return nil
	}
	if errors.Is(err, disk.ErrNoSpace) {
		// Remove the partial record: only the last segment may have a torn tail.
		cut := s.file.Truncate(s.size)
		if cut == nil {
			s.padded = 0
			return fmt.Errorf("%w: %w", ErrFull, err)
		}
		err = errors.Join(err, cut)
	}
	return j.writeFailedLocked(err)
}

// fileOf returns the segment file of a record, or nil if it has been removed.
func (j *Journal) fileOf(p Place) *segmentFile {
	j.mu.Lock()
	defer j.mu.Unlock()
	if s := j.segmentOfLocked(p); s != nil {
		return s.file
	}
	return nil
}

func (j *Journal) segmentOfLocked(p Place) *segment {
	if i := int(p.segment - j.first()); i >= 0 && i < len(j.segments) && !j.segments[i].compacted {
		return j.segments[i]
	}
	return nil
}

// first returns the number of the oldest segment, or 0. The caller holds j.mu.
func (j *Journal) first() uint64 {
	if len(j.segments) == 0 {
		return 0
	}
	return j.segments[0].number
}

// Done frees the space of a record that the hub has or that is no longer needed.
func (j *Journal) Done(p Place) {
	j.Release(p)
	j.Trim()
}

// Release is Done without I/O. It frees the record's quota, and the next Trim frees its disk space.
func (j *Journal) Release(p Place) {
	j.mu.Lock()
	defer j.mu.Unlock()
	i := int(p.segment - j.first())
	if i < 0 || i >= len(j.segments) {
		return
	}
	j.forgetFailedRead(Position{p.segment, p.off}, int(p.size))
	j.segments[i].live -= int64(p.size)
	j.live.Add(-int64(p.size))
	j.refundLocked(int64(p.size), p.overflows)
}

// Trim removes the oldest segments while all their records are done.
func (j *Journal) Trim() {
	j.rollIfLargeAndDone()
	for {
		f, durable := j.removeOldest()
		if f == nil {
			return
		}
		f.free(durable) // that takes long, so no lock is held
	}
}

// free ends the use of a segment's files, whose log has been removed or replaced.
func (f *segmentFile) free(durably bool) {
	if durably {
		f.discard()
	} else {
		f.Close()
	}
}

// removeOldest is removeOldestLocked, and then syncs the directory without stopping writers.
func (j *Journal) removeOldest() (_ *segmentFile, durable bool) {
	j.trimMu.Lock()
	defer j.trimMu.Unlock()
	j.mu.Lock()
	f := j.removeOldestLocked()
	j.mu.Unlock()
	return f, f != nil && j.syncDir()
}

func (j *Journal) syncDir() (ok bool) {
	err := j.dir.Sync()
	if err != nil {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.fsyncFailedLocked(err)
	}
	return err == nil
}

// trimLocked is Trim for a caller that needs the space before it unlocks.
func (j *Journal) trimLocked() {
	for f := (*segmentFile)(nil); ; {
		err := j.dir.Sync() // the first one covers a removal by a concurrent Trim
		if err != nil {
			j.fsyncFailedLocked(err)
		}
		if f != nil {
			f.free(err == nil)
		}
		if f = j.removeOldestLocked(); f == nil {
			return
		}
	}
}

// removeOldestLocked removes the oldest segment if all its records are done, and returns its file for closing, or nil.
// The directory must be synced before the next call: a power loss must not restore a segment without the next one.
func (j *Journal) removeOldestLocked() *segmentFile {
	if len(j.segments) <= 1 || j.segments[0].live > 0 || j.failed != nil {
		return nil
	}
	s := j.segments[0]
	if err := j.dir.Remove(segmentName(s.number)); err != nil {
		return nil // a restart finds the segment and tries again
	}
	j.segments = j.segments[1:]
	return s.file
}

// Sync makes all records appended before the call durable. Concurrent callers share one fsync.
func (j *Journal) Sync() error {
	j.mu.Lock()
	want := j.appended
	j.mu.Unlock()
	j.syncMu.Lock()
	defer j.syncMu.Unlock()
	j.end().Lock()
	defer j.end().Unlock()
	err, seq, appended := j.resumeLocked(), j.seq, j.appended
	if err != nil || len(j.segments) == 0 || want <= j.durable {
		return err
	}
	last := j.lastLocked()
	j.padLocked(last)
	if err = j.syncSegmentLocked(last); err != nil && !errors.Is(err, fs.ErrClosed) {
		return j.failed
	}
	if err != nil && last == j.lastLocked() { // else it was synced, done and removed meanwhile
		return fmt.Errorf("journal: fsync: %w", err)
	}
	j.durable = appended
	if seq > j.syncedSeq {
		// This record lets recovery tell damage from a torn tail. It becomes durable with the next fsync or
		// kernel writeback, and is skipped if the disk is full.
		if _, _, err := j.appendLocked(Record{Type: synced, Seq: seq}, nil, nil, false, staged{}); err == nil {
			j.syncedSeq = seq
		}
	}
	return j.failed
}

// Live returns the bytes of records that are not done, and the quota. It never waits for the disk.
func (j *Journal) Live() (live, quota int64) {
	return j.live.Load(), j.cfg.Quota
}

// Close closes the files; records stay.
func (j *Journal) Close() error {
	j.end().Lock()
	defer j.end().Unlock()
	j.share.leave()
	j.resumable = false
	var errs []error
	if j.failed == nil {
		j.failed = errors.New("journal: closed") // a later Sync must not be taken for a failed fsync
		if n := len(j.segments); n > 0 {
			errs = append(errs, j.segments[n-1].unpad())
		}
	}
	for _, s := range j.segments {
		errs = append(errs, s.file.Close())
	}
	return errors.Join(errs...)
}

// fsyncFailedLocked stops all use of the journal. A retry could succeed although the kernel has dropped
// the pages that it could not write.
func (j *Journal) fsyncFailedLocked(err error) {
	j.failed = fmt.Errorf("journal: fsync: %w", err)
	j.resumable = false
	if j.cfg.Fatal != nil {
		j.cfg.Fatal(j.failed)
	}
}
