package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// policed is a hub and a spoke that serve all protocols, of a portal with options.
type policed struct {
	*harness.World
	t          *testing.T
	spoke      *harness.Node
	home, away string // mounts
}

func withPolicy(t *testing.T, options ...string) *policed {
	if testing.Short() {
		t.Skip("kills processes and waits for leases")
	}
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	w := harness.Open(t, harness.Spec{NFS: true, S3: true, Lease: 5 * time.Second})
	p := &policed{World: w, t: t, home: filepath.Join(w.Dir, "home-mnt"), away: filepath.Join(w.Dir, "far-mnt")}
	p.says(w.Hub, "", append([]string{"portal", "create", "main", "--namespace=main", "--no-root-squash"}, options...)...)
	var err error
	p.spoke, err = w.Join(t.Context(), "far", harness.Spec{NFS: true, S3: true, Wan: wan})
	p.must(err)
	p.must(errors.Join(w.Hub.Mount(t.Context(), p.home), p.spoke.Mount(t.Context(), p.away)))
	return p
}

func (p *policed) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// says runs a verb of the operator, which must print a text.
func (p *policed) says(n *harness.Node, text string, args ...string) {
	p.t.Helper()
	if out, err := p.Spokefs(append(args, "--socket", n.Socket())...); err != nil || !strings.Contains(string(out), text) {
		p.t.Fatalf("%s does not say %q: %v\n%s", args, text, err, out)
	}
}

// head asks the spoke for an object, once.
func (p *policed) head(key string) *http.Response {
	p.t.Helper()
	request, err := s3.NewPresignClient(dialS3(p.t, p.World, p.spoke).c).PresignHeadObject(p.t.Context(), &s3.HeadObjectInput{Bucket: bucket, Key: &key})
	p.must(err)
	answer, err := http.Head(request.URL)
	p.must(err)
	p.must(answer.Body.Close())
	return answer
}

// A spoke is killed after fsyncs under durable=spoke. Each protocol tells that its files are held, until the
// operator releases one, and the spoke brings the other.
func TestHeldFiles(t *testing.T) {
	p := withPolicy(t, "--durable=spoke")
	p.says(p.spoke, "single-copy", "status")
	read := func(name string) harness.FileOp { return harness.FileOp{Kind: harness.ReadFile, Path: name} }
	harness.Eventually(t, "files are held", func() error { // a slow machine may end the marks before the kill
		for _, name := range []string{"kept", "released"} {
			p.must(harness.FileOp{Kind: harness.Overwrite, Path: name, Data: []byte("synced"), Sync: true}.Do(p.away).Err())
		}
		p.spoke.Kill()
		if a, b := read("kept").Do(p.home), read("released").Do(p.home); a.Errno != syscall.EIO || b.Errno != syscall.EIO {
			p.must(p.spoke.Start(t.Context()))
			return fmt.Errorf("FUSE: %+v, %+v", a, b)
		}
		return nil
	})
	if r := dialS3(t, p.World, p.Hub).do(read("kept")); !strings.Contains(r.Error, "409") || !strings.Contains(r.Error, "FileHeld") {
		t.Errorf("S3: %+v", r)
	}
	if err := dialNFS(t, p.Hub).c.FS().Remove("/kept"); err != os.ErrInvalid { // what this client makes of JUKEBOX
		t.Errorf("NFS: %v", err)
	}
	p.checkNoSize("kept")
	p.says(p.Hub, "/kept", "status")
	if out, err := p.Spokefs("revoke", "main", "--socket", p.Hub.Socket()); err == nil {
		t.Errorf("without --accept-loss: %s", out)
	}
	p.says(p.Hub, "released main:/released", "revoke", "--accept-loss", "main:/released")
	p.must(read("released").Do(p.home).Err())
	p.says(p.Hub, "1 held", "status")
	p.says(p.Hub, "SpokefsFilesHeld", "status")

	p.must(p.spoke.Start(t.Context()))
	harness.Eventually(t, "the file is held no more", func() error { return read("kept").Do(p.home).Err() })
	if r := read("kept").Do(p.home); string(r.Data) != "synced" {
		t.Errorf("%+v", r)
	}
	p.says(p.Hub, "", "fsck")
}

