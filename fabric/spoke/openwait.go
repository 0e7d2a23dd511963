package spoke

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/prefetch"
)

// lookupToOpen is the longest that an open is taken to belong to the lookup before it.
const lookupToOpen = time.Second

// openWait is a call to the hub that a program has waited for to open a file. A lookup can bring the file's content, so
// that neither the open nor the reads after it wait.
type openWait struct {
	began, ended fabric.Instant
	bytes        int64 // of the content that came with the reply
}

// noteLookupWait leaves a lookup's wait for the open that may follow.
func (m *metaCache) noteLookupWait(found *namespace.Found, began, ended fabric.Instant) {
	n := m.inodes[found.Inode.Ino]
	if n == nil || found.Inode.Type != fabric.TypeFile {
		return
	}
	n.lookupWait = &openWait{began, ended, int64(len(found.Inode.Content.Inline))}
	for _, b := range found.Blobs {
		n.lookupWait.bytes += int64(b.Ref.Len)
	}
}

// takeLookupWait returns the wait of the lookup that has led to an open, or nil.
func (n *inode) takeLookupWait(opened fabric.Instant) *openWait {
	w := n.lookupWait
	n.lookupWait = nil
	if w == nil || opened.Sub(w.ended) > lookupToOpen {
		return nil
	}
	return w
}

// observeOpen reports an open. w is nil if it has not waited.
func (pf *prefetcher) observeOpen(a prefetch.Access, w *openWait) {
	pf.prefetch.Observe(&a)
	if w != nil {
		a.Op, a.Hit = prefetch.Wait, prefetch.Miss
		a.Waited, a.Missing = w.ended.Sub(w.began), w.bytes
		pf.counters.waitedFor(a.Waited)
		pf.prefetch.Observe(&a)
	}
}
