package journal

import (
	"errors"
	"fmt"
)

// A failed write leaves at most a torn tail, so the journal can go on once that is cut off. A failed fsync is final.

// writeFailedLocked stops the journal until resumeLocked succeeds.
func (j *Journal) writeFailedLocked(err error) error {
	if j.failed != nil {
		return j.failed
	}
	j.failed = fmt.Errorf("journal: %w", err)
	j.resumable = true
	j.fault.Store(&err)
	return j.failed
}

// resumeLocked tries to undo a failed write, and returns why the journal cannot be used.
func (j *Journal) resumeLocked() error {
	if !j.resumable {
		return j.failed
	}
	if s := j.lastLocked(); s != nil {
		if s.file.Truncate(s.size) != nil {
			return j.failed
		}
		s.padded = 0
		s.changes++
	}
	j.failed = nil
	j.resumable = false
	return nil
}

// Fault returns why the disk has refused the last record, cannot read an unpublished one or has damaged one, or nil. It never
// waits for the disk.
func (j *Journal) Fault() error {
	if err := j.fault.Load(); err != nil {
		return *err
	}
	if r := j.unreadable.Load(); r != nil && j.live.Load() > 0 {
		return r.err
	}
	if j.foundDamage.Load() {
		return errDamaged
	}
	return nil
}

// failedRead is the last read that the disk has refused. It counts until those bytes are read or no longer needed.
type failedRead struct {
	at  Position
	n   int
	err error
}

func (j *Journal) noteRead(at Position, n int, err error) {
	if err == nil {
		j.forgetFailedRead(at, n)
	} else {
		j.unreadable.Store(&failedRead{at, n, err})
	}
}

// forgetFailedRead forgets a failed read that lies within n bytes from a position.
func (j *Journal) forgetFailedRead(from Position, n int) {
	r := j.unreadable.Load()
	if r != nil && r.at.Segment == from.Segment && r.at.Off >= from.Off && r.at.Off+int64(r.n) <= from.Off+int64(n) {
		j.unreadable.CompareAndSwap(r, nil)
	}
}

// Probe tries the disk now. It returns an error if unpublished records cannot be read, or if the journal cannot go on after
// a failed write. A full disk is no error.
func (j *Journal) Probe() error {
	if r := j.unreadable.Load(); r != nil {
		if err := j.probeRead(r.at, r.n); err != nil {
			return err
		}
	}
	if end := j.End(); end.Off > 0 && j.live.Load() > 0 {
		if err := j.probeRead(Position{Segment: end.Segment}, 1); err != nil {
			return err
		}
	}
	if j.fault.Load() == nil {
		return nil
	}
	j.end().Lock()
	defer j.end().Unlock()
	if err := j.resumeLocked(); !errors.Is(err, ErrNoRoom) {
		return err
	}
	return nil
}

func (j *Journal) probeRead(at Position, n int) (err error) {
	segment := Place{segment: at.Segment}
	if f := j.fileOf(segment); f != nil {
		_, err = f.ReadAt(make([]byte, n), at.Off)
	}
	if j.fileOf(segment) == nil { // all its records are done
		err = nil
	}
	j.noteRead(at, n, err)
	return err
}
