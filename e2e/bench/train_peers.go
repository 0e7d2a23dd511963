package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/bench/trainbench"
)

// relays forwards local ports to servers over one link, shaped like a spoke's.
type relays struct {
	dial      wire.DialFunc
	listeners []net.Listener
}

func newRelays() (*relays, error) {
	shape, err := wire.ParseShape(trainLink)
	var d net.Dialer
	return &relays{dial: shape.Dialer(func(ctx context.Context, addr string) (net.Conn, error) {
		return d.DialContext(ctx, "tcp", addr)
	})}, err
}

// to returns an address at which a server is reached over the link.
func (r *relays) to(ctx context.Context, server string) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	r.listeners = append(r.listeners, l)
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			go r.forward(ctx, near, server)
		}
	}()
	return l.Addr().String(), nil
}

func (r *relays) forward(ctx context.Context, near net.Conn, server string) {
	defer near.Close()
	far, err := r.dial(ctx, server)
	if err != nil {
		return
	}
	go func() {
		io.Copy(far, near)
		far.Close()
	}()
	io.Copy(near, far)
}

func (r *relays) close() {
	for _, l := range r.listeners {
		l.Close()
	}
}

// withMount runs a program that mounts dir, and calls f once marker has appeared there.
func (b *bench) withMount(ctx context.Context, name, dir, marker string, f func() error, program string, args ...string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	n, err := b.start(name, nil, []string{"AWS_CA_BUNDLE=", "AWS_EC2_METADATA_DISABLED=true"}, program, args...)
	if err != nil {
		return err
	}
	if err = n.appears(ctx, filepath.Join(dir, marker)); err == nil {
		err = f()
	}
	unix.Unmount(dir, unix.MNT_DETACH)
	return errors.Join(err, n.kill())
}

// rcloneMount measures rclone mount with a full cache of the same size, and listings trusted for ever.
func (t *training) rcloneMount(ctx context.Context) error {
	const name = "rclone mount, torch order, cache 30 %"
	if _, err := exec.LookPath("rclone"); err != nil {
		t.table.add(name, "not installed", "", "", "", "")
		return nil
	}
	client := t.store.Client()
	err := t.set.Store(ctx, nil, "", func(ctx context.Context, f *trainbench.File) error {
		_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: new("plain"), Key: new(t.set.Name + "/" + f.Path), Body: f.Reader()})
		return err
	})
	if err != nil {
		return err
	}
	link, err := newRelays()
	if err != nil {
		return err
	}
	defer link.close()
	addr, err := link.to(ctx, t.store.addr())
	if err != nil {
		return err
	}
	dir := filepath.Join(t.work, "rclone-mnt")
	return t.withMount(ctx, "train-rclone", dir, t.set.Name, func() error { return t.measure(ctx, name, dir) },
		"rclone", "mount", ":s3:plain", dir, "--config", "/dev/null", "--read-only",
		"--s3-provider", "Minio", "--s3-endpoint", "http://"+addr, "--s3-region", "us-east-1",
		"--s3-access-key-id", peerCred, "--s3-secret-access-key", peerCred,
		"--vfs-cache-mode", "full", "--cache-dir", filepath.Join(t.work, "rclone"), "--vfs-cache-poll-interval", "1s",
		"--vfs-cache-max-size", fmt.Sprintf("%dB", trainbench.CacheSize(t.set, trainCache)), "--vfs-cache-max-age", "1000h",
		"--dir-cache-time", "1000h", "--use-server-modtime", "--vfs-fast-fingerprint", "--attr-timeout", "10s")
}

// juiceMount measures JuiceFS with metadata caches of one hour. Its Redis is beside the MinIO.
func (t *training) juiceMount(ctx context.Context) (err error) {
	const name = "JuiceFS, torch order, cache 30 %"
	if !hasJuiceFS() {
		t.table.add(name, "not installed", "", "", "", "")
		return nil
	}
	redis, addr, err := t.formatJuiceFS(ctx, t.store, t.work)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, redis.kill()) }()
	mount := func(site, meta, objects string, f func(dir string) error) error {
		dir := filepath.Join(t.work, site+"-mnt")
		return t.withMount(ctx, site, dir, ".stats", func() error { return f(dir) },
			"juicefs", "mount", "--no-usage-report", "--no-bgjob", "--backup-meta", "0", "--bucket", "http://"+objects+"/juicefs",
			"--cache-dir", filepath.Join(t.work, site), "--cache-size", fmt.Sprint(trainbench.CacheSize(t.set, trainCache)>>20),
			"--free-space-ratio", "0.01", "--attr-cache", "3600", "--entry-cache",
			"3600", "--dir-entry-cache", "3600", "--open-cache", "3600",
			"redis://"+meta+"/1", dir)
	}
	if err := mount("train-juicefs-near", addr, t.store.addr(),
		func(dir string) error { return t.set.WriteTo(ctx, dir, nil) }); err != nil {
		return err
	}
	link, err := newRelays()
	if err != nil {
		return err
	}
	defer link.close()
	meta, metaErr := link.to(ctx, addr)
	objects, objectsErr := link.to(ctx, t.store.addr())
	if err := errors.Join(metaErr, objectsErr); err != nil {
		return err
	}
	return mount("train-juicefs-far", meta, objects, func(dir string) error { return t.measure(ctx, name, dir) })
}
