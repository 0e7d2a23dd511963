package upgrade

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/internal/testenv"
)

// TestEarlierReleasesLeaveAMarkedDirectoryAlone starts each release on the directories of a hub and a spoke.
func TestEarlierReleasesLeaveAMarkedDirectoryAlone(t *testing.T) {
	testenv.Long(t)
	w := openHub(t, currentProgram(t), false)
	east := joinSite(t, w, "east")
	killWithFullJournal(t, east)
	w.Hub.Kill()
	dirs := []string{w.Hub.Data(), w.Hub.Data() + "-home", east.Data()}
	for _, dir := range dirs {
		_, err := os.Readlink(filepath.Join(dir, "LOCK"))
		must(t, err)
	}
	config := filepath.Join(w.Dir, "old.toml")
	for _, r := range lacking(t, feature.Newest) {
		for table, command := range map[string][]string{"hub": {"hub", config}, "spoke": {"spoke", "run", config}} {
			dir := map[string]string{"hub": w.Hub.Data(), "spoke": east.Data()}[table]
			text := fmt.Sprintf("[%s]\ndata = %q\n", table, dir)
			if table == "hub" {
				text += fmt.Sprintf("listen = %q\n", w.Hub.Endpoint("hub"))
			}
			must(t, os.WriteFile(config, []byte(text), 0o600))
			before := describeTree(t, dir)
			out, err := run(t, program(t, r.name), command...)
			refused := bytes.Contains(out, []byte(dir+"/LOCK")) || bytes.Contains(out, []byte("start a newer release"))
			if err == nil || !refused {
				t.Errorf("a %s of release %s: %v: %s", table, r.name, err, out)
			}
			expectTree(t, dir, before)
		}
	}
}

// TestSkippingARelease follows the changelog from release 0.5.0, with a hub of three nodes of which one is gone for good.
func TestSkippingARelease(t *testing.T) {
	testenv.Long(t)
	old, current := program(t, "0.5.0"), currentProgram(t)
	f := &fleet{World: openHub(t, old, true), t: t}
	f.joinHubNodes()
	east, west := joinSite(t, f.World, "east"), joinSite(t, f.World, "west")
	job := killWithFullJournal(t, east)
	journal := filepath.Join(east.Data(), "namespaces", "main", "journal")
	before := describeTree(t, journal)
	for _, n := range f.Hubs() {
		must(t, n.Stop())
	}
	for _, n := range f.Hubs()[:2] {
		restart(t, n, current)
	}
	f.awaitStatus(current, f.Hub, "serves no files below cluster version 14: hub node hub-3")
	must(t, f.Hub.Admin.RemoveMember(bounded(t), "hub-3"))
	awaitVersion(t, feature.Floor, f.Hubs()[:2]...)

	expectRefusal(t, east.Node, old, "upgrade the older one")
	expectTree(t, journal, before)
	restart(t, east.Node, current)
	job.checkLocked(t, east)
	restart(t, west.Node, current) // which has run all along
	job.checkLocked(t, west)
}

// killWithFullJournal writes a large file without a sync, and kills the spoke.
func killWithFullJournal(t *testing.T, s *site) *client {
	t.Helper()
	job := newClient(t, s, "job")
	job.killWhileWriting(t, "large")
	must(t, s.Stop())
	return job
}

// expectRefusal starts a stopped node with a program that must end, and log one of the reasons.
func expectRefusal(t *testing.T, n *harness.Node, program string, reasons ...string) {
	t.Helper()
	logged := func() (times int) {
		for _, reason := range reasons {
			times += n.TimesLogged(reason)
		}
		return times
	}
	before := logged()
	n.SetProgram(program)
	err := n.Start(bounded(t)) // a node of a replicated hub may say that it is ready first
	harness.Eventually(t, program+" gives up", func() error {
		if n.Running() {
			return errors.New("it runs")
		}
		return nil
	})
	if logged() == before {
		t.Fatal(n.Explain(fmt.Errorf("%s has logged none of %q: %v", program, reasons, err)))
	}
}

func run(t *testing.T, program string, args ...string) ([]byte, error) {
	return exec.CommandContext(bounded(t), program, args...).CombinedOutput()
}

// describeTree returns a line for each entry below a directory, with its time and the digest of its content.
func describeTree(t *testing.T, dir string) (lines []string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		var content []byte
		if info.Mode().IsRegular() {
			content, err = os.ReadFile(path)
		}
		lines = append(lines, fmt.Sprintf("%s %v %v %x", path, info.Mode(), info.ModTime(), sha256.Sum256(content)))
		return err
	}))
	return lines
}

func expectTree(t *testing.T, dir string, want []string) {
	t.Helper()
	got := describeTree(t, dir)
	if !slices.Equal(got, want) {
		changed := slices.DeleteFunc(got, func(line string) bool { return slices.Contains(want, line) })
		t.Fatalf("%s has changed: %q", dir, changed)
	}
}
