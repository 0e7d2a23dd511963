package train

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/wire"
)

// serveOverLink returns the URL of a web server that has the local data sets, behind a link like a spoke's.
func (b *loaderBench) serveOverLink(t *testing.T) string {
	far := httptest.NewServer(http.FileServer(http.Dir(b.local)))
	t.Cleanup(far.Close)
	shape, err := wire.ParseShape(b.link)
	must(t, err)
	dial := shape.Dialer(func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	})
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: far.Listener.Addr().String()})
	proxy.Transport = &http.Transport{
		MaxIdleConnsPerHost: 64,
		DialContext:         func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) },
	}
	near := httptest.NewServer(proxy)
	t.Cleanup(near.Close)
	return near.URL
}

// rcloneMount mounts that server with a cache of the given size, and returns the folder of one data set.
func (b *loaderBench) rcloneMount(t *testing.T, kind string, cache int64) string {
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "rclone", "mount", ":http:", dir, "--http-url", b.serveOverLink(t), "--config", os.DevNull,
		"--read-only", "--checkers", "64", "--dir-cache-time", "1000h", "--vfs-cache-mode", "full", "--cache-dir", t.TempDir(),
		"--vfs-cache-poll-interval", "1s", "--vfs-cache-max-size", fmt.Sprintf("%dB", cache))
	cmd.Stderr = t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Wait() // it was killed as the test ended
		must(t, unix.Unmount(dir, unix.MNT_DETACH))
	})
	folder := filepath.Join(dir, kind)
	harness.Eventually(t, "rclone has mounted", func() error {
		_, err := os.Stat(folder)
		return err
	})
	return folder
}
