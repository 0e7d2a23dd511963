package regions

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
)

// writer appends random records of one size to a file of its own.
type writer struct {
	site         *site
	portal, name string
	size         int
	chance       *rand.ChaCha8
	records      []record
	errors       []error // that it has got from a living spoke
}

type record struct {
	data            []byte
	off             int64
	written, synced time.Time // synced is zero unless fsync has succeeded
}

func (r record) isIn(content []byte) bool {
	return r.off <= int64(len(content)) && bytes.HasPrefix(content[r.off:], r.data)
}

// start writes until stop ends or the spoke is killed. Like a job, it opens the file again after an error.
func (w *writer) start(stop context.Context) {
	fs := w.site.mount(w.portal)
	life := w.site.life
	w.site.busy.Go(func() {
		for stop.Err() == nil && retry.Sleep(life, time.Second) {
			if err := w.appendUntil(stop, life, fs); err != nil && life.Err() == nil {
				w.errors = append(w.errors, err)
			}
		}
	})
}

func (w *writer) appendUntil(stop, life context.Context, fs fabric.FS) error {
	f, err := open(life, fs, w.name)
	if err != nil {
		return err
	}
	defer f.Close(life)
	for stop.Err() == nil {
		if err := w.append(life, f); err != nil {
			return err
		}
		retry.Sleep(life, time.Duration(w.chance.Uint64()%uint64(2*time.Second)))
	}
	return nil
}

func open(ctx context.Context, fs fabric.FS, name string) (fabric.File, error) {
	a, err := fs.Lookup(ctx, fs.Root(), name)
	if errors.Is(err, fabric.NotExist) {
		a, _, err = fs.Make(ctx, fs.Root(), name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	}
	if err != nil {
		return nil, err
	}
	return fs.Open(ctx, a.Ino, fabric.OpenWrite)
}

func (w *writer) append(ctx context.Context, f fabric.File) (err error) {
	r := record{data: make([]byte, w.size), written: time.Now()}
	w.chance.Read(r.data)
	if r.off, _, err = f.Append(ctx, r.data); err != nil {
		return err
	}
	if err = errors.Join(f.Sync(ctx), ctx.Err()); err == nil {
		r.synced = time.Now()
	}
	w.records = append(w.records, r)
	return err
}

// foreignAt returns the first offset at which content has something that the writer did not put there, or -1.
func (w *writer) foreignAt(content []byte) int {
	for off := 0; off < len(content); off += w.size {
		if !slices.ContainsFunc(w.records, func(r record) bool { return r.off == int64(off) && r.isIn(content) }) {
			return off
		}
	}
	return -1
}
