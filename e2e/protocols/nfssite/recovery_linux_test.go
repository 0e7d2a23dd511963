package nfssite

import (
	"fmt"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// Without peers, one of the client's two connections finds each new session unknown, as it would at a node that doubts the other.
func TestInterruptedRecoveryKeepsAllLocks(t *testing.T) {
	t.Parallel()
	s := openSite(t, time.Minute, 3, harness.Spec{Config: withNFS})
	b := s.startBalancer()
	b.use(s.nodes[0])
	m := s.lan.Machine(t)
	must(t, m.Boot())
	m.Run(fmt.Sprintf("mount -t nfs -o nconnect=2 %s:/main /mnt", b.at.Addr))
	m.Run("exec 6>/mnt/a 7>/mnt/b 8>/mnt/c && flock 6 && flock 7 && flock 8")
	b.use(s.nodes[1:]...)
	m.Run("mkdir /mnt/{1..8} & waiting=$!")
	harness.Eventually(t, "the client has made several attempts", func() error {
		_, err := m.Try(`awk '$1 == "CREATE_SESSION:" && $2 >= 12 { found = 1 } END { exit !found }' /proc/self/mountstats`)
		return err
	})
	b.use(s.nodes[1])
	m.Run("wait $waiting")
	for i, name := range []string{"a", "b", "c"} {
		m.Run(fmt.Sprintf("echo text | dd conv=fsync >&%d", 6+i))
		s.want("a second holder of "+name, s.tryLock(s.nodes[0], name), errDenied)
	}
}

// The client's own node is healthy, but the client loses its connection while a change waits for a dead node.
func TestReadersGoOnAfterANewConnection(t *testing.T) {
	t.Parallel()
	s := openSite(t, time.Minute, 2, harness.Spec{Config: withNFS})
	b := s.startBalancer()
	b.use(s.nodes[0])
	m := s.lan.Machine(t)
	must(t, m.Boot())
	m.Run(fmt.Sprintf("mount -t nfs %s:/main /mnt && echo text | tee /mnt/sample /mnt/cached", b.at.Addr))
	_, err := s.dial(s.nodes[1]).Get("cached")
	must(t, err)
	s.nodes[1].Kill()
	m.Run("chmod 600 /mnt/cached & waiting=$!")
	harness.Eventually(t, "the change waits", func() error {
		_, err := m.Try("grep -q setattr /proc/$waiting/stack")
		return err
	})
	b.use()
	b.use(s.nodes[0])
	m.Run("cat /mnt/sample /mnt/sample /mnt/sample")
	if s.world.Hub.Logged("session expired") {
		t.Error("the reader has waited for the dead node")
	}
	start(s, s.nodes[1])
	m.Run("wait $waiting")
}
