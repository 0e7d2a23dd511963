package journal

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spokefs/spokefs/storage/disk"
)

// Only the last segment may have a torn tail, so a segment must be durable before the next one is created. The writer that
// finds it full syncs it without the lock. Meanwhile other large records wait, but reads and small records go on.

const (
	// maxOvershoot is by how many bytes small records may lengthen a full segment while it is being synced.
	maxOvershoot = 1 << 20
	// maxRollSyncs is how often that sync is repeated for them. The last few are synced while all writers wait.
	maxRollSyncs = 3
)

func (j *Journal) lastLocked() *segment {
	if len(j.segments) == 0 {
		return nil
	}
	return j.segments[len(j.segments)-1]
}

// takes reports whether n more bytes leave a segment within Config.Segment and some extra. An encrypted one is not continued
// after a restart or a failed write, because that would need a copy of it.
func (j *Journal) takes(s *segment, n, extra int64) bool {
	spread := min(max(j.cfg.Quota/8/j.cfg.Segment, 1), maxSpread)
	return s.size == 0 || s.file.fill(s.size, spread)+n <= j.cfg.Segment+extra && !s.file.wouldRewrite(s.size)
}

// prepareRollLocked makes sure that appending n bytes will not sync a whole segment. It may release the lock.
func (j *Journal) prepareRollLocked(n int64) {
	for j.rolling && (n > int64(len(j.scratch)) || !j.takes(j.lastLocked(), n, maxOvershoot)) {
		j.rolled.Wait()
	}
	s := j.lastLocked()
	if !j.rolling && s != nil && !j.takes(s, n, 0) {
		j.syncFullLocked(s)
	}
}

// rollIfLargeAndDone lets Trim remove the last segment too, if data files have made it larger than Config.Segment.
func (j *Journal) rollIfLargeAndDone() {
	due := func() bool {
		s := j.lastLocked()
		return s != nil && j.live.Load() == 0 && s.size > j.cfg.Segment+maxOvershoot+MaxData && !j.rolling && j.failed == nil
	}
	j.mu.Lock()
	worthWaiting := due()
	j.mu.Unlock()
	if !worthWaiting {
		return
	}
	j.end().Lock()
	defer j.end().Unlock()
	if due() {
		j.syncFullLocked(j.lastLocked())
	}
	if due() {
		if _, err := j.rollLocked(); err == nil {
			// The segment must not be empty, and records must not be numbered anew after a restart.
			j.appendLocked(Record{Type: synced, Seq: j.seq}, nil, nil, false, staged{})
		}
	}
}

// syncFullLocked makes the last segment durable while large records wait. It releases the lock meanwhile.
func (j *Journal) syncFullLocked(s *segment) {
	j.rolling = true
	for s.staging > 0 {
		j.rolled.Wait()
	}
	for i := 0; i < maxRollSyncs && j.failed == nil && s == j.lastLocked() && j.unpadLocked(s) == nil && !s.isDurable(); i++ {
		j.end().Unlock()
		j.syncMu.Lock()
		j.end().Lock()
		j.syncSegmentLocked(s)
		j.syncMu.Unlock()
	}
	j.rolling = false
	j.rolled.Broadcast()
}

func (s *segment) isDurable() bool { return s.named && s.durable == s.changes }

// syncSegmentLocked makes a segment and its name durable, and releases the lock meanwhile. The caller holds syncMu, because
// the kernel reports a failure to only one of two concurrent fsyncs. It returns fs.ErrClosed if the segment was closed.
func (j *Journal) syncSegmentLocked(s *segment) error {
	file, changes, named := s.file, s.changes, s.named
	j.end().Unlock()
	err := j.syncFile(file, named)
	j.end().Lock()
	switch {
	case err == nil:
		s.durable, s.named = changes, true
	case !errors.Is(err, fs.ErrClosed):
		j.fsyncFailedLocked(err)
	}
	return err
}

func (j *Journal) syncFile(f *segmentFile, named bool) error {
	if err := f.Sync(); err != nil || named {
		return err
	}
	return j.dir.Sync()
}

func (j *Journal) unpadLocked(s *segment) error {
	if err := j.end().await(s.unpad); err != nil {
		return j.writeFailedLocked(err)
	}
	return j.failed
}

// segmentForLocked returns the segment to which n bytes should be appended.
func (j *Journal) segmentForLocked(n int64) (*segment, error) {
	var extra int64
	if j.rolling {
		extra = maxOvershoot
	}
	if s := j.lastLocked(); s != nil && j.takes(s, n, extra) {
		return s, nil
	}
	return j.rollLocked()
}

// rollLocked starts a new segment. Its name becomes durable with its first sync.
func (j *Journal) rollLocked() (*segment, error) {
	number := uint64(1)
	if last := j.lastLocked(); last != nil {
		if err := j.unpadLocked(last); err != nil {
			return nil, err
		}
		if !last.isDurable() {
			if err := j.end().await(func() error { return j.syncFile(last.file, last.named) }); err != nil {
				j.fsyncFailedLocked(err)
				return nil, j.failed
			}
			last.durable, last.named = last.changes, true
		}
		number = last.number + 1
	}
	var f disk.File
	err := j.end().await(func() (err error) {
		f, err = j.dir.Open(segmentName(number), disk.CreateNew)
		return err
	})
	if errors.Is(err, disk.ErrNoSpace) {
		return nil, fmt.Errorf("%w: %w", ErrFull, err)
	}
	if err != nil {
		return nil, j.writeFailedLocked(err)
	}
	s := &segment{number: number, file: &segmentFile{dir: j.dir, number: number, log: f}}
	j.segments = append(j.segments, s)
	return s, nil
}
