package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/crashfs"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// Clients at both sites go on, and lose nothing, whatever ails the disk of one of three hub nodes.
func TestSickMetadataDisk(t *testing.T) {
	t.Parallel()
	needsFUSE(t)
	harness.Root(t)
	r := &rig{disks: map[string]*crashfs.Disk{}}
	r.World, r.spokes, r.mounts = openCluster(t, 3, harness.Spec{Cluster: true, Disk: r.mountDisk})
	for _, f := range []fault{
		{name: "slow", strike: func(r round) {
			defer r.hinderDisk(r.leader(), func(bool) syscall.Errno { time.Sleep(20 * time.Millisecond); return 0 })()
			r.progress(west, east)
		}},
		{name: "frozen at the leader", strike: func(r round) { r.freezeDisk(r.leader()) }},
		{name: "frozen at a follower", strike: func(r round) { r.freezeDisk(r.hubBesides(r.leader())) }},
		{name: "failing", strike: func(r round) { r.breakDisk(func(bool) syscall.Errno { return syscall.EIO }) }},
		{name: "refuses fsync", strike: func(r round) {
			r.breakDisk(func(fsync bool) syscall.Errno { return map[bool]syscall.Errno{true: syscall.EIO}[fsync] })
		}},
	} {
		r.run(t, f)
	}
}

func (r round) hinderDisk(n *harness.Node, hinder func(fsync bool) syscall.Errno) (heal func()) {
	r.disks[n.Data()].Hinder.Store(&hinder)
	return func() { r.disks[n.Data()].Hinder.Store(nil) }
}

func (r round) freezeDisk(n *harness.Node) {
	thawed := make(chan struct{})
	defer close(thawed)
	defer r.hinderDisk(n, func(bool) syscall.Errno { <-thawed; return 0 })()
	harness.Eventually(r.t, "the status names the disk", func() error {
		s, err := n.Admin.Status(r.t.Context())
		if err == nil && !slices.ContainsFunc(s.Waiting, func(w admin.Waiting) bool { return strings.Contains(w.For, "hub's metadata") }) {
			err = fmt.Errorf("it has %+v", s.Waiting)
		}
		return err
	})
	r.progress(west, east)
}

func (r round) breakDisk(hinder func(fsync bool) syscall.Errno) {
	n := r.leader()
	r.outliveNode(n, r.hinderDisk(n, hinder))
}

func TestASpokeStartsWithoutANamespaceThatDoesNotOpen(t *testing.T) {
	t.Parallel()
	w := harness.Open(t, harness.Spec{})
	n, err := w.Join(t.Context(), "site", harness.Spec{})
	must(t, err)
	must(t, n.Stop())
	run(t, w, w.Hub, true, "", "namespace", "create", "broken")
	run(t, w, w.Hub, true, "", "portal", "create", "broken", "--namespace", "broken")
	run(t, w, w.Hub, true, "", "spoke", "grant", "site", "broken")
	obstacle := filepath.Join(n.Data(), "namespaces", "broken", "journal")
	must(t, errors.Join(os.Mkdir(filepath.Dir(obstacle), 0o700), os.WriteFile(obstacle, nil, 0o600)))

	must(t, n.Start(t.Context()))
	must(t, n.Admin.Write(t.Context(), "main", "/file", strings.NewReader("text")))
	awaitFinding(t, w.Hub, "SpokefsPortalsStale")
	must(t, os.Remove(obstacle))
	harness.Eventually(t, "the namespace opens", func() error {
		return n.Admin.Write(t.Context(), "broken", "/file", strings.NewReader("text"))
	})
}

func TestAdminCommandsGoOnWhileANamespaceDoesNotOpen(t *testing.T) {
	t.Parallel()
	w := harness.Open(t, harness.Spec{Cluster: true})
	must(t, os.WriteFile(filepath.Join(w.Hub.Data(), "namespaces", "broken"), nil, 0o600))
	run(t, w, w.Hub, false, "namespace broken", "namespace", "create", "broken")
	run(t, w, w.Hub, true, "", "key", "remove", w.Key.Access)
}
