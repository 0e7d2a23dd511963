package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/system"
)

// transfers is one run of a step such as "write" or "link": a hub on MinIO, and spokes that move large amounts of data.
type transfers struct {
	*bench // with a hub and spokes of its own
	store  *objectStore
	table  *table
	seed   uint64 // of the last file, so that no two share content
}

// withTransfers starts MinIO and a hub on it, and calls measure. Without MinIO it reports the figures as unmeasured.
func (b *bench) withTransfers(
	ctx context.Context, title string, figures []string, measure func(*transfers, context.Context) error,
) error {
	if os.Getenv("SPOKEFS_MINIO") == "" {
		for _, id := range figures {
			b.report.figure(figure{id: id, what: title, conditions: []condition{{unit: "ratio", absent: "SPOKEFS_MINIO is not set"}}})
		}
		return nil
	}
	results := &table{title: title, heads: []string{"what", "MB/s", "spoke, CPU s/GB", "hub, CPU s/GB"}}
	b.report.tables = append(b.report.tables, results)
	return b.withHubOnMinIO(ctx, results, measure)
}

// withHubOnMinIO is withTransfers once there is a table for the results. It removes the bucket afterwards.
func (b *bench) withHubOnMinIO(ctx context.Context, results *table, measure func(*transfers, context.Context) error) (err error) {
	dir, err := os.MkdirTemp(b.dir, "t")
	if err != nil {
		return err
	}
	t := &transfers{bench: &bench{cfg: b.cfg, dir: dir, data: b.data, report: b.report}, table: results}
	defer func() {
		b.peaks = append(b.peaks, t.peaks...)
		err = errors.Join(err, t.stopAll())
		if t.store != nil {
			t.store.stop() // before its directory is removed
		}
		err = errors.Join(err, t.close())
	}()
	if t.store, err = t.startMinIO(ctx, os.Getenv("SPOKEFS_MINIO"), dir); err != nil {
		return err
	}
	config := fmt.Sprintf("[hub]\ndata = %q\nlisten = \"127.0.0.1:0\"\n[hub.bucket]\n%s\n",
		filepath.Join(dir, "hub"), t.store.hubBucket)
	if t.hub, err = run(ctx, t.cfg.Binary, dir, "hub", nil, config, "hub"); err != nil {
		return err
	}
	t.all = append(t.all, t.hub)
	if err := t.hub.admin.CreateNamespace(ctx, portal); err != nil {
		return err
	}
	for _, p := range []system.Portal{{Name: portal}, {Name: writeBackPortal, DurableAtSpoke: true}} {
		p.Namespace, p.Path = portal, "/"
		if err := t.hub.admin.SetPortal(ctx, p); err != nil {
			return err
		}
	}
	return measure(t, ctx)
}

// writeBackPortal shows the same files with durable=spoke.
const writeBackPortal = portal + "-spoke"

// payload is a file whose bytes are in memory, as a checkpoint's are.
type payload struct {
	*file
	bytes []byte
}

// payloads returns n files that the hub has never seen. size is at scale 1.
func (t *transfers) payloads(k kind, n int, size int64) []payload {
	out := make([]payload, n)
	for i := range out {
		t.seed++
		f := &file{path: fmt.Sprint("large", t.seed), size: max(int64(float64(size)*t.cfg.Scale), 1<<20), seed: t.seed, kind: k}
		out[i] = f.inMemory()
	}
	return out
}

func filesOf(payloads []payload) (out []*file) {
	for _, p := range payloads {
		out = append(out, p.file)
	}
	return out
}

// save writes each file from its own thread, syncs it and renames it, as a checkpoint is saved.
func save(ctx context.Context, dir string, files []payload) (pass, error) {
	began := time.Now()
	err := each(ctx, len(files), len(files), func(_ context.Context, _, i int) error {
		name := filepath.Join(dir, files[i].path)
		f, err := os.Create(name + ".tmp")
		if err != nil {
			return err
		}
		for rest := files[i].bytes; len(rest) > 0 && err == nil; {
			var n int
			n, err = f.Write(rest[:min(len(rest), 4<<20)])
			rest = rest[n:]
		}
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
		return os.Rename(name+".tmp", name)
	})
	return pass{files: len(files), bytes: bytesOf(filesOf(files)), seconds: time.Since(began).Seconds()}, err
}

// metered is a transfer with the CPU time that it cost, in seconds per GB.
type metered struct {
	pass
	spoke, hub float64
}

func (m metered) cpu() float64 { return m.spoke + m.hub }

// meter runs a transfer at a spoke, and waits until the hub has everything.
func (t *transfers) meter(ctx context.Context, spoke *process, transfer func() (pass, error)) (m metered, err error) {
	sample := func(sign float64) error {
		s, spokeErr := spoke.cpu()
		h, hubErr := t.hub.cpu()
		m.spoke, m.hub = m.spoke+sign*s, m.hub+sign*h
		return errors.Join(spokeErr, hubErr)
	}
	unix.Sync() // or the disk would write what earlier transfers have left during this one
	if err := errors.Join(t.touchMemory(), sample(-1)); err != nil {
		return m, err
	}
	if m.pass, err = transfer(); err != nil {
		return m, err
	}
	err = errors.Join(spoke.settled(ctx), sample(1))
	gb := float64(m.bytes) / 1e9
	m.spoke, m.hub = m.spoke/gb, m.hub/gb
	return m, err
}

func (t *transfers) row(what string, m metered) {
	cells := []string{number(m.mb()), "", ""}
	if m.cpu() > 0 {
		cells[1], cells[2] = number(m.spoke), number(m.hub)
	}
	t.table.add(what, cells...)
	t.say("%s: %q", what, cells)
}

// touchedMemory is about what the copies of one checkpoint take in the page cache, at scale 1.
const touchedMemory = 6 << 30

// touchMemory uses that much memory and frees it. A virtual machine pays far more for a page that its host has not
// mapped yet, so without this a transfer would be faster for running just after another one was deleted.
func (b *bench) touchMemory() error {
	n := int(touchedMemory * min(b.cfg.Scale, 1))
	pages, err := unix.Mmap(-1, 0, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return fmt.Errorf("map %d bytes: %w", n, err)
	}
	for i := 0; i < n; i += os.Getpagesize() {
		pages[i] = 1
	}
	return unix.Munmap(pages)
}
