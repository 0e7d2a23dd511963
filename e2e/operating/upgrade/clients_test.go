package upgrade

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
)

// contentOf returns bytes that depend on a name, and do not compress.
func contentOf(name string, size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8(sha256.Sum256([]byte(name))).Read(data)
	return data
}

// client keeps writing below a directory of its own, and remembers what was acknowledged.
type client struct {
	dir   string // within the portal
	at    *site
	write func(round int) error

	rounds atomic.Int64
	failed atomic.Pointer[error]

	mu      sync.Mutex      // held during a round; it guards the maps
	sizes   map[string]int  // of the files that must exist, which have contentOf their names
	inDoubt map[string]bool // files that may exist
}

func newClient(t *testing.T, at *site, kind string) *client {
	c := &client{dir: at.name + "-" + kind, at: at, sizes: map[string]int{}, inDoubt: map[string]bool{}}
	must(t, os.Mkdir(filepath.Join(at.mount, c.dir), 0o755))
	return c
}

// start runs rounds until one fails or the test ends. Their pace keeps the data small on a fast machine.
func (c *client) start(t *testing.T) {
	go func() {
		pace := time.NewTicker(100 * time.Millisecond)
		defer pace.Stop()
		for round := 0; t.Context().Err() == nil; round++ {
			c.mu.Lock()
			err := c.write(round)
			c.mu.Unlock()
			if err != nil {
				c.failed.Store(&err)
				return
			}
			<-pace.C
		}
	}()
}

// sizeFor goes through sizes that are stored inline, in chunks, and partly in a journal's data file.
func sizeFor(round int) int {
	return []int{100, 0, 5000, 40_000, 700, 1<<20 + 1, 3000}[round%7]
}

// startJob starts a program on a mount. None of its calls may fail.
func startJob(t *testing.T, at *site) *client {
	c := newClient(t, at, "job")
	c.write = func(round int) error {
		name := fmt.Sprintf("step-%d/file-%d", round/20, round)
		err := c.save(name, sizeFor(round), round%3 == 0)
		if err == nil && round%4 == 3 {
			earlier := fmt.Sprintf("step-%d/file-%d", round/20, round-1)
			delete(c.sizes, earlier)
			err = os.Remove(filepath.Join(at.mount, c.dir, earlier))
		}
		if err == nil {
			c.rounds.Add(1)
		}
		return err
	}
	c.start(t)
	return c
}

// save writes a file under another name, and renames it. A durable one is locked meanwhile, and synced.
func (c *client) save(name string, size int, durable bool) error {
	path := filepath.Join(c.at.mount, c.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.Create(path + ".tmp")
	if err != nil {
		return err
	}
	var errs []error
	if durable {
		errs = append(errs, syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
	}
	for piece := range slices.Chunk(contentOf(name, size), 256<<10) {
		_, err := f.Write(piece)
		errs = append(errs, err)
	}
	if durable {
		errs = append(errs, f.Sync())
	}
	errs = append(errs, f.Close(), os.Rename(path+".tmp", path))
	c.sizes[name] = size
	return errors.Join(errs...)
}

// killWhileWriting kills the client's spoke while 8 MiB are only in its journal. A close would wait for their upload.
func (c *client) killWhileWriting(t *testing.T, name string) {
	t.Helper()
	const size = 8 << 20
	path := filepath.Join(c.at.mount, c.dir, name)
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	f, err := os.Create(path)
	must(t, err)
	_, err = f.Write(contentOf(name, size))
	must(t, err)
	c.sizes[name] = size
	c.at.Kill()
	f.Close() // the mount is gone
}

// startUploads starts an S3 client. It goes on while its spoke restarts, so its calls may fail.
func startUploads(t *testing.T, w *harness.World, at *site) *client {
	c := newClient(t, at, "uploads")
	bucket := harness.S3(at.Endpoint("s3"), w.Key.Access, w.Key.Secret)
	once := func(o *s3.Options) { o.RetryMaxAttempts = 1 }
	c.write = func(round int) error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		name := fmt.Sprint("object-", round)
		body := bytes.NewReader(contentOf(name, sizeFor(round)))
		_, err := bucket.PutObject(ctx, &s3.PutObjectInput{Bucket: new("main"), Key: new(c.dir + "/" + name), Body: body}, once)
		if err != nil {
			c.inDoubt[name] = true
			return nil
		}
		c.sizes[name] = sizeFor(round)
		c.rounds.Add(1)
		return nil
	}
	c.start(t)
	return c
}

// awaitRounds waits until the client has written each size once more.
func (c *client) awaitRounds(t *testing.T) {
	t.Helper()
	want := c.rounds.Load() + 7
	harness.Eventually(t, c.dir+" goes on", func() error {
		if err := c.failed.Load(); err != nil {
			t.Fatalf("%s: %v", c.dir, *err)
		}
		if done := c.rounds.Load(); done < want {
			return fmt.Errorf("it has done %d rounds of %d", done, want)
		}
		return nil
	})
}

// checkLocked compares the client's directory at a site with what was acknowledged.
func (c *client) checkLocked(t *testing.T, at *site) {
	t.Helper()
	missing := maps.Clone(c.sizes)
	tree := os.DirFS(filepath.Join(at.mount, c.dir))
	must(t, fs.WalkDir(tree, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || c.inDoubt[name] {
			return err
		}
		size, wanted := missing[name]
		delete(missing, name)
		if !wanted {
			return fmt.Errorf("%s has %s/%s, which was removed or renamed", at.name, c.dir, name)
		}
		data, err := fs.ReadFile(tree, name)
		if err == nil && !bytes.Equal(data, contentOf(name, size)) {
			err = fmt.Errorf("%s has other data in %s/%s: %d bytes of %d", at.name, c.dir, name, len(data), size)
		}
		return err
	}))
	if len(missing) > 0 {
		t.Fatalf("%s lacks acknowledged files of %s: %v", at.name, c.dir, slices.Sorted(maps.Keys(missing)))
	}
}
