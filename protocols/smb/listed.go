package smb

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// Samba looks up each entry that it lists and reads its extended attributes, one after the other. The node has neither
// while it is reading a large directory from the hub. So when Samba asks for one entry's attributes, its neighbours are
// fetched at the same time. Samba also reads directories to match a name in any case, which must not fetch anything.

const (
	batchSize = 128     // entries whose attributes are fetched together
	maxListed = 1 << 16 // entries that a share remembers
)

// listedFiles has the entries of recent listings. It is safe for concurrent use.
type listedFiles struct {
	mu      sync.Mutex // guards batches, and what is in it
	batches map[fabric.Ino]*listedBatch
}

// listedBatch has neighbours in one directory.
type listedBatch struct {
	dir   fabric.Ino
	names map[fabric.Ino]string
}

// add puts an entry into a batch, or into a new one if that is nil, full or taken. It returns the batch for the next entry.
func (l *listedFiles) add(batch *listedBatch, dir fabric.Ino, e *fabric.Entry) *listedBatch {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.batches == nil || len(l.batches) >= maxListed {
		l.batches = map[fabric.Ino]*listedBatch{}
	}
	if batch == nil || batch.names == nil || len(batch.names) == batchSize {
		batch = &listedBatch{dir, map[fabric.Ino]string{}}
	}
	batch.names[e.Attr.Ino] = e.Name
	l.batches[e.Attr.Ino] = batch
	return batch
}

// take returns the entries that were listed with one, and forgets them.
func (l *listedFiles) take(ino fabric.Ino) (taken listedBatch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if batch := l.batches[ino]; batch != nil {
		taken = *batch
		batch.names = nil
	}
	for other := range taken.names {
		delete(l.batches, other)
	}
	return taken
}

// fetchWith starts to bring the entries that were listed with one into the node's cache. It does not wait, since one of
// them may be held by a site that is away. Samba's own calls report any errors.
func (l *listedFiles) fetchWith(fs fabric.FS, ino fabric.Ino) {
	batch := l.take(ino)
	for other, name := range batch.names {
		if other == ino {
			continue
		}
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), fabric.Stuck)
			defer cancel()
			fs.Lookup(ctx, batch.dir, name)
			fs.ListXattr(ctx, other)
		}()
	}
}
