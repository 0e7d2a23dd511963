package nfssite

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

const floating = "10.81.0.200"

// TestKeepalived follows the recipe of docs/operate/nfs-site.md.
func TestKeepalived(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("keepalived"); err != nil {
		harness.Lacking(t, err)
	}
	s := openSite(t, *lease, 2, harness.Spec{Config: withPeers + withNFS, Wan: *wan})
	for _, n := range s.nodes {
		s.startKeepalived(n)
	}
	s.awaitAddress(s.nodes...)
	j := s.startJob(floating, map[string]string{"4.2": "vers=4.2", "3": version3 + ",timeo=30"},
		"reader:4.2 holder:4.2 counter:4.2 reader:3 writer:3")
	clear(j.longest)

	first := s.awaitAddress(s.nodes...)
	s.run(first, "spoke drain")
	second := s.awaitAddress(s.without(first)...)
	j.awaitProgress()
	must(t, first.Stop())
	j.awaitProgress()
	j.logLongest("drain")
	start(s, first)
	s.awaitHealth()

	must(t, second.Signal(syscall.SIGSTOP)) // its kernel still acknowledges the calls, so the client does not send them again
	frozen := time.Now()
	s.awaitAddress(first)
	t.Logf("the address has moved after %.1f s", time.Since(frozen).Seconds())
	j.awaitProgress()
	j.logLongest("freeze")
	must(t, second.Signal(syscall.SIGCONT))
	s.awaitHealth()

	s.run(first, "spoke drain") // the address returns to a process that has had the same connections
	s.awaitAddress(second)
	j.awaitProgress()
	j.finish()
}

func (s *site) startKeepalived(n *harness.Node) {
	recipe, err := os.ReadFile("../../../deploy/nfs/keepalived.conf")
	must(s.t, err)
	dir := s.t.TempDir()
	must(s.t, os.WriteFile(dir+"/conf", []byte(strings.NewReplacer("eth0", "lan", "10.1.0.100", floating).Replace(string(recipe))), 0o644))
	cmd := exec.Command("keepalived", "--dont-fork", "--log-console", "--no-syslog", "--vrrp",
		"--use-file", dir+"/conf", "--pid", dir+"/pid", "--vrrp_pid", dir+"/vrrp-pid")
	var log strings.Builder
	cmd.Stderr = &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	must(s.t, n.Host().Do(cmd.Start))
	s.t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		if cmd.Wait(); s.t.Failed() {
			s.t.Log(&log)
		}
	})
}

// awaitAddress waits until one of some nodes has the floating address.
func (s *site) awaitAddress(among ...*harness.Node) (found *harness.Node) {
	harness.Eventually(s.t, "a node has the address", func() (err error) {
		for _, found = range among {
			var addrs []net.Addr
			err = found.Host().Do(func() (err error) { addrs, err = net.InterfaceAddrs(); return err })
			if strings.Contains(fmt.Sprint(addrs), floating) {
				return nil
			}
		}
		return fmt.Errorf("none has (%v)", err)
	})
	return found
}
