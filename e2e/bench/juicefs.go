package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
)

// juiceRates is what JuiceFS does in a second; 0: it was not measured.
type juiceRates struct {
	near, far float64 // files of a second epoch, beside its metadata and 40 ms from it
	creates   float64
}

// maxFarFiles bounds an epoch of JuiceFS over the link, where each file takes several round trips.
const maxFarFiles = 200

// juiceFS measures JuiceFS for warm-small-files, create-rate and remote-small-files, if it and Redis are on the PATH. Its
// caches are as it comes, its objects in a local folder, and its metadata in one Redis that syncs each change.
func (b *bench) juiceFS(ctx context.Context) (err error) {
	if !b.cfg.Peers || !hasJuiceFS() || b.unlinked != nil {
		return nil
	}
	b.say("JuiceFS")
	addr := b.home.Addr + ":6379" // in a network of our own
	redis, err := b.peer(ctx, "redis", nil, addr, "redis-server", "--bind", b.home.Addr, "--protected-mode", "no",
		"--dir", b.dir, "--save", "", "--appendonly", "yes", "--appendfsync", "always")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, redis.kill()) }()
	url := "redis://" + addr + "/1"
	format, err := b.start("juicefs-format", b.home, nil,
		"juicefs", "format", "--storage", "file", "--bucket", b.dir+"/juicefs/", "--trash-days", "0", url, portal)
	if err != nil {
		return err
	}
	if err := format.Wait(); err != nil {
		return format.Explain(err)
	}
	if err := b.withJuiceFS(ctx, "juicefs-near", b.home, url, b.juiceNear); err != nil {
		return err
	}
	if _, err := b.link.set(shaped(shortRTT, b.cfg.Mbit)); err != nil {
		return err
	}
	if err := b.withJuiceFS(ctx, "juicefs-far", b.far, url, b.juiceFar); err != nil {
		return err
	}
	t := &table{title: "JuiceFS, through its mount", heads: []string{"what", "files/s"}}
	t.add("small files, 8 readers, warm, pages dropped", number(b.juice.near))
	t.add("the same, 40 ms from its Redis", number(b.juice.far))
	t.add(fmt.Sprintf("durable creates, %d callers", makers), number(b.juice.creates))
	b.report.tables = append(b.report.tables, t)
	return nil
}

// withJuiceFS mounts the volume at a site for one measurement.
func (b *bench) withJuiceFS(ctx context.Context, name string, at *site, url string, measure func(context.Context, mounted) error) error {
	m := mounted{filepath.Join(b.dir, name+"-mnt"), 1 << 20, filepath.Join(b.dir, name)}
	n, err := b.start(name, at, nil, "juicefs", "mount", "--no-usage-report", "--no-bgjob", "--backup-meta", "0",
		"--cache-dir", m.cache, "--cache-size", "100G", "--free-space-ratio", "0.01", url, m.dir)
	if err != nil {
		return err
	}
	if err = n.appears(ctx, filepath.Join(m.dir, ".stats")); err == nil {
		err = measure(ctx, m)
	}
	unix.Unmount(m.dir, unix.MNT_DETACH)
	return errors.Join(err, n.kill())
}

func (b *bench) juiceNear(ctx context.Context, m mounted) (err error) {
	if err := b.copyTo(ctx, m.dir, b.data.quarter()); err != nil {
		return err
	}
	if b.juice.near, err = warmRate(ctx, m, b.data.quarter(), 8, pass.rate); err != nil {
		return err
	}
	folder := func(i int) string { return filepath.Join(m.dir, fmt.Sprint("d", i%makerDirs)) }
	for i := range makerDirs {
		if err := os.Mkdir(folder(i), 0o755); err != nil {
			return err
		}
	}
	b.juice.creates, err = perSecondOf(ctx, b.cfg.Least, makers, func(_ context.Context, i int) error {
		_, err := again(func() (int, error) {
			return 0, unix.Mknod(filepath.Join(folder(i), fmt.Sprint("f", i)), unix.S_IFREG|0o644, 0)
		})
		return err
	})
	return err
}

func (b *bench) juiceFar(ctx context.Context, m mounted) (err error) {
	files := b.data.quarter()
	b.juice.far, err = warmRate(ctx, m, files[:min(len(files), maxFarFiles)], 8, pass.rate)
	return err
}

func hasJuiceFS() bool {
	_, noJuice := exec.LookPath("juicefs")
	_, noRedis := exec.LookPath("redis-server")
	return noJuice == nil && noRedis == nil
}

// formatJuiceFS makes a volume in MinIO, and starts its Redis, which syncs each change.
func (b *bench) formatJuiceFS(ctx context.Context, store *objectStore, dir string) (redis *process, addr string, err error) {
	if addr, err = harness.FreeAddr(); err != nil {
		return nil, "", err
	}
	host, port, _ := net.SplitHostPort(addr)
	redis, err = b.start("redis", nil, nil, "redis-server", "--bind", host, "--port", port,
		"--dir", dir, "--save", "", "--appendonly", "yes", "--appendfsync", "always")
	if err != nil {
		return nil, "", err
	}
	if err := reachable(ctx, redis, addr); err != nil {
		return nil, "", errors.Join(err, redis.kill())
	}
	format := exec.CommandContext(ctx, "juicefs", "format", "--storage", "minio", "--bucket", store.Endpoint+"/juicefs",
		"--access-key", peerCred, "--secret-key", peerCred, "--trash-days", "0", "redis://"+addr+"/1", portal)
	if out, err := format.CombinedOutput(); err != nil {
		return nil, "", errors.Join(fmt.Errorf("juicefs format: %w: %s", err, out), redis.kill())
	}
	return redis, addr, nil
}

// withJuiceFSOnMinIO calls measure with a mount of JuiceFS in its default settings, or with "" if there is none.
func (t *transfers) withJuiceFSOnMinIO(ctx context.Context, measure func(dir string) error) error {
	if !t.cfg.Peers || !hasJuiceFS() {
		return measure("")
	}
	redis, addr, err := t.formatJuiceFS(ctx, t.store, t.dir)
	if err != nil {
		return err
	}
	dir := filepath.Join(t.dir, "juicefs-mnt")
	err = t.withMount(ctx, "juicefs", dir, ".stats", func() error { return measure(dir) },
		"juicefs", "mount", "--no-usage-report", "--no-bgjob", "--backup-meta", "0",
		"--cache-dir", filepath.Join(t.dir, "juicefs"), "redis://"+addr+"/1", dir)
	return errors.Join(err, redis.kill())
}
