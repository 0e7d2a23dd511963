package main

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/nfsclient"
	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestUpKeepsWhatTheOperatorChanged(t *testing.T) {
	dir := testenv.SocketDir(t)
	c, ctx := &upCmd{Data: dir}, t.Context()
	cfg := &config.Hub{Data: c.hubData(), Listen: "127.0.0.1:0"}
	hub, err := node.Start(ctx, config.Config{Hub: cfg.WithDefaults()}, "test", slog.New(slog.DiscardHandler))
	must(t, err)
	defer hub.Close(ctx)
	must(t, prepare(ctx, hub, c.spokeData()))
	removed, err := c.key(ctx, hub)
	must(t, err)
	must(t, hub.RemoveKey(ctx, removed.Access))
	must(t, hub.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/", ReadOnly: true}))

	must(t, prepare(ctx, hub, c.spokeData()))
	if portals, err := hub.Portals(ctx); err != nil || !portals[0].ReadOnly {
		t.Errorf("portals: %+v, %v", portals, err)
	}
	if key, err := c.key(ctx, hub); err != nil || key.Access == removed.Access {
		t.Errorf("the removed key is back: %v", err)
	}
}

// TestUp follows what 'spokefs up' prints: it writes through each protocol, stops it, and finds everything again.
func TestUp(t *testing.T) {
	testenv.Long(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShell(t)
	nfs := sh.addr()
	for _, first := range []bool{true, false} {
		up := sh.start(fmt.Sprintf("up --hub %s --nfs %s --s3 %s", sh.addr(), nfs, sh.addr()))
		printed := up.await("Stop it with Ctrl-C")
		field := func(pattern string) string {
			m := regexp.MustCompile(pattern).FindStringSubmatch(printed)
			if m == nil {
				t.Fatalf("no %s in:\n%s", pattern, printed)
			}
			return m[1]
		}
		mount := field(`mounted on (\S+)`)
		client := harness.S3(field(`(http://[^,]+)`), field(`AWS_ACCESS_KEY_ID=(\S+)`), field(`AWS_SECRET_ACCESS_KEY=(\S+)`))
		if first {
			must(t, os.WriteFile(mount+"/fuse", []byte("fuse"), 0o644))
			must(t, putObject(t, client, "main", "s3"))
			must(t, writeOverNFS(t, "127.0.0.1:"+field(`port=(\d+)`), "/main", 1000, "nfs"))
		}
		for _, name := range []string{"fuse", "s3", "nfs"} {
			o, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new("main"), Key: &name})
			must(t, err)
			object, _ := io.ReadAll(o.Body)
			if file, err := os.ReadFile(mount + "/" + name); string(file) != name || string(object) != name {
				t.Errorf("%s: the file is %q, the object %q: %v", name, file, object, err)
			}
		}
		sh.prints("status", nfs)
		sh.prints("spoke list", "up-spoke")
		if first {
			sh.prints("support-bundle --json -o bundle.tgz", "up-hub/portals.json")
			if _, row, _ := strings.Cut(sh.run("status"), "FILES\n"); !regexp.MustCompile(`^main .* [45]\n`).MatchString(row) {
				t.Errorf("the spoke's status does not count the files:\n%s", row)
			}
		}
		must(t, up.stop(syscall.SIGINT))
		if left, err := os.ReadDir(mount); err != nil || len(left) > 0 {
			t.Errorf("still mounted: %v, %v", left, err)
		}
	}
}

// putObject writes an object whose content is its key. It waits for the server, which starts in the background.
func putObject(t *testing.T, client *s3.Client, bucket, key string) error {
	harness.Eventually(t, "S3 shows the bucket", func() error {
		_, err := client.HeadBucket(t.Context(), &s3.HeadBucketInput{Bucket: &bucket})
		return err
	})
	_, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(key)})
	return err
}

// writeOverNFS writes a file whose content is its name.
func writeOverNFS(t *testing.T, addr, export string, uid uint32, name string) error {
	c, err := nfsclient.DialAs(addr, export, uid, uid)
	must(t, err)
	defer c.Close()
	return c.Write(name, strings.NewReader(name))
}
