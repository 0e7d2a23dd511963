package treecopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

const roundTrip = 100 * time.Millisecond

// treeFiles is more than twice as many files as are copied at once.
const treeFiles = 16 * 80

// farNode takes a round trip for each call. Its files are empty.
type farNode struct {
	refuses string // a path

	mu      sync.Mutex
	entries map[string]fabric.Type
}

func (n *farNode) add(name string, kind fabric.Type) error {
	n.mu.Lock()
	hasParent := n.entries[path.Dir(name)] == fabric.TypeDir
	n.mu.Unlock()
	time.Sleep(roundTrip)
	switch {
	case !hasParent:
		return fabric.NotExist
	case name == n.refuses:
		return fabric.Quota
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.entries[name] = kind
	return nil
}

func (n *farNode) List(_ context.Context, _, dir string) (files []admin.File, _ error) {
	time.Sleep(roundTrip)
	for name, kind := range n.entries {
		if name != dir && path.Dir(name) == dir {
			files = append(files, admin.File{Name: path.Base(name), Attr: fabric.Attr{Type: kind, Mode: 0o755}})
		}
	}
	return files, nil
}

func (n *farNode) ListPage(ctx context.Context, portal, dir, _ string, _ int) ([]admin.File, error) {
	return n.List(ctx, portal, dir)
}

func (n *farNode) Read(context.Context, string, string, io.Writer) error {
	time.Sleep(roundTrip)
	return nil
}

func (n *farNode) ReadLink(context.Context, string, string, io.Writer) error {
	time.Sleep(roundTrip)
	return fabric.Invalid
}

func (n *farNode) WriteEntry(_ context.Context, _, name, kind, _, _ string, _ io.Reader) error {
	return n.add(name, map[string]fabric.Type{"file": fabric.TypeFile, "directory": fabric.TypeDir}[kind])
}

// newCopy returns a copy with a node, and a local tree of 16 directories with 80 files each.
func newCopy(t *testing.T, n *farNode) (_ *Copy, tree string) {
	n.entries, tree = map[string]fabric.Type{"/": fabric.TypeDir}, t.TempDir()
	for i := range treeFiles {
		name := filepath.Join(tree, fmt.Sprint(i/80), fmt.Sprint(i))
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, nil, 0o666)); err != nil {
			t.Fatal(err)
		}
	}
	return &Copy{Node: n, Recursive: true, Progress: io.Discard, Note: t.Logf}, tree
}

func TestATreeTakesFewRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &farNode{}
		c, tree := newCopy(t, n)
		began := time.Now()
		err := c.Push(t.Context(), tree+"/", "p", "/t")
		if err != nil || len(n.entries) != 2+16+treeFiles || time.Since(began) > 10*roundTrip {
			t.Errorf("pushed %d entries in %d round trips: %v", len(n.entries), time.Since(began)/roundTrip, err)
		}
		began = time.Now()
		err = c.Pull(t.Context(), "p", "/t", t.TempDir())
		if err != nil || c.Files() != 2*treeFiles || time.Since(began) > 6*roundTrip {
			t.Errorf("%d files in all after %d round trips: %v", c.Files(), time.Since(began)/roundTrip, err)
		}
	})
}

func TestTheFirstFailureEndsACopy(t *testing.T) {
	for _, refused := range []string{"/t", "/t/0", "/t/0/1"} {
		synctest.Test(t, func(t *testing.T) {
			c, tree := newCopy(t, &farNode{refuses: refused})
			if err := c.Push(t.Context(), tree, "p", "/t"); !errors.Is(err, fabric.Quota) || c.Files() == treeFiles {
				t.Errorf("%s: after %d files: %v", refused, c.Files(), err)
			}
		})
	}
}

func TestACopyKeepsToTheLimitOfOpenFiles(t *testing.T) {
	var old unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &old); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 256, Max: old.Max}); err != nil {
		t.Fatal(err)
	}
	defer unix.Setrlimit(unix.RLIMIT_NOFILE, &old)
	synctest.Test(t, func(t *testing.T) {
		c, tree := newCopy(t, &farNode{})
		if err := errors.Join(c.Push(t.Context(), tree, "p", "/t"), c.Pull(t.Context(), "p", "/t", t.TempDir())); err != nil {
			t.Error(err)
		}
	})
}

func TestAFailureNamesItsEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, tree := newCopy(t, &farNode{refuses: "/t/0/1"})
		if err := c.Push(t.Context(), tree, "p", "/t"); !strings.Contains(fmt.Sprint(err), tree+"/0/1") {
			t.Errorf("the copy failed with: %v", err)
		}
	})
}
