package residency

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

const (
	// All names and all content of the tests' files contain these.
	nameMark, contentMark = "patient-of-dr-lee", "diagnosis: confidential"
	// slowUpload keeps a file of unpublishedSize in the journal for more than a minute.
	slowUpload, unpublishedSize = "[spoke.limits]\nupload_rate = '1mbit'\n", 10 << 20
	peers                       = "[spoke.peer]\nlisten = '127.0.0.1:0'\ncopy_journal = true\n"
)

type world struct {
	*harness.World
	t testing.TB
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open starts a hub whose portal acknowledges fsync at the spoke.
func open(t testing.TB) world {
	if testing.Short() {
		t.Skip("starts and kills processes")
	}
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	w := world{harness.Open(t, harness.Spec{Lease: 5 * time.Second}), t}
	w.run("", "portal", "create", "main", "--namespace=main", "--no-root-squash", "--durable=spoke", "--audit")
	return w
}

// run runs a command at the hub, which must succeed and print a text.
func (w world) run(text string, args ...string) {
	w.t.Helper()
	w.runAt(w.Hub, true, text, args...)
}

func (w world) runAt(n *harness.Node, succeeds bool, text string, args ...string) {
	w.t.Helper()
	if out, err := w.Spokefs(append(args, "--socket", n.Socket())...); (err == nil) != succeeds || !strings.Contains(string(out), text) {
		w.t.Fatalf("%s does not say %q: %v\n%.2000s", args, text, err, out)
	}
}

// join starts a node with a mount, and with its cache on a second disk.
func (w world) join(spoke, name, config string) *harness.Node {
	n, err := w.JoinSpoke(w.t.Context(), spoke, name, harness.Spec{Config: w.config(name, config)})
	must(w.t, err)
	must(w.t, n.Mount(w.t.Context(), mountOf(n)))
	return n
}

func (w world) config(node, more string) string {
	return fmt.Sprintf("cache_dirs = [%q]\n%s", filepath.Join(w.Dir, node+"-disk"), more)
}

func (w world) restart(n *harness.Node, config string) {
	n.SetConfig(w.config(filepath.Base(n.Data()), config))
	must(w.t, n.Start(w.t.Context()))
}

func mountOf(n *harness.Node) string { return n.Data() + "-mount" }

// content does not compress or repeat, apart from its marks.
func content(name string, size int) []byte {
	var seed [32]byte
	copy(seed[:], name)
	p := make([]byte, size)
	rand.NewChaCha8(seed).Read(p)
	for off := 0; off < size; off += 4000 {
		copy(p[off:], contentMark)
	}
	return p
}

func fileName(name string) string { return name + "-" + nameMark }

// publish creates a file at the hub.
func (w world) publish(name string, size int) {
	must(w.t, w.Hub.Admin.Write(w.t.Context(), "main", "/"+fileName(name), bytes.NewReader(content(name, size))))
}

// write creates a file through a node's mount, and syncs it.
func (w world) write(n *harness.Node, name string, size int) {
	w.t.Helper()
	must(w.t, harness.FileOp{Kind: harness.Overwrite, Path: fileName(name), Data: content(name, size), Sync: true}.Do(mountOf(n)).Err())
}

// awaitFile waits until a node reads a file's content.
func (w world) awaitFile(n *harness.Node, name string, size int) {
	w.t.Helper()
	harness.Eventually(w.t, name+" can be read", func() error {
		var got bytes.Buffer
		if err := n.Admin.Read(w.t.Context(), "main", "/"+fileName(name), &got); err != nil || !bytes.Equal(got.Bytes(), content(name, size)) {
			return fmt.Errorf("%d bytes, %v", got.Len(), err)
		}
		return nil
	})
}

func (w world) awaitJournalCopy(n *harness.Node) {
	harness.Eventually(w.t, "the journal has a copy", func() error {
		if s, err := n.Admin.Status(w.t.Context()); err != nil || s.Namespaces[0].CopyAt == "" {
			return fmt.Errorf("%+v, %v", s.Namespaces, err)
		}
		return nil
	})
}

// traces searches every file of a node's disks for the marks. It returns the kinds of files that have one.
func (w world) traces(n *harness.Node) string {
	w.t.Helper()
	var kinds []string
	search := func(path string, e fs.DirEntry, err error) error {
		var p []byte
		if err == nil && e.Type().IsRegular() {
			p, err = os.ReadFile(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // a running node has replaced it
			return nil
		}
		if p = append(p, path...); bytes.Contains(p, []byte(nameMark)) || bytes.Contains(p, []byte(contentMark)) {
			kind := filepath.Base(path)
			for _, dir := range []string{"journal", "cache", "journal-copies", "audit", "access"} {
				if strings.Contains(path, "/"+dir+"/") {
					kind = dir
				}
			}
			kinds = append(kinds, kind)
		}
		return err
	}
	must(w.t, errors.Join(filepath.WalkDir(n.Data(), search), filepath.WalkDir(n.Data()+"-disk", search)))
	slices.Sort(kinds)
	return strings.Join(slices.Compact(kinds), " ")
}

// expectTraces checks which kinds of files have traces. A kind in brackets may have some.
func (w world) expectTraces(n *harness.Node, when, want string) {
	w.t.Helper()
	got := strings.Fields(w.traces(n))
	var required []string
	for kind := range strings.FieldsSeq(want) {
		if optional := strings.Trim(kind, "[]"); optional != kind {
			got = slices.DeleteFunc(got, func(k string) bool { return k == optional })
		} else {
			required = append(required, kind)
		}
	}
	if !slices.Equal(got, required) {
		w.t.Errorf("%s, %s has names or content in %q, want %q", when, filepath.Base(n.Data()), got, want)
	}
}