// checkNoSize checks that the hub's clients see a held file's name, but no size.
func (p *policed) checkNoSize(name string) {
	t := p.t
	dir, err := os.Open(p.home)
	p.must(err)
	defer dir.Close()
	if names, err := dir.Readdirnames(0); err != nil || !slices.Contains(names, name) {
		t.Errorf("FUSE lists %q, error %v", names, err)
	}
	if entries, err := os.ReadDir(p.home); err != nil {
		t.Errorf("FUSE lists the types %v, error %v", entries, err)
	}
	if info, err := os.Stat(filepath.Join(p.home, name)); !errors.Is(err, syscall.EIO) {
		t.Errorf("FUSE: stat gives %v, error %v", info, err)
	}
	if info, _, err := dialNFS(t, p.Hub).c.FS().Lookup("/" + name); err == nil {
		t.Errorf("NFS: lookup gives %v", info)
	}
	list := func(prefix string) error {
		_, err := dialS3(t, p.World, p.Hub).c.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: bucket, Prefix: &prefix})
		return err
	}
	if err := list(name); err == nil || !strings.Contains(err.Error(), "FileHeld") {
		t.Errorf("S3: listing it gives %v", err)
	}
	p.must(list("another"))
}

// Without its hub a spoke serves what it has by all protocols, and says that it is stale.
func TestStaleOK(t *testing.T) {
	p := withPolicy(t, "--stale-ok=1h")
	p.must(p.spoke.Admin.Write(t.Context(), "main", "/file", strings.NewReader("cached")))
	clients := []protocol{mounted(p.away), dialNFS(t, p.spoke), dialS3(t, p.World, p.spoke)}
	readAll := func() {
		for _, c := range clients {
			if r := c.do(harness.FileOp{Kind: harness.ReadFile, Path: "file"}); string(r.Data) != "cached" {
				t.Errorf("%T: %+v", c, r)
			}
		}
	}
	readAll()
	p.Hub.Kill()
	harness.Eventually(t, "the mount says that it is stale", func() error {
		_, err := syscall.Getxattr(p.away, fabric.StaleXattr, nil)
		return err
	})
	readAll()
	p.says(p.spoke, "lapsed", "status")
	awaitFinding(t, p.spoke, "SpokefsHubUnreachable")
	if answer := p.head("file"); answer.StatusCode != http.StatusOK || answer.Header.Get("x-spokefs-stale") == "" {
		t.Errorf("%s, %v", answer.Status, answer.Header)
	}
	if answer := p.head("never-asked"); answer.StatusCode != http.StatusServiceUnavailable || answer.Header.Get("Retry-After") == "" {
		t.Errorf("what is not cached: %s, %v", answer.Status, answer.Header)
	}
	p.must(p.Hub.Start(t.Context()))
}

// Under fail-after a spoke without its hub answers with errors, and keeps what it could not sync. The close
// has one because of sync-on-close.
func TestFailAfter(t *testing.T) {
	p := withPolicy(t, "--fail-after=1s", "--sync-on-close")
	f, err := os.Create(filepath.Join(p.away, "file"))
	p.must(err)
	defer f.Close()
	_, err = f.WriteString("synced")
	p.must(errors.Join(err, f.Sync()))
	p.Hub.Kill()
	_, err = f.WriteString(" and kept")
	p.must(err)
	for call, err := range map[string]error{"fsync": f.Sync(), "close": f.Close(), "mkdir": os.Mkdir(filepath.Join(p.away, "d"), 0o755)} {
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: %v", call, err)
		}
	}
	if answer := p.head("file"); answer.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("S3: %s", answer.Status)
	}
	awaitFinding(t, p.spoke, "SpokefsLeaseLapsed")
	p.must(p.Hub.Start(t.Context()))
	harness.Eventually(t, "the hub has the file", func() error {
		if r := dialS3(t, p.World, p.Hub).do(harness.FileOp{Kind: harness.ReadFile, Path: "file"}); string(r.Data) != "synced and kept" {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}
