package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/admin"
)

const (
	defaultJournal = 4 << 30
	// overflowParts is how many checkpoints of the usual size fill the default journal ten times.
	overflowParts = 10 * defaultJournal / (checkpointWriters * checkpointShard)
)

// overflow measures a checkpoint of ten times the journal's size with durable=spoke, behind a slow link. That is at scale 1:
// the journal keeps its default, because a limit that is set is never exceeded.
func (b *bench) overflow(ctx context.Context) error {
	title := fmt.Sprintf("a checkpoint of %s times the journal, with durable=spoke over %s", number(10*b.cfg.Scale), trainLink)
	return b.withTransfers(ctx, "Saving "+title, []string{journalOverflow}, func(t *transfers, ctx context.Context) error {
		files := t.payloads(image, checkpointWriters, checkpointShard)
		c := condition{what: "against the local disk", unit: "ratio", target: 0.7}
		defer func() { t.report.figure(figure{id: journalOverflow, what: title, conditions: []condition{c}}) }()
		var st unix.Statfs_t
		if err := unix.Statfs(t.dir, &st); err != nil {
			return err
		}
		if room := (int64(st.Bavail) - int64(st.Blocks)/10) * st.Bsize; room < (overflowParts+4)*bytesOf(filesOf(files)) {
			c.absent = "the disk has no room for it"
			return nil
		}
		dir := filepath.Join(t.dir, "local")
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		disk, err := saveParts(ctx, dir, files)
		if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
			return err
		}
		ours, err := t.saveAtSpoke(ctx, files)
		t.row("local disk", metered{pass: disk})
		t.row("spokefs", metered{pass: ours})
		c.value = ours.mb() / disk.mb()
		return err
	})
}

// saveAtSpoke kills its spoke afterwards, because publishing would take many minutes.
func (t *transfers) saveAtSpoke(ctx context.Context, files []payload) (pass, error) {
	spoke, err := t.spoke(ctx, nil, fmt.Sprintf("wan = %q", trainLink))
	if err != nil {
		return pass{}, err
	}
	dir := t.mount(spoke) + "-spoke"
	defer func() {
		unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH)
		unix.Unmount(t.mount(spoke), unix.MNT_FORCE|unix.MNT_DETACH)
		spoke.Kill()
		t.all = slices.DeleteFunc(t.all, func(p *process) bool { return p == spoke })
	}()
	if err := spoke.admin.Mount(ctx, admin.Mount{Portal: writeBackPortal, Dir: dir}); err != nil {
		return pass{}, err
	}
	return saveParts(ctx, dir, files)
}

// saveParts saves the files overflowParts times in a new directory, each time with other chunks, and verifies the last.
func saveParts(ctx context.Context, parent string, files []payload) (total pass, err error) {
	dir, err := os.MkdirTemp(parent, "step")
	if err != nil {
		return total, err
	}
	for part := range uint64(overflowParts) {
		for i, f := range files {
			f.path = fmt.Sprintf("part%d-%d", part, i)
			for at := 0; at+8 <= len(f.bytes); at += 8 << 10 {
				binary.LittleEndian.PutUint64(f.bytes[at:], part)
			}
		}
		saved, err := save(ctx, dir, files)
		if err != nil {
			return total, err
		}
		total.bytes += saved.bytes
		total.seconds += saved.seconds
	}
	for _, f := range files {
		f.sum = xxh3.Hash128(f.bytes)
	}
	_, err = readAll(ctx, mounted{dir: dir, size: 1 << 20}, filesOf(files), 1)
	return total, err
}
