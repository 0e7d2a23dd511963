package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/spokefs/spokefs/e2e/harness"
)

// sender is one way to send a directory over the link.
type sender struct {
	name    string
	send    func(dir, to string) error
	carried func() (int64, error) // bytes so far, in both directions
}

// wanBytes counts the bytes with which spokefs, rsync and rclone send the versions of a real tree.
func (b *bench) wanBytes(ctx context.Context) error {
	if len(b.cfg.trees) == 0 || os.Getenv("SPOKEFS_MINIO") == "" {
		return errors.New("the step bytes needs -tree and SPOKEFS_MINIO")
	}
	return b.withTransfers(ctx, "MB over a link of "+trainLink+", in both directions", nil, func(t *transfers, ctx context.Context) error {
		link, err := newRelays(trainLink)
		if err != nil {
			return err
		}
		defer link.close()
		senders, err := t.senders(ctx, link)
		if err != nil {
			return err
		}
		t.table.heads = []string{"what", "the files"}
		for _, s := range senders {
			t.table.heads = append(t.table.heads, s.name)
		}
		// As in a working directory, only the files that a version changes get a new time.
		work := filepath.Join(t.dir, "work")
		for i, tree := range t.cfg.trees {
			if err := t.runTool(ctx, "rsync", "-r", "--checksum", "--delete", "--chmod=u+w", "--", tree+"/", work); err != nil {
				return err
			}
			what := filepath.Base(tree)
			if i > 0 {
				what += ", over the version before"
			}
			if err := t.sendWithEach(senders, what, work, "tree"); err != nil {
				return err
			}
		}
		return t.sendWithEach(senders, "the last version again, under another name", work, "copy")
	})
}

// senders starts a spoke and an rsync server. rclone uses the hub's MinIO.
func (t *transfers) senders(ctx context.Context, link *relays) ([]sender, error) {
	spoke, err := t.spoke(ctx, nil, fmt.Sprintf("wan = %q", trainLink))
	if err != nil {
		return nil, err
	}
	server, err := t.startRsyncServer(ctx)
	if err != nil {
		return nil, err
	}
	farServer, serverErr := link.to(ctx, server)
	farStore, storeErr := link.to(ctx, t.store.addr())
	relayed := func() (int64, error) { return link.carried.Load(), nil }
	rsync := func(args ...string) error {
		// Versions may follow each other within a second, so rsync must compare nanoseconds.
		return t.runTool(ctx, "rsync", append([]string{"-rt", "--delete", "--modify-window=-1"}, args...)...)
	}
	return []sender{
		{"spokefs", func(dir, to string) error {
			if err := rsync(dir+"/", filepath.Join(t.mount(spoke), to)); err != nil {
				return err
			}
			return spoke.settled(ctx)
		}, func() (int64, error) { return spoke.wan(ctx) }},
		{"rsync -z", func(dir, to string) error { return rsync("-z", dir+"/", "rsync://"+farServer+"/files/"+to) }, relayed},
		{"rclone copy", func(dir, to string) error {
			return t.runRclone(ctx, farStore, "copy", dir, ":s3:plain/"+to, "--transfers", "32", "--checkers", "32")
		}, relayed},
	}, errors.Join(serverErr, storeErr)
}

// startRsyncServer returns the address of a server with the writable module "files".
func (t *transfers) startRsyncServer(ctx context.Context) (string, error) {
	addr, err := harness.FreeAddr()
	if err != nil {
		return "", err
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", err
	}
	files, config := filepath.Join(t.dir, "rsync"), filepath.Join(t.dir, "rsyncd.conf")
	text := fmt.Sprintf("[files]\npath = %s\nread only = no\nuse chroot = no\n", files)
	if os.Geteuid() == 0 { // it would become nobody, who cannot enter our directory
		text += "uid = 0\ngid = 0\n"
	}
	if err := errors.Join(os.Mkdir(files, 0o755), os.WriteFile(config, []byte(text), 0o600)); err != nil {
		return "", err
	}
	server, err := t.peer(ctx, "rsyncd", nil, addr,
		"rsync", "--daemon", "--no-detach", "--config", config, "--address", host, "--port", port)
	if err != nil {
		return "", err
	}
	t.all = append(t.all, server)
	return addr, nil
}

// sendWithEach adds a row with the size of dir, and the bytes that each sender needs for it.
func (t *transfers) sendWithEach(senders []sender, what, dir, to string) error {
	var size int64
	err := filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			size += info.Size()
		}
		return err
	})
	if err != nil {
		return err
	}
	cells := []string{number(float64(size) / 1e6)}
	for _, s := range senders {
		t.say("%s: %s", what, s.name)
		before, beforeErr := s.carried()
		sendErr := s.send(dir, to)
		after, afterErr := s.carried()
		if err := errors.Join(beforeErr, sendErr, afterErr); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		cells = append(cells, number(float64(after-before)/1e6))
	}
	t.table.add(what, cells...)
	return nil
}
