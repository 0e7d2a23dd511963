// Package journal keeps a node's writes to one namespace until the hub has them. A record is in
// the kernel's hands when Append returns, so it survives the process; Sync makes it survive the
// machine. Records are read back by their place: they are the dirty overlay of the files.
//
// It has its own files and its own quota, apart from the chunk cache: what is here exists nowhere
// else and is never evicted (A25 to A28).
//
// # On disk
//
// Records are appended to segment files (docs/formats/journal.md). A segment goes when all in it
// is done and no older one is left, so that the note "published" outlives what it speaks of.
//
// # Failure
//
// A failed write or fsync is final: the journal takes no more records, Append and Sync answer the
// error, and the node must stop (A28).
package journal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"sync"

	"github.com/spokefs/spokefs/storage/disk"
)

// Place is where a record's data is.
type Place struct {
	segment uint64
	off     int64
	size    int32 // of the whole record
}

// Config of a Journal. WithDefaults fills zero fields.
type Config struct {
	// Quota bounds the bytes of records not done. Default 4 GiB.
	Quota int64
	// Shared, if not nil, also bounds them together with those of other journals.
	Shared *Limit
	// Segment is the size at which a file is full. Default 64 MiB.
	Segment int64
	// Fatal, if not nil, is called when an fsync has failed, to end the process (A28). It must not call the journal.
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

// ErrFull says that the quota is used up: wait for the flush, or give up (A25). If it is the disk that
// is full, and not the quota, the error is ErrNoRoom as well.
var (
	ErrFull   = errors.New("the journal is full")
	ErrNoRoom = disk.ErrNoSpace
)

// ErrDone says that a record is done, and its space was given back.
var ErrDone = errors.New("the record has left the journal")

// ErrForeign says that the folder is another node's journal, or another namespace's.
var ErrForeign = errors.New("the journal is another node's")

// segment is one file of records.
type segment struct {
	number uint64
	file   disk.File
	size   int64
	live   int64 // bytes of records not done
}

// Journal is the journal of one namespace at one node. Calls may overlap.
type Journal struct {
	cfg     Config
	dir     disk.Dir
	share   *share
	old     []found    // of earlier runs, until Replay
	syncMu  sync.Mutex // one fsync at a time; taken before mu
	durable uint64     // appended, as of the last fsync; syncMu guards it

	mu       sync.Mutex // guards what follows; held across the write of one record, which keeps them in order
	segments []*segment
	live     int64
	seq      uint64
	marked   uint64 // the seq of the last synced record
	appended uint64 // counts records, and notes but synced; what earlier runs left is one
	head     [headLen]byte
	failed   error
}

func segmentName(n uint64) string { return fmt.Sprintf("%016x%s", n, suffix) }

// Open opens the journal in dir, or makes it. owner names the node and the namespace; a journal
// made for another is ErrForeign, and left as it is.
func Open(cfg Config, dir disk.Dir, owner string) (*Journal, error) {
	j := &Journal{cfg: cfg.WithDefaults(), dir: dir, appended: 1}
	if err := j.own(owner); err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	if err := j.load(); err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	j.share = cfg.Shared.join(j.live)
	return j, nil
}

// Append writes a record; data has r.Len bytes if it is a Write or a Step. ErrFull changes nothing. The
// record's Seq and Place are returned. 0 allocations.
func (j *Journal) Append(r Record, data []byte) (Place, uint64, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.append(r, data)
}

// note says whether a record is about others: it has no number of its own and takes no room.
func note(r *Record) bool { return r.Type == Published || r.Type == Promised || r.Type == synced }

// append is Append; mu is held.
func (j *Journal) append(r Record, data []byte) (Place, uint64, error) {
	n := int64(headLen + len(data))
	if j.failed != nil {
		return Place{}, 0, j.failed
	}
	if !note(&r) && (j.live+n > j.cfg.Quota || !j.share.take(n)) {
		return Place{}, 0, ErrFull
	}
	if !note(&r) {
		r.Seq = j.seq + 1
	}
	encodeHead(j.head[:], &r, crc32.Checksum(data, castagnoli))
	s, err := j.room(n)
	if err == nil {
		err = j.write(s, data)
	}
	if errors.Is(err, ErrNoRoom) && j.failed == nil && j.live == 0 && s != nil && s.size > 0 {
		// All that takes room is at the hub: begin anew without it.
		if s, err = j.roll(); err == nil {
			j.trim()
			err = j.write(s, data)
		}
	}
	if err != nil {
		if !note(&r) {
			j.share.give(n)
		}
		return Place{}, 0, err
	}
	j.seq = max(j.seq, r.Seq)
	p := Place{s.number, s.size, int32(n)}
	s.size += n
	if r.Type != synced {
		j.appended++
	}
	if !note(&r) {
		s.live += n
		j.live += n
	}
	return p, r.Seq, nil
}

// write puts the record of which head has the head at the end of a segment; mu is held. Without room
// the segment stays as it was, and the error is ErrFull.
func (j *Journal) write(s *segment, data []byte) error {
	_, err := s.file.WriteAt(j.head[:], s.size)
	if err == nil && len(data) > 0 {
		_, err = s.file.WriteAt(data, s.size+headLen)
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, disk.ErrNoSpace) {
		// What was written of it goes: a segment that is not the last must end with a record.
		cut := s.file.Truncate(s.size)
		if cut == nil {
			return fmt.Errorf("%w: %w", ErrFull, err)
		}
		err = errors.Join(err, cut)
	}
	j.failed = fmt.Errorf("journal: %w", err)
	return j.failed
}

// room gives the segment to append to; mu is held.
func (j *Journal) room(n int64) (*segment, error) {
	if len(j.segments) > 0 {
		if s := j.segments[len(j.segments)-1]; s.size+n <= j.cfg.Segment || s.size == 0 {
			return s, nil
		}
	}
	return j.roll()
}

// roll begins a segment; mu is held.
func (j *Journal) roll() (*segment, error) {
	number := uint64(1)
	if len(j.segments) > 0 {
		last := j.segments[len(j.segments)-1]
		if err := last.file.Sync(); err != nil { // Sync has only the newest to care for
			j.fsyncFailed(err)
			return nil, j.failed
		}
		number = last.number + 1
	}
	f, err := j.dir.Open(segmentName(number), disk.CreateNew)
	if errors.Is(err, disk.ErrNoSpace) {
		return nil, fmt.Errorf("%w: %w", ErrFull, err)
	}
	if err == nil {
		err = j.dir.Sync()
	}
	if err != nil {
		j.failed = fmt.Errorf("journal: %w", err)
		return nil, j.failed
	}
	s := &segment{number: number, file: f}
	j.segments = append(j.segments, s)
	return s, nil
}

// ReadAt reads the data of a record, from offset off of it. ErrDone: it is there no more.
func (j *Journal) ReadAt(p Place, dst []byte, off int64) error {
	if off+int64(len(dst)) > int64(p.size)-headLen {
		return errors.New("journal: a read beyond its record")
	}
	f := j.fileOf(p)
	if f == nil {
		return ErrDone
	}
	_, err := f.ReadAt(dst, p.off+headLen+off)
	if err != nil && j.fileOf(p) == nil { // closed under the read
		return ErrDone
	}
	return err
}

// fileOf gives the segment of a record; nil if it has been removed.
func (j *Journal) fileOf(p Place) disk.File {
	j.mu.Lock()
	defer j.mu.Unlock()
	if i := int(p.segment - j.first()); i >= 0 && i < len(j.segments) {
		return j.segments[i].file
	}
	return nil
}

func (j *Journal) first() uint64 {
	if len(j.segments) == 0 {
		return 0
	}
	return j.segments[0].number
}

// Done says that a record is at the hub, or is not wanted: its space is free.
func (j *Journal) Done(p Place) {
	j.mu.Lock()
	defer j.mu.Unlock()
	i := int(p.segment - j.first())
	if i < 0 || i >= len(j.segments) {
		return
	}
	j.segments[i].live -= int64(p.size)
	j.live -= int64(p.size)
	j.share.give(int64(p.size))
	j.trim()
}

// trim removes the oldest segments as far as all in them is done; mu is held.
func (j *Journal) trim() {
	for len(j.segments) > 1 && j.segments[0].live <= 0 {
		s := j.segments[0]
		if err := j.dir.Remove(segmentName(s.number)); err != nil {
			return // it is found again, and done again, after a restart
		}
		s.file.Close()
		j.segments = j.segments[1:]
		// A power loss must not bring back this one without the next, which may go soon.
		if err := j.dir.Sync(); err != nil {
			j.fsyncFailed(err)
			return
		}
	}
}

// Sync makes all records appended before the call durable. One fsync serves all who wait.
func (j *Journal) Sync() error {
	j.mu.Lock()
	want := j.appended
	j.mu.Unlock()
	j.syncMu.Lock()
	defer j.syncMu.Unlock()
	j.mu.Lock()
	err, seq, appended := j.failed, j.seq, j.appended
	var f disk.File
	if len(j.segments) > 0 {
		f = j.segments[len(j.segments)-1].file
	}
	j.mu.Unlock()
	if err != nil || f == nil || want <= j.durable {
		return err
	}
	err = f.Sync()
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil && !errors.Is(err, fs.ErrClosed) {
		j.fsyncFailed(err)
		return j.failed
	}
	if err != nil && f == j.segments[len(j.segments)-1].file { // else it was synced, done and removed meanwhile
		return fmt.Errorf("journal: fsync: %w", err)
	}
	j.durable = appended
	if seq > j.marked {
		// It tells damage from what a power loss tore. It is durable with the next fsync, or when the
		// kernel writes; without room there is none.
		if _, _, err := j.append(Record{Type: synced, Seq: seq}, nil); err == nil {
			j.marked = seq
		}
	}
	return j.failed
}

// Live is the bytes of records not done, and the most there may be.
func (j *Journal) Live() (live, quota int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.live, j.cfg.Quota
}

// Close closes the files; records stay.
func (j *Journal) Close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.share.leave()
	var errs []error
	for _, s := range j.segments {
		errs = append(errs, s.file.Close())
	}
	return errors.Join(errs...)
}

// fsyncFailed ends all use of the journal: the kernel may have dropped what it could not write. mu is held.
func (j *Journal) fsyncFailed(err error) {
	j.failed = fmt.Errorf("journal: fsync: %w", err)
	if j.cfg.Fatal != nil {
		j.cfg.Fatal(j.failed)
	}
}
