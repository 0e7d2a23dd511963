package transfer

import "sync"

// DirectRead connects the code that verifies fetched blobs with the direct read that may have delivered them. It lasts for a
// fetch and its repetitions. A nil DirectRead allows every direct read.
type DirectRead struct {
	mu         sync.Mutex // guards the fields below
	onMismatch func()     // nil if no direct read has begun
	hubOnly    bool
}

// Allowed reports whether the fetch may still read the bucket.
func (d *DirectRead) Allowed() bool {
	if d == nil {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.hubOnly
}

// Begin records a direct read, which is told of the first mismatch.
func (d *DirectRead) Begin(onMismatch func()) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.onMismatch = onMismatch
}

// Mismatch reports that a fetched blob failed verification. Repetitions then go to the hub, which can repair a pack.
func (d *DirectRead) Mismatch() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.onMismatch != nil && !d.hubOnly {
		d.onMismatch()
	}
	d.hubOnly = true
}
