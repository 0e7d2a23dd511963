package smb

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// Samba reads the extended attributes of each entry that it lists, one after the other, and a listing from the hub does
// not have them. So when it asks for one entry's, those of its neighbours are fetched at the same time. Samba also reads
// directories to match a name in any case, which must not fetch anything.

const (
	batchSize = 128     // entries whose attributes are fetched together
	maxListed = 1 << 16 // entries that a share remembers
)

// listedFiles has the entries of recent listings. It is safe for concurrent use.
type listedFiles struct {
	mu      sync.Mutex // guards batches, and what is in it
	batches map[fabric.Ino]*listedBatch
}

type listedBatch struct{ inos []fabric.Ino }

// add puts an entry into a batch, or into a new one if that is nil or full. It returns the batch for the next entry.
func (l *listedFiles) add(batch *listedBatch, ino fabric.Ino) *listedBatch {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.batches == nil || len(l.batches) >= maxListed {
		l.batches = map[fabric.Ino]*listedBatch{}
	}
	if batch == nil || len(batch.inos) == batchSize {
		batch = &listedBatch{}
	}
	batch.inos = append(batch.inos, ino)
	l.batches[ino] = batch
	return batch
}

// take returns the entries that were listed with one, and forgets them.
func (l *listedFiles) take(ino fabric.Ino) (inos []fabric.Ino) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if batch := l.batches[ino]; batch != nil {
		inos, batch.inos = batch.inos, nil
	}
	for _, other := range inos {
		delete(l.batches, other)
	}
	return inos
}

// fetchWith starts to bring the extended attributes of the entries that were listed with one into the node's cache. It
// does not wait, since one of them may be held by a site that is away.
func (l *listedFiles) fetchWith(fs fabric.FS, ino fabric.Ino) {
	for _, other := range l.take(ino) {
		if other == ino {
			continue
		}
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), fabric.Stuck)
			defer cancel()
			fs.ListXattr(ctx, other) // Samba's own call reports an error
		}()
	}
}
