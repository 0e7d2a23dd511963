package sim

import (
	"encoding/binary"

	"github.com/spokefs/spokefs/fabric"
)

// last syncs and reads everything at a node, as any other client would.
func (w *world) last(c *client, n *node) error {
	p, fs := c.at()
	for _, f := range w.files {
		if err := fs.Sync(p.ctx, f.ino); err != nil {
			return err
		}
	}
	for _, f := range w.files {
		c.read(p, fs, f)
	}
	for i := range objects {
		c.object(p, fs, i)
	}
	for i, tree := range w.trees() {
		if i%len(w.nodes) != n.i {
			continue
		}
		if err := c.visit(p, fs, tree); err != nil {
			return err
		}
	}
	if w.ledger != nil {
		if err := w.checkLedger(p, fs); err != nil {
			return err
		}
	}
	return w.counted(p, fs)
}

// counted checks that every synced record is in the log, and that none appears twice.
func (w *world) counted(p *process, fs fabric.FS) error {
	h, err := fs.Open(p.ctx, w.log.ino, fabric.OpenRead)
	if err != nil {
		return err
	}
	defer h.Close(p.ctx)
	data := make([]byte, 64<<10)
	n, err := h.ReadAt(p.ctx, data, 0)
	if err != nil {
		return err
	}
	times := map[uint64]int{}
	for at := 0; at+8 <= n; at += 8 {
		times[binary.LittleEndian.Uint64(data[at:])]++
	}
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	for record, synced := range w.log.all {
		if n := times[record]; n > 1 || synced && n == 0 {
			w.fail("record %x, synced %v, is in the log %d times", record, synced, n)
		}
		delete(times, record)
	}
	if len(times) > 0 || n%8 != 0 {
		w.fail("the log has %d bytes, and %d records that nobody wrote", n, len(times))
	}
	return nil
}
