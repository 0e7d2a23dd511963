package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// creates tells how many empty files a hub of one node makes, durable when they are answered; create-rate is
// that of three.
func (b *bench) creates(ctx context.Context) error {
	b.say("creates")
	t := &table{title: "Creates of empty files, durable when answered", heads: []string{"what", "files/s"}}
	b.report.tables = append(b.report.tables, t)
	t.add(fmt.Sprintf("below the front ends, %d callers", makers), number(b.made))
	for _, x := range []struct{ name, dir string }{
		{fmt.Sprintf("FUSE at the hub, each with fsync of file and folder, %d callers", writers), b.mount(b.hub)},
		{fmt.Sprintf("the local file system, each with fsync of file and folder, %d callers", writers), b.local},
	} {
		dir := filepath.Join(x.dir, "made")
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		rate, err := perSecondOf(ctx, b.cfg.Least, writers, func(_ context.Context, i int) error {
			return create(filepath.Join(dir, fmt.Sprint("f", i)))
		})
		if err != nil {
			return err
		}
		t.add(x.name, number(rate))
	}
	return nil
}

// create makes an empty file, durably.
func create(name string) error {
	fd, err := again(func() (int, error) {
		return unix.Open(name, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY|unix.O_CLOEXEC, 0o644)
	})
	if err != nil {
		return fmt.Errorf("create %s: %w", name, err)
	}
	defer unix.Close(fd)
	if err := fsync(fd); err != nil {
		return err
	}
	dir, err := open(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer unix.Close(dir)
	return fsync(dir)
}

func fsync(fd int) error {
	_, err := again(func() (int, error) { return 0, unix.Fsync(fd) })
	return err
}
