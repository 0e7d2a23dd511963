package cache

import "github.com/spokefs/spokefs/storage/disk"

// The kernel lets gigabytes of dirty pages gather, and then writes them at once. Every fsync on that disk waits meanwhile,
// and with it the journal. So a long run of writes goes to the disk as it comes. A short one is left to the kernel, because
// the journal needs the disk at the same time.

const (
	writeBehindStep = 16 << 20
	writeBehindLag  = 32 // steps
)

// writeBehind remembers where the latest steps were written. Pool.mu guards it.
type writeBehind struct {
	clock   int64 // index.clock at the last step
	recent  []*segment
	running bool
}

// step takes a write to a segment, and returns the segment that is due for the disk, or nil.
func (w *writeBehind) step(seg *segment, clock int64) (due *segment) {
	if clock-w.clock < writeBehindStep || w.running {
		return nil
	}
	w.clock = clock
	w.recent = append(w.recent, seg)
	if len(w.recent) > writeBehindLag {
		due = w.recent[0]
		w.recent = w.recent[1:]
	}
	return due
}

// writeBehindLocked follows a write to a segment. No writer waits for the disk.
func (p *Pool) writeBehindLocked(seg *segment) {
	due := p.behind.step(seg, p.index.clock)
	if due == nil || due.removed || p.closed {
		return
	}
	p.behind.running = true
	p.background.Go(func() {
		if f, err := p.files.acquire(due, &due.data, disk.ReadWrite); err == nil {
			disk.StartSync(f)
			p.files.release(&due.data)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.behind.running = false
	})
}
