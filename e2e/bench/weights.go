package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// weights measures a checkpoint of bf16 weights over a slow link, until it is in the bucket.
func (b *bench) weights(ctx context.Context) error {
	const title = "a checkpoint of bf16 weights over " + trainLink
	return b.withTransfers(ctx, "Saving "+title, []string{weightsWrite}, func(t *transfers, ctx context.Context) error {
		files := t.payloads(bf16, checkpointWriters, checkpointShard)
		spoke, err := t.spoke(ctx, nil, fmt.Sprintf("wan = %q", trainLink))
		if err != nil {
			return err
		}
		ours, err := t.meter(ctx, spoke, func() (pass, error) { return save(ctx, t.mount(spoke), files) })
		if err != nil {
			return err
		}
		t.row("spokefs", ours)
		sent, wanErr := spoke.wan(ctx)
		_, readErr := t.readCold(ctx, filesOf(files), checkpointWriters)
		juice, rclone, err := t.saveAtPeers(ctx, files)
		t.report.figure(figure{id: weightsWrite, what: title, conditions: []condition{
			{what: "WAN bytes against its size", value: float64(sent) / float64(ours.bytes), unit: "ratio", target: 0.72, most: true},
			versus("JuiceFS", ours.mb(), juice, 1.3),
			versus("rclone copy", ours.mb(), rclone, 1.3),
		}})
		return errors.Join(err, wanErr, readErr)
	})
}

// saveAtPeers returns the MB/s of JuiceFS and rclone over the same link, or 0 for one that is absent.
func (t *transfers) saveAtPeers(ctx context.Context, files []payload) (juice, rclone float64, err error) {
	link, err := newRelays(trainLink)
	if err != nil || !t.cfg.Peers {
		return 0, 0, err
	}
	defer link.close()
	objects, err := link.to(ctx, t.store.addr())
	if err == nil && hasJuiceFS() {
		juice, err = t.saveAtJuiceFS(ctx, link, objects, files)
	}
	if _, absent := exec.LookPath("rclone"); err == nil && absent == nil {
		rclone, err = t.copyWithRclone(ctx, objects, files)
	}
	return juice, rclone, err
}

func (t *transfers) saveAtJuiceFS(ctx context.Context, link *relays, objects string, files []payload) (float64, error) {
	redis, addr, err := t.formatJuiceFS(ctx, t.store, t.dir)
	if err != nil {
		return 0, err
	}
	defer redis.Kill()
	meta, err := link.to(ctx, addr)
	if err != nil {
		return 0, err
	}
	var saved pass
	dir := filepath.Join(t.dir, "juicefs-mnt")
	err = t.withMount(ctx, "juicefs", dir, ".stats", func() (err error) {
		saved, err = save(ctx, dir, files)
		return err
	}, "juicefs", "mount", "--no-usage-report", "--no-bgjob", "--backup-meta", "0", "--bucket", "http://"+objects+"/juicefs",
		"--cache-dir", filepath.Join(t.dir, "juicefs"), "redis://"+meta+"/1", dir)
	t.row("JuiceFS", metered{pass: saved})
	return saved.mb(), err
}

// copyWithRclone does not count the time to save the files on the local disk.
func (t *transfers) copyWithRclone(ctx context.Context, objects string, files []payload) (float64, error) {
	dir := filepath.Join(t.dir, "local")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return 0, err
	}
	saved, err := save(ctx, dir, files)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	err = t.runRclone(ctx, objects, "copy", dir, ":s3:plain")
	saved.seconds = time.Since(began).Seconds()
	t.row("rclone copy", metered{pass: saved})
	return saved.mb(), err
}

// runRclone runs rclone to its end. The remote ":s3:" is the MinIO at the address objects.
func (b *bench) runRclone(ctx context.Context, objects string, args ...string) error {
	args = append(args, "--config", "/dev/null", "--s3-provider", "Minio", "--s3-endpoint", "http://"+objects,
		"--s3-region", "us-east-1", "--s3-access-key-id", peerCred, "--s3-secret-access-key", peerCred)
	return b.runTool(ctx, "rclone", args...)
}

// runTool runs a program to its end.
func (b *bench) runTool(ctx context.Context, program string, args ...string) error {
	tool, err := b.start(filepath.Base(program), nil, []string{"AWS_CA_BUNDLE=", "AWS_EC2_METADATA_DISABLED=true"}, program, args...)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, tool.Kill)()
	return tool.Explain(tool.Wait())
}
