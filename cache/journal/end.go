package journal

// Records are written one after another, because a crash may tear only the journal's end. Whoever changes that end holds
// endMu as well as mu, and releases mu while it waits for the disk. So uploads and readers do not queue behind writers.

// endLock locks endMu and mu.
type endLock struct{ j *Journal }

func (j *Journal) end() endLock { return endLock{j} }

func (l endLock) Lock() {
	l.j.endMu.Lock()
	l.j.mu.Lock()
}

func (l endLock) Unlock() {
	l.j.mu.Unlock()
	l.j.endMu.Unlock()
}

// await runs I/O for the lock's holder. The last segment stays as it is meanwhile, but older ones may go.
func (l endLock) await(io func() error) error {
	l.j.mu.Unlock()
	defer l.j.mu.Lock()
	return io()
}
