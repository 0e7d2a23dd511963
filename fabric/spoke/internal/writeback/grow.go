package writeback

import "sync/atomic"

// maxGrowth is how long a flush takes in new writes, as a multiple of Config.Linger. It bounds how late the earliest writes
// become durable and leave the journal.
const maxGrowth = 30

// growWithWrites lets a flush take in what is appended to the file meanwhile. Otherwise the link would be idle for several round
// trips between one flush and the next. Call end after the flush.
func (w *Writer) growWithWrites(fl *flush) (end func()) {
	deadline := w.Now().Add(maxGrowth * w.cfg.Linger)
	isAwaited := false
	fl.Version.Grow = func(cut int64) bool { // the upload calls this when it nears the end of the version
		if isAwaited || w.Now() > deadline {
			return false
		}
		isAwaited = fl.File.Waiters.Load() > 0 // this last step includes what they wait for
		more := fl.Grow(cut)
		return more && !isAwaited
	}
	var stored atomic.Int64
	fl.Stored = func(bytes int) {
		if w.Now() <= deadline {
			stored.Add(int64(bytes))
			w.storedByGrowing.Add(int64(bytes))
		}
	}
	return func() { w.storedByGrowing.Add(-stored.Swap(0)) }
}
