package sim

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// ledger is a file that clients read and extend under an exclusive lock. They do not append: a client that has missed
// another's record writes over it.
type ledger struct {
	ino  fabric.Ino
	lock fabric.Ino // the ledger itself, or a file beside it

	mu       sync.Mutex // guards promised
	promised []uint32   // records for which an fsync or an unlock has succeeded
}

// recordSize is the size of a record in the ledger.
const recordSize = 4

// furnishLedger makes the ledger and its lock file.
func (w *world) furnishLedger() (err error) {
	fs := w.nodes[0].running(w.ctx).portal.As(fabric.Root())
	l := &ledger{}
	l.ino, err = w.furnished(fs, "ledger", fabric.TypeFile)
	l.lock = l.ino
	if err == nil && w.seed%4 == 0 {
		l.lock, err = w.furnished(fs, "ledger.lock", fabric.TypeFile)
	}
	w.ledger = l
	return err
}

// keepLedger is the client at a node that adds records until a given time.
func (w *world) keepLedger(n *node, until time.Time) {
	r := w.chance.of("ledger", n.i)
	for count := uint32(1); time.Now().Before(until) && pause(w.ctx, w.ledgerPause(r)); count++ {
		p := n.running(w.ctx)
		record := uint32(n.i)<<16 | count
		if p == nil || !w.addRecord(p, r, record) {
			continue
		}
		w.chance.happened("ledger", record)
		w.ledger.mu.Lock()
		w.ledger.promised = append(w.ledger.promised, record)
		w.ledger.mu.Unlock()
	}
}

// ledgerPause returns the time before a client's next record. In half of the seeds with locks, clients work in bursts, so that a
// node is often alone for long enough to cache the lock.
func (w *world) ledgerPause(r *rand.Rand) time.Duration {
	if w.seed%8 >= 4 && r.IntN(3) == 0 {
		return between(r, time.Second, 20*time.Second)
	}
	return between(r, time.Millisecond, time.Second)
}

// addRecord adds one record, checks that nothing else changes the ledger under the lock, and reports whether the record must
// last.
func (w *world) addRecord(p *process, r *rand.Rand, record uint32) (promised bool) {
	fs := p.portal.As(fabric.Cred{Commit: fabric.CommitSync})
	atStart, hasLostSession := p.node.loss(), w.watchSession(p.node)
	succeeds := func(what string, err error) bool {
		if err != nil && !hasLostSession() {
			w.checkError(p, atStart, what, err)
		}
		return err == nil
	}
	data, err := fs.Open(p.ctx, w.ledger.ino, fabric.OpenRead|fabric.OpenWrite)
	if !succeeds("open", err) {
		return false
	}
	defer data.Close(p.ctx)
	lock := fabric.Lock{Kind: fabric.LockFlock, Exclusive: true, Owner: uint64(record)}
	if lock.File, err = fs.Open(p.ctx, w.ledger.lock, fabric.OpenRead); !succeeds("open", err) {
		return false
	}
	defer lock.File.Close(p.ctx)
	before := p.node.loss()
	if !succeeds("lock", fs.Lock(p.ctx, w.ledger.lock, lock)) {
		return false
	}
	old, err := readLedger(p, data)
	pause(p.ctx, between(r, time.Millisecond, 500*time.Millisecond))
	mine := binary.LittleEndian.AppendUint32(old, record)
	if err == nil {
		_, _, err = data.WriteAt(p.ctx, mine[len(old):], int64(len(old)))
	}
	written := succeeds("write", err)
	pause(p.ctx, between(r, time.Millisecond, time.Second))
	synced := written && r.IntN(2) == 0 && succeeds("fsync", data.Sync(p.ctx)) && p.ctx.Err() == nil
	seen, err := readLedger(p, data)
	heldThroughout := succeeds("unlock", fs.Unlock(p.ctx, w.ledger.lock, lock)) && p.ctx.Err() == nil && p.node.loss() == before
	if heldThroughout && written && err == nil && !bytes.Equal(seen, mine) {
		w.fail("the ledger changed under the lock of %s: it is %x, and should be %x", p.node.name, seen, mine)
	}
	return synced || written && heldThroughout
}

func readLedger(p *process, f fabric.File) ([]byte, error) {
	data := make([]byte, 8<<10)
	n, err := f.ReadAt(p.ctx, data, 0)
	return data[:n], err
}

// checkLedger checks that no promised record was lost or written over.
func (w *world) checkLedger(p *process, fs fabric.FS) error {
	f, err := fs.Open(p.ctx, w.ledger.ino, fabric.OpenRead)
	if err != nil {
		return err
	}
	defer f.Close(p.ctx)
	data, err := readLedger(p, f)
	if err != nil {
		return err
	}
	there := map[uint32]bool{}
	for record := range slices.Chunk(data, recordSize) {
		there[binary.LittleEndian.Uint32(record)] = true
	}
	for _, record := range w.ledger.promised {
		if !there[record] {
			w.fail("record %x was written under the lock, and is not in the ledger", record)
		}
	}
	return nil
}
