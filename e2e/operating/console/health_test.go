package console

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// signals are the actions that pause, resume and kill the spoke that they name.
func (f *testFabric) signals(t *testing.T) actions {
	t.Cleanup(func() {
		for _, n := range f.spokes {
			n.Signal(syscall.SIGCONT) // it may have been killed
		}
	})
	return actions{
		"pause":  does(func(name string) { must(t, f.spokes[name].Signal(syscall.SIGSTOP)) }),
		"resume": does(func(name string) { must(t, f.spokes[name].Signal(syscall.SIGCONT)) }),
		"kill":   does(func(name string) { f.spokes[name].Kill() }),
	}
}

func TestSitesThatFail(t *testing.T) {
	need(t, installAll)
	f := newFabric(t)
	f.write(t, "/file", []byte("content"))
	for _, name := range []string{"east", "west"} {
		must(t, f.addSpoke(t, name, harness.Spec{}).Admin.Read(t.Context(), "main", "/file", io.Discard))
	}
	f.addUser(t, admin.User{Name: "sam", Roles: system.Roles{{Role: system.Viewer, Namespace: "main"}}})
	browse(t, f.url, "sitesThatFail", f.signals(t))
}

func TestASnapshotNamesTheSiteThatItLacks(t *testing.T) {
	need(t, installAll)
	f := newFabric(t)
	west := f.addSpoke(t, "west", harness.Spec{})
	pause := f.signals(t)["pause"]
	browse(t, f.url, "snapshotWithoutASite", actions{"write and pause": func(string) string {
		must(t, west.Admin.Write(t.Context(), "main", "/file", strings.NewReader("new")))
		return pause("west")
	}})
}

func TestABucketThatHangs(t *testing.T) {
	need(t, installAll)
	store := harness.OpenMinIO(t)
	f := newFabricOn(t, harness.Spec{Store: store})
	f.addUser(t, admin.User{Name: "sam", Roles: system.Roles{{Role: system.Viewer, Namespace: "main"}}})
	west := f.addSpoke(t, "west", harness.Spec{})
	t.Cleanup(func() { store.Signal(syscall.SIGCONT) })
	written := make(chan error, 1)
	browse(t, f.url, "bucketThatHangs", actions{
		"hang": does(func(string) {
			must(t, store.Signal(syscall.SIGSTOP))
			go func() { written <- west.Admin.Write(t.Context(), "main", "/file", randomBytes(1<<20)) }()
		}),
		"resume": does(func(string) { must(t, store.Signal(syscall.SIGCONT)) }),
		"link":   f.links(t),
	})
	harness.Eventually(t, "the write ends", func() error {
		if len(written) == 0 {
			return os.ErrDeadlineExceeded
		}
		return nil
	})
	must(t, <-written)
}

func randomBytes(n int64) io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), n) }

func TestAHubOfThreeNodes(t *testing.T) {
	need(t, installAll)
	f := newFabricOn(t, harness.Spec{Cluster: true})
	f.Hub.SetConfig("") // the others would inherit the address of the API
	others := map[string]*harness.Node{}
	for _, name := range []string{"hub-2", "hub-3"} {
		n, err := f.JoinHub(t.Context(), name)
		must(t, err)
		others[name] = n
	}
	browse(t, f.url, "threeHubNodes", actions{
		"kill":  does(func(name string) { others[name].Kill() }),
		"start": does(func(name string) { must(t, others[name].Start(t.Context())) }),
	})
}

func TestHistoryHasTheTrafficOfAStoppedSpoke(t *testing.T) {
	f := newFabric(t)
	const size = 2 << 20
	must(t, f.Hub.Admin.Write(t.Context(), "main", "/traffic", randomBytes(size)))
	west := f.addSpoke(t, "west", harness.Spec{})
	must(t, west.Admin.Read(t.Context(), "main", "/traffic", io.Discard))
	must(t, west.Stop())
	harness.Eventually(t, "the history has the read and the growth", func() error {
		h, err := f.Hub.Admin.UsageHistory(t.Context())
		must(t, err)
		var down, growth int64
		for _, s := range h.Spokes {
			for _, d := range s.Days {
				down += d.Down
			}
		}
		for _, n := range h.Namespaces {
			growth += n.Days[len(n.Days)-1].Bytes - n.Before
		}
		if down < size || down >= 2*size || growth < size {
			return fmt.Errorf("%+v", h)
		}
		return nil
	})
}

func TestAMissingMountNamesTheRuleThatBarsIt(t *testing.T) {
	need(t, fuse.Available)
	f, ctx := newFabric(t), t.Context()
	west := f.addSpoke(t, "west", harness.Spec{})
	must(t, west.Mount(ctx, filepath.Join(f.Dir, "west-mnt")))
	_, err := f.Hub.Admin.SetResidency(ctx, admin.ResidencySetting{Namespace: "main", Rule: system.ResidencyRule{HubOnly: true}})
	must(t, err)
	must(t, west.Stop())
	must(t, west.Start(ctx))
	harness.Eventually(t, "a finding names the rule", func() error {
		view, err := f.Hub.Admin.Fabric(ctx)
		if !slices.ContainsFunc(view.Findings, func(f admin.Finding) bool { return strings.Contains(f.Summary, "residency rule") }) {
			return fmt.Errorf("%+v, %v", view.Findings, err)
		}
		return nil
	})
}
