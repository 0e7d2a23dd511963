package spoke

import "github.com/spokefs/spokefs/internal/base/invariant"

// lastSeq returns the journal sequence number of the file's newest write.
func (f *file) lastSeq() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.seq
}

// assertPublished checks, before a sync is acknowledged, that no write up to seq is still only in the journal.
func (f *file) assertPublished(seq uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.records) > 0 && f.records[0].seq <= seq {
		invariant.Violated("sync of inode %#x up to journal record %d left record %d unpublished", uint64(f.ino), seq, f.records[0].seq)
	}
}
