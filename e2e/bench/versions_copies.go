package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// The tools that the step "versions" compares with.
const (
	rcloneCopy = "rclone copy"
	rsyncCopy  = "rsync -z"
)

// copyWithTools publishes largePair through a server in the hub's place, with each site behind a link of its own.
func (v *versions) copyWithTools(ctx context.Context) error {
	err := v.withRelease(ctx, v.cfg.Binary, func(r *release) error {
		return v.copyWith(ctx, rcloneCopy, r.store.addr(), func(server, dir string, up bool) error {
			from, to := dir, ":s3:plain/model"
			if !up {
				from, to = to, from
			}
			// Without a HEAD request, rclone takes the size of a large upload for 0 and fails.
			return v.runRclone(ctx, server, "copy", from, to, "--no-check-dest", "--s3-no-check-bucket")
		})
	})
	if err != nil {
		return err
	}
	daemon, addr, err := v.startRsync(ctx)
	if err != nil {
		return err
	}
	err = v.copyWith(ctx, rsyncCopy, addr, func(server, dir string, up bool) error {
		from, to := dir+"/", "rsync://"+server+"/model/"
		if !up {
			from, to = to, from
		}
		return v.runTool(ctx, "rsync", "-z", "--recursive", "--ignore-times", from, to)
	})
	return errors.Join(err, daemon.kill())
}

func (v *versions) startRsync(ctx context.Context) (daemon *process, addr string, _ error) {
	dir, config := filepath.Join(v.dir, "rsync"), filepath.Join(v.dir, "rsyncd.conf")
	text := fmt.Sprintf("use chroot = no\n[model]\npath = %s\nread only = no\nuid = %d\ngid = %d\n", dir, os.Getuid(), os.Getgid())
	port, err := v.port(8730)
	if err := errors.Join(err, os.Mkdir(dir, 0o755), os.WriteFile(config, []byte(text), 0o644)); err != nil {
		return nil, "", err
	}
	addr = fmt.Sprint("127.0.0.1:", port)
	daemon, err = v.peer(ctx, "rsyncd", nil, addr,
		"rsync", "--daemon", "--no-detach", "--address=127.0.0.1", fmt.Sprint("--port=", port), "--config="+config)
	return daemon, addr, err
}

// copyWith saves each version over the last one, so that a tool can use that. move copies a directory up to the server or down.
func (v *versions) copyWith(ctx context.Context, tool, server string, move func(server, dir string, up bool) error) (err error) {
	var links [2]*relays
	var servers [2]string
	for i := range links {
		if links[i], err = newRelays(trainLink); err != nil {
			return err
		}
		defer links[i].close()
		if servers[i], err = links[i].to(ctx, server); err != nil {
			return err
		}
	}
	saved, loaded := filepath.Join(v.dir, "saved"), filepath.Join(v.dir, "loaded")
	defer func() { err = errors.Join(err, os.RemoveAll(saved), os.RemoveAll(loaded)) }()
	var p publication
	for _, version := range []string{largePair.earlier, largePair.later} {
		if err := v.job.order("hold", filepath.Join(v.models, version)); err != nil {
			return err
		}
		unix.Sync()
		began := time.Now()
		err := errors.Join(v.job.order("save", largePair.library, saved), move(servers[0], saved, true),
			move(servers[1], loaded, false), v.job.order("load", largePair.library, loaded))
		if err != nil {
			return fmt.Errorf("%s: %w", tool, err)
		}
		p = publication{seconds: time.Since(began).Seconds(), up: links[0].carried.Swap(0), down: links[1].carried.Swap(0)}
	}
	p.size, err = sizeBelow(saved)
	v.copies[tool] = p
	v.say("%s: %+v", tool, p)
	return err
}
