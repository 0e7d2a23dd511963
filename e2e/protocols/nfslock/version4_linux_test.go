package nfslock

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// config4 has no port mapper. Its grace period ends in time only if the clients end it.
const config4 = "[spoke.nfs]\nlisten = \":2049\"\nlock_grace = \"10m\"\nlease = \"15s\"\n"

// TestKernelVersion4 has machines without any RPC service. One mounts without options, and the other as csi-driver-nfs does.
func TestKernelVersion4(t *testing.T) {
	t.Parallel()
	s := openSites(t, config4)
	s.mount4(s.a, "main", "")
	s.mount4(s.b, "main", "-o nfsvers=4.1,nconnect=2")
	s.a.Run("grep 'vers=4.2.*local_lock=none' /proc/mounts")
	for _, m := range []*harness.Machine{s.a, s.b} { // so that a busy test machine ends no lease, and restarts are noticed at once
		m.Run("until [ -e /tmp/quiet ]; do stat -f . >/dev/null 2>&1; sleep 1; done & active=$!")
	}
	s.flock(t)
	s.ranges(t)
	s.count(t)

	s.b.Run("flock 7")
	s.b.PowerOff()
	s.snapshotDelegations(t) // while its lease runs out
	s.awaitFree(t, "dropped")
	if !s.lockedAtFUSE(t, "kept") {
		t.Error("the live client has lost the lock that it reclaimed")
	}
	s.a.Run("echo still mine >&7 && exec 7>&-")

	s.admin(t, "portal update main --delegations")
	s.liveDelegations(t)
	s.delegationsEnd(t)

	s.a.Run("touch /tmp/quiet; wait $active; cd / && umount /tmp/main")
	s.restart(t, config4+"portmap = \":111\"\nmax_version = 3\n")
	s.mount4(s.a, "main", "-o nolock")
	s.a.Run("grep vers=3 /proc/mounts")
}

func (s *sites) mount4(m *harness.Machine, portal, options string) {
	m.Run(fmt.Sprintf("mkdir -p /tmp/%[1]s && mount -t nfs %s %s:/%[1]s /tmp/%[1]s && cd /tmp/%[1]s", portal, options, s.spoke.Host().Addr))
}

func (s *sites) restart(t *testing.T, config string) {
	must(t, s.spoke.Stop())
	s.spoke.SetConfig(config)
	must(t, s.spoke.Start(t.Context()))
}

// delegated reports whether the first machine reads a file without opening it at the server.
func (s *sites) delegated(name string) bool {
	const opens = "awk '$1 ~ /^OPEN/ { n += $2 } END { print n }' /proc/self/mountstats"
	before := s.a.Run(opens)
	return s.a.Run("cat "+name+" >/dev/null && "+opens) == before
}

func (s *sites) awaitDelegation(t *testing.T, name string) {
	t.Helper()
	harness.Eventually(t, name+" is delegated", func() error {
		if !s.delegated(name) {
			return errors.New("the client has sent OPEN")
		}
		return nil
	})
}

func (s *sites) snapshotDelegations(t *testing.T) {
	s.admin(t, "snapshot create main v1")
	s.awaitDelegation(t, ".snapshot/v1/counter")
	s.withdrawDelegated(t, "closed", "true")
	s.withdrawDelegated(t, "open", "exec 5<counter") // the client then fails to return the delegation, and keeps it
}

// withdrawDelegated makes a portal for the snapshot, runs a command once a file there is delegated, and ends the client's access.
func (s *sites) withdrawDelegated(t *testing.T, portal, command string) {
	s.admin(t, "portal create "+portal+" --namespace main --snapshot v1 --clients 10.81.0.0/24")
	harness.Eventually(t, "the site has the portal", func() error { _, err := s.spoke.Admin.List(t.Context(), portal, "/"); return err })
	s.mount4(s.a, portal, "-o actimeo=3600") // so that only a recall ends the client's reads
	s.awaitDelegation(t, "counter")
	s.a.Run(command)
	s.admin(t, "portal update "+portal+" --clients 192.0.2.0/24")
	harness.Eventually(t, "access to the "+portal+" file ends", func() error {
		_, err := s.a.Try("! cat counter")
		return err
	})
	s.a.Run("exec 5<&- && cd /tmp/main && umount -l /tmp/" + portal)
}

// liveDelegations changes a delegated file at the other site, while the client has it open and while it has not.
func (s *sites) liveDelegations(t *testing.T) {
	name := filepath.Join(s.fuse, "live")
	s.a.Run("echo first >live")
	for i, change := range []func(text []byte) error{
		func(text []byte) error { return os.WriteFile(name, text, 0o666) },
		func(text []byte) error { s.a.Run("exec 6<live"); return os.WriteFile(name, text, 0o666) },
		func(text []byte) error {
			return errors.Join(os.WriteFile(name+".new", text, 0o666), os.Rename(name+".new", name))
		},
	} {
		s.awaitDelegation(t, "live")
		want := fmt.Sprint("version ", i)
		must(t, change([]byte(want)))
		if got := s.a.Run("cat live; exec 6<&-"); got != want {
			t.Errorf("the client reads %q, want %q", got, want)
		}
	}
	if s.spoke.Logged("has not returned a delegation") {
		t.Error("a delegation was revoked")
	}
}

// delegationsEnd takes the option away while the client has a delegation, and gives it back.
func (s *sites) delegationsEnd(t *testing.T) {
	s.awaitDelegation(t, "live")
	s.admin(t, "portal update main --delegations=false")
	harness.Eventually(t, "the delegation ends", func() error {
		if s.delegated("live") {
			return errors.New("the client has sent no OPEN")
		}
		return nil
	})
	s.admin(t, "portal update main --delegations")
}
