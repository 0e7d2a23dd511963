package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric"
)

// cost measures bucket-requests: the requests to the bucket for small files, which nobody syncs, and for a large file
// that is read where nothing of it is cached. Both are counts, so they depend on no clock but the
// spoke's patience with a file that comes alone.
func (b *bench) cost(ctx context.Context) error {
	b.say("requests to the bucket")
	dir := filepath.Join(b.dir, "cost")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	perTiB, err := b.ingest(ctx, dir)
	if err != nil {
		return err
	}
	b.say("%.0f for a TiB of small files", perTiB)
	gets, err := coldRead(ctx, dir, int64(b.cfg.Scale*(1<<30)))
	if err != nil {
		return err
	}
	b.report.figure(figure{id: bucketRequests, what: "requests to the bucket", conditions: []condition{
		{what: "per TiB of files of 64 KiB on average", value: perTiB, unit: "requests/TiB", target: 90_000, most: true},
		{what: "GETs for a file of 1 GiB that is nowhere cached", value: gets, unit: "requests", target: 80, most: true},
	}})
	return nil
}

func openSite(ctx context.Context, dir string) (*node.LocalSite, fabric.FS, error) {
	site, err := node.Local(ctx, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, nil, err
	}
	p, err := site.Portals.Portal("main")
	if err != nil {
		return nil, nil, errors.Join(err, site.Close(ctx))
	}
	return site, p.As(fabric.Root()), nil
}

// store writes a file of noise.
func store(ctx context.Context, fs fabric.FS, name string, size int64, seed uint64) error {
	a, _, err := fs.Make(ctx, fs.Root(), name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	if err != nil {
		return err
	}
	f, err := fs.Open(ctx, a.Ino, fabric.OpenWrite)
	if err != nil {
		return err
	}
	p := make([]byte, min(size, 1<<20))
	for off := int64(0); off < size; off += int64(len(p)) {
		p = p[:min(int64(len(p)), size-off)]
		noise(p, seed+uint64(off)<<20)
		if _, _, err := f.WriteAt(ctx, p, off); err != nil {
			return errors.Join(err, f.Close(ctx))
		}
	}
	return f.Close(ctx)
}

// ingest writes small files and counts the requests until the last one is in the bucket.
func (b *bench) ingest(ctx context.Context, dir string) (perTiB float64, err error) {
	site, fs, err := openSite(ctx, dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, site.Close(ctx)) }()
	rng := rand.New(rand.NewPCG(1, 15))
	sizes, total := make([]int64, max(int(b.cfg.Scale*8192), 1)), int64(0)
	for i := range sizes {
		sizes[i] = 17<<10 + rng.Int64N(94<<10)
		total += sizes[i]
	}
	before := site.Hub.Requests().All()
	if err := each(ctx, writers, len(sizes), func(ctx context.Context, _, i int) error {
		return store(ctx, fs, fmt.Sprint("small", i), sizes[i], uint64(i))
	}); err != nil {
		return 0, err
	}
	for site.Dirty() > 0 {
		time.Sleep(10 * time.Millisecond)
	}
	return float64(site.Hub.Requests().All()-before) * (1 << 40) / float64(total), nil
}

// coldRead counts the GETs for a file, as if it had 1 GiB.
func coldRead(ctx context.Context, dir string, size int64) (gets float64, err error) {
	site, fs, err := openSite(ctx, dir)
	if err != nil {
		return 0, err
	}
	if err := errors.Join(store(ctx, fs, "large", size, 1<<50), site.Close(ctx)); err != nil {
		return 0, err
	}
	if site, _, err = openSite(ctx, dir); err != nil { // a hub that has nothing in memory
		return 0, err
	}
	defer func() { err = errors.Join(err, site.Close(ctx)) }()
	cold, err := site.Join(ctx, "cold")
	if err != nil {
		return 0, err
	}
	p, err := cold.Site.Portal("main")
	if err != nil {
		return 0, err
	}
	fs = p.As(fabric.Root())
	a, err := fs.Lookup(ctx, fs.Root(), "large")
	if err != nil {
		return 0, err
	}
	before := site.Hub.Requests().Gets
	f, err := fs.Open(ctx, a.Ino, fabric.OpenRead)
	if err != nil {
		return 0, err
	}
	defer f.Close(ctx)
	buf := make([]byte, 1<<20)
	for off := int64(0); off < size; {
		n, err := f.ReadAt(ctx, buf, off)
		if err != nil || n == 0 {
			return 0, errors.Join(err, fmt.Errorf("the large file ends at %d", off))
		}
		off += int64(n)
	}
	return float64(site.Hub.Requests().Gets-before) * (1 << 30) / float64(size), nil
}
