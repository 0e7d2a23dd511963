package upgrade

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// release is a line of releases.txt.
type release struct {
	name   string
	newest uint32 // cluster version
}

// releases returns all releases, the oldest first.
func releases(t *testing.T) (all []release) {
	text, err := os.ReadFile("releases.txt")
	must(t, err)
	for line := range strings.Lines(string(text)) {
		var r release
		var commit string
		_, err := fmt.Sscan(line, &r.name, &commit, &r.newest)
		must(t, err)
		all = append(all, r)
	}
	return all
}

// lacking returns the releases that do not support a cluster version, the oldest first.
func lacking(t *testing.T, version uint32) (old []release) {
	for _, r := range releases(t) {
		if r.newest < version {
			old = append(old, r)
		}
	}
	return old
}

// program returns the path of a release's spokefs.
func program(t *testing.T, name string) string {
	t.Helper()
	var messages bytes.Buffer
	build := exec.Command("./build.sh", name)
	build.Stderr = &messages
	path, err := build.Output()
	const noHistory = 3
	if build.ProcessState.ExitCode() == noHistory {
		harness.Lacking(t, errors.New(messages.String()))
	}
	if err != nil {
		t.Fatalf("build.sh: %v: %s", err, &messages)
	}
	return strings.TrimSpace(string(path))
}

// currentProgram returns the path of the work tree's spokefs.
func currentProgram(t *testing.T) string {
	t.Helper()
	path, err := harness.Binary()
	must(t, err)
	return path
}

// A release that is in development must find all earlier ones in the list.
func TestEveryRecordedReleaseIsListed(t *testing.T) {
	records, err := filepath.Glob("../../../cmd/spokefs/testdata/released-*.txt")
	must(t, err)
	source, err := os.ReadFile("../../../cmd/spokefs/version.go")
	must(t, err)
	listed := map[string]bool{}
	for _, r := range releases(t) {
		listed[r.name] = true
	}
	for _, record := range records {
		name := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(record), "released-"), ".txt")
		isThisCommit := bytes.Contains(source, fmt.Appendf(nil, "sourceVersion = %q", name))
		if !listed[name] && !isThisCommit {
			t.Errorf("releases.txt lacks release %s", name)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// bounded returns a context that ends when a step has clearly hung.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// openHub starts a hub's first node at the newest cluster version of its program.
func openHub(t *testing.T, program string, replicated bool) *harness.World {
	t.Helper()
	harness.Root(t)
	if _, err := os.Stat("/dev/fuse"); err != nil {
		harness.Lacking(t, err)
	}
	config := "initial_cluster_version = \"newest\"\n" // as 'hub init' of the earlier releases had it
	return harness.Open(t, harness.Spec{Program: program, Cluster: replicated, HubConfig: config})
}

// site is a spoke with a mount. Its link is slow enough that a large file is still in the journal after its close.
type site struct {
	*harness.Node
	name, mount string
}

func joinSite(t *testing.T, w *harness.World, name string) *site {
	t.Helper()
	node, err := w.Join(bounded(t), name, harness.Spec{S3: true, Wan: "1ms,100mbit"})
	must(t, err)
	s := &site{Node: node, name: name, mount: filepath.Join(w.Dir, name+"-mount")}
	must(t, os.Mkdir(s.mount, 0o755))
	must(t, node.Mount(bounded(t), s.mount))
	return s
}

// restart stops a node unless it is dead, and starts it with another program.
func restart(t *testing.T, n *harness.Node, program string) {
	t.Helper()
	must(t, n.Stop())
	n.SetProgram(program)
	must(t, n.Start(bounded(t)))
}
