package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
)

// With their defaults, rclone and JuiceFS would ask for metadata across the link again and again. They are set up as for a data set
// that never changes: read-only, and with metadata that is trusted for the whole run.

func (h *headline) onRclone(ctx context.Context) error {
	if err := h.loadBucket(ctx); err != nil {
		return err
	}
	link, err := newRelays(realLink)
	if err != nil {
		return err
	}
	defer link.close()
	addr, err := link.to(ctx, h.store.addr())
	if err != nil {
		return err
	}
	dir := filepath.Join(h.dir, "headline-rclone-mnt")
	return h.withMount(ctx, "headline-rclone", dir, torchFolder, func() error { return h.measure(ctx, "rclone mount", dir) },
		"rclone", "mount", ":s3:plain", dir, "--config", "/dev/null", "--read-only",
		"--s3-provider", "Minio", "--s3-endpoint", "http://"+addr, "--s3-region", "us-east-1",
		"--s3-access-key-id", peerCred, "--s3-secret-access-key", peerCred,
		"--vfs-cache-mode", "full", "--cache-dir", filepath.Join(h.dir, "headline-rclone"), "--vfs-cache-poll-interval", "1s",
		"--vfs-cache-max-size", fmt.Sprintf("%dB", h.cache), "--vfs-cache-max-age", "1000h",
		"--dir-cache-time", "1000h", "--use-server-modtime", "--vfs-fast-fingerprint", "--attr-timeout", "1h")
}

// onJuiceFS puts Redis beside the bucket, where the hub is too.
func (h *headline) onJuiceFS(ctx context.Context) (err error) {
	redis, addr, err := h.formatJuiceFS(ctx, h.store, h.local)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, redis.kill()) }()
	mount := func(site, meta, objects string, use func(dir string) error, options ...string) error {
		dir := filepath.Join(h.dir, site+"-mnt")
		args := append([]string{"mount", "--no-usage-report", "--no-bgjob", "--backup-meta", "0",
			"--bucket", "http://" + objects + "/juicefs", "--cache-dir", filepath.Join(h.dir, site), "--free-space-ratio", "0.01",
			"--attr-cache", "1h", "--entry-cache", "1h", "--dir-entry-cache", "1h", "--open-cache", "1h", "--open-cache-limit", "0",
		}, options...)
		return h.withMount(ctx, site, dir, ".stats", func() error { return use(dir) },
			"juicefs", append(args, "redis://"+meta+"/1", dir)...)
	}
	load := func(dir string) error { return h.copyTo(ctx, dir, h.files) }
	if err := mount("headline-juicefs-near", addr, h.store.addr(), load, "--cache-size", "0"); err != nil {
		return err
	}
	link, err := newRelays(realLink)
	if err != nil {
		return err
	}
	defer link.close()
	meta, metaErr := link.to(ctx, addr)
	objects, objectsErr := link.to(ctx, h.store.addr())
	if err := errors.Join(metaErr, objectsErr); err != nil {
		return err
	}
	train := func(dir string) error { return h.measure(ctx, "JuiceFS", dir) }
	return mount("headline-juicefs-far", meta, objects, train, "--read-only", "--cache-size", fmt.Sprint(h.cache>>20))
}
