package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// anonymousMemory returns the bytes of a node that the kernel could not reclaim.
func anonymousMemory(t *testing.T, n *harness.Node) int64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	must(t, err)
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kib int64
	_, err = fmt.Sscan(rest, &kib)
	must(t, err)
	return kib << 10
}

func TestBusyNamespacesKeepToOneMemoryBudget(t *testing.T) {
	needsFUSE(t)
	harness.Root(t)
	const limit, namespaces, files, mebibytes = 512 << 20, 20, 40, 24
	w := harness.Open(t, harness.Spec{Memory: limit})
	name := func(file int) string { return fmt.Sprint("ns", file%namespaces) }
	for i := range namespaces {
		must(t, w.Hub.Admin.CreateNamespace(t.Context(), name(i)))
		must(t, w.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: name(i), Namespace: name(i), Path: "/", NoRootSquash: true}))
		w.Grants = append(w.Grants, system.Grant{Namespace: name(i)})
	}
	content := func(file int) io.Reader { return rand.NewChaCha8([32]byte{byte(file)}) }

	// busy runs work for all files at once, at a new spoke.
	busy := func(spoke string, work func(path string, content io.Reader) error) {
		node, err := w.Join(t.Context(), spoke, harness.Spec{Config: "memory = \"512MiB\"\ncache = \"256MiB\"\n"})
		must(t, err)
		dir := func(file int) string { return filepath.Join(w.Dir, spoke+"-mnt", name(file)) }
		for i := range namespaces {
			harness.Eventually(t, "a mount", func() error { return node.Admin.Mount(t.Context(), admin.Mount{Portal: name(i), Dir: dir(i)}) })
		}
		var all errgroup.Group
		for i := range files {
			all.Go(func() error { return work(filepath.Join(dir(i), fmt.Sprint(i)), content(i)) })
		}
		done, hung := make(chan error, 1), time.After(5*time.Minute)
		go func() { done <- all.Wait() }()
		var atHub, atSpoke int64
		for running := true; running; {
			select {
			case err := <-done:
				must(t, err)
				running = false
			case <-hung:
				t.Fatalf("the %s do not finish", spoke)
			case <-time.After(20 * time.Millisecond):
			}
			atHub, atSpoke = max(atHub, anonymousMemory(t, w.Hub)), max(atSpoke, anonymousMemory(t, node))
		}
		if t.Logf("%s: the hub took %d MiB, and the spoke %d", spoke, atHub>>20, atSpoke>>20); max(atHub, atSpoke) > limit {
			t.Errorf("the limit is %d MiB", limit>>20)
		}
		must(t, node.Stop())
	}

	busy("writers", func(path string, content io.Reader) error {
		f, err := os.Create(path)
		if err != nil {
			return err
		}
		block := make([]byte, 1<<20)
		for i := 0; i < mebibytes && err == nil; i++ {
			content.Read(block)
			_, err = f.Write(block)
		}
		return errors.Join(err, f.Sync(), f.Close())
	})
	busy("readers", func(path string, content io.Reader) error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		got, want := make([]byte, 1<<20), make([]byte, 1<<20)
		for range mebibytes {
			content.Read(want)
			if _, err := io.ReadFull(f, got); err != nil || !bytes.Equal(got, want) {
				return errors.Join(fmt.Errorf("%s reads wrongly", path), err)
			}
		}
		return nil
	})
}
