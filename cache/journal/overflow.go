package journal

import "sync/atomic"

// A record that overflows does not count against the quota, so a checkpoint of any size leaves room for other writers.

// measureEvery is after how many bytes the disk's free space is measured again.
const measureEvery = 16 << 20

// diskRoom is the free space that records may overflow into.
type diskRoom struct {
	bytes    atomic.Int64 // as last measured
	validFor atomic.Int64 // bytes until the next measurement
}

// AppendOrOverflow is Append for a record that may exceed the quota while the disk has room. See Config.KeepFree.
func (j *Journal) AppendOrOverflow(r Record, data []byte) (Place, uint64, error) {
	if j.cfg.KeepFree > 0 {
		validFor := j.room.validFor.Add(-int64(headLen + len(data)))
		if validFor < 0 {
			j.room.validFor.Store(measureEvery)
			j.room.bytes.Store(j.measureRoom())
		}
	}
	return j.append(r, data, j.room.bytes.Load() > 0)
}

func (j *Journal) measureRoom() int64 {
	total, free, err := j.dir.Usage()
	if err != nil {
		return 0
	}
	return max(free-max(j.cfg.KeepFree, total/10), 0)
}

// overflowFrom returns the live bytes of the journal from which on a record overflows if it may, even though the quota has room.
func (j *Journal) overflowFrom() int64 { return j.cfg.Quota / 8 }

// smallFile is up to which offset a Write may use all of the quota.
const smallFile = 1 << 20

// spareFor returns the part of the quota that a record must leave free. Otherwise one large file could make all other writers
// wait for its upload.
func (j *Journal) spareFor(r *Record) int64 {
	if r.Type != Write || r.Off < smallFile || j.live.Load() == 0 {
		return 0
	}
	return j.cfg.Quota / 16
}

// chargeLocked counts the n bytes of a record against the quota or as overflow, and reports whether either had room.
func (j *Journal) chargeLocked(r *Record, n int64, mayOverflow bool) (overflows, ok bool) {
	prefersOverflow := mayOverflow && j.live.Load() >= j.overflowFrom()
	spare := j.spareFor(r)
	fitsQuota := j.live.Load()-j.overflow+n+spare <= j.cfg.Quota
	if fitsQuota && !prefersOverflow {
		taken := j.share.take(n + spare)
		if taken {
			j.share.give(spare) // it only had to be free
			return false, true
		}
	}
	if mayOverflow {
		j.overflow += n
	}
	return mayOverflow, mayOverflow
}

// hasRoomLocked reports whether chargeLocked would succeed now.
func (j *Journal) hasRoomLocked(r *Record, n int64, mayOverflow bool) bool {
	overflows, ok := j.chargeLocked(r, n, mayOverflow)
	if ok {
		j.refundLocked(n, overflows)
	}
	return ok
}

// refundLocked undoes chargeLocked.
func (j *Journal) refundLocked(n int64, overflows bool) {
	if overflows {
		j.overflow -= n
	} else {
		j.share.give(n)
	}
}

// recountOverflow is for the records of earlier runs, which do not say whether they have overflowed. If they exceed the
// quota, they would otherwise stop all writers until the hub has them.
func (j *Journal) recountOverflow() {
	if j.cfg.KeepFree <= 0 || j.live.Load() <= j.cfg.Quota {
		return
	}
	for i := len(j.old) - 1; i >= 0 && j.live.Load()-j.overflow > j.overflowFrom(); i-- {
		j.old[i].place.overflows = true
		j.overflow += int64(j.old[i].place.size)
	}
}

// Overflow returns the bytes of Live that do not count against the quota. While there are any, room is how many more the
// disk would take.
func (j *Journal) Overflow() (bytes, room int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.overflow == 0 {
		return 0, 0
	}
	return j.overflow, j.room.bytes.Load()
}
