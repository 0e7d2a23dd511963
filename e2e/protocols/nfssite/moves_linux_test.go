package nfssite

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
)

const (
	errDenied     = nfs4client.Status(v4.NFS4ERR_DENIED)
	errBadSession = nfs4client.Status(v4.NFS4ERR_BADSESSION)
)

func (s *site) dial(at *harness.Node) (c *nfs4client.Client) {
	must(s.t, s.lan.Switch.Do(func() (err error) { c, err = nfs4client.Dial(nfsAddr(at), "/main", 0, 0); return err }))
	s.t.Cleanup(c.Close)
	return c
}

func (s *site) connect(c *nfs4client.Client, to *harness.Node) *nfs4client.Client {
	must(s.t, s.lan.Switch.Do(func() error { return c.Connect(nfsAddr(to)) }))
	s.t.Cleanup(c.Close)
	return c
}

// locked creates a file and locks it.
func (s *site) locked(c *nfs4client.Client, name string) *nfs4client.File {
	s.t.Helper()
	f, err := c.Create(name)
	must(s.t, err)
	must(s.t, f.Lock(false))
	return f
}

// move has a client start again at a node, and reclaim some locked files.
func (s *site) move(c *nfs4client.Client, to *harness.Node, files ...*nfs4client.File) {
	s.t.Helper()
	must(s.t, s.connect(c, to).Recover())
	for _, f := range files {
		must(s.t, f.Reclaim())
		must(s.t, f.Lock(true))
	}
	must(s.t, c.CompleteReclaim())
}

// tryLock has a new client ask for a lock.
func (s *site) tryLock(at *harness.Node, name string) error {
	c := s.dial(at)
	defer c.Close()
	f, err := c.Open(name, nfs4client.Write, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Lock(false)
}

func (s *site) want(what string, got, want error) {
	s.t.Helper()
	if got != want {
		s.t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (s *site) awaitFree(at *harness.Node, name string) {
	harness.Eventually(s.t, name+" is free", func() error { return s.tryLock(at, name) })
}

// Without peers, only the hub connects the nodes. No wait here may last as long as a lease.
func TestMovesWithoutPeers(t *testing.T) {
	t.Parallel()
	s := openSite(t, time.Minute, 2, harness.Spec{Config: withNFS + "lease = \"5m\"\n"})
	s.locksAndRemovedFilesMove()
	s.twoAddressesAreTwoClients()
	s.reclaimGrantsNoAccess()
	s.operatorEndsClient()
	s.twoMountsShareANode()
	s.locksFollowANewAddress()
	s.run(s.world.Hub, "fsck main")
	if s.world.Hub.Logged("session expired") {
		t.Error("a node has had to wait for another's lease")
	}
}

func (s *site) locksAndRemovedFilesMove() {
	a, b := s.nodes[0], s.nodes[1]
	c := s.dial(a)
	kept, removed := s.locked(c, "kept"), s.locked(c, "removed")
	s.locked(c, "forgotten")
	must(s.t, s.dial(b).Remove("removed"))
	check := func(at *harness.Node) {
		s.t.Helper()
		s.move(c, at, kept, removed)
		must(s.t, errors.Join(kept.Overwrite([]byte("new")), removed.Overwrite([]byte("new"))))
		s.want("a second holder", s.tryLock(at, "kept"), errDenied)
	}
	left := c.Twin()
	check(b)
	s.want("a late request at the former node", s.connect(left, a).Put("kept", []byte("old")), errBadSession)
	s.awaitFree(a, "forgotten")
	check(a)
	must(s.t, a.Stop())
	s.want("a second holder while the client has no node", s.tryLock(b, "kept"), errDenied)
	check(b)
	must(s.t, a.Start(s.t.Context()))
	b.Kill()
	must(s.t, b.Start(s.t.Context()))
	check(b)

	must(s.t, s.connect(c, a).NewSession()) // without showing its old ID
	must(s.t, errors.Join(kept.Reclaim(), kept.Lock(true), c.CompleteReclaim(), kept.Close()))
	s.awaitFree(b, "kept")
}

func (s *site) twoAddressesAreTwoClients() {
	first := s.dial(s.nodes[0])
	one := s.locked(first, "one")
	second := s.connect(first.Twin(), s.nodes[1])
	must(s.t, errors.Join(second.NewSession(), second.CompleteReclaim()))
	two := s.locked(second, "two")
	must(s.t, errors.Join(one.Overwrite([]byte("1")), two.Overwrite([]byte("2"))))
	s.want("a second holder", s.tryLock(s.nodes[1], "one"), errDenied)
}

func (s *site) twoMountsShareANode() {
	a, b := s.nodes[0], s.nodes[1]
	first := s.dial(a)
	moved := s.locked(first, "moved")
	second := s.connect(first.Twin(), b)
	must(s.t, errors.Join(second.NewSession(), second.CompleteReclaim()))
	resident := s.locked(second, "resident")
	s.move(first, b, moved)
	also, err := second.Open("moved", nfs4client.Write, 0)
	must(s.t, err)
	must(s.t, errors.Join(also.Close(), moved.Overwrite([]byte("1")), resident.Overwrite([]byte("2"))))
	s.move(second, a, resident)
	must(s.t, errors.Join(moved.Overwrite([]byte("3")), resident.Overwrite([]byte("4"))))
	s.want("a second holder", s.tryLock(a, "moved"), errDenied)
	s.want("a second holder", s.tryLock(b, "resident"), errDenied)
}

func (s *site) locksFollowANewAddress() {
	a, b := s.nodes[0], s.nodes[1]
	addresses := []net.IP{{10, 81, 0, 101}, {10, 81, 0, 102}}
	for _, ip := range addresses {
		must(s.t, s.lan.Switch.Do(exec.Command("sh", "-ec",
			fmt.Sprintf(`ip address add %s/24 dev "$(ip -o -4 address show to 10.81.0.1 | cut -d ' ' -f 2)"`, ip)).Run))
	}
	c := s.dial(a)
	roaming := s.locked(c, "roaming")
	namesake := c.Twin() // another machine, with the same host name and even the same verifier
	namesake.From = addresses[1]
	must(s.t, errors.Join(s.connect(namesake, b).NewSession(), namesake.CompleteReclaim()))
	own := s.locked(namesake, "namesake")
	for _, next := range []struct {
		from net.IP
		node *harness.Node
	}{{addresses[0], b}, {nil, b}, {addresses[0], a}} {
		c.From = next.from
		s.move(c, next.node, roaming)
		must(s.t, errors.Join(roaming.Overwrite([]byte("1")), own.Overwrite([]byte("2"))))
		other, err := namesake.Open("roaming", nfs4client.Write, 0)
		must(s.t, err)
		s.want("the lock of a namesake", other.Lock(false), errDenied)
		must(s.t, other.Close())
		s.want("a second holder", s.tryLock(a, "roaming"), errDenied)
		s.want("a second holder", s.tryLock(a, "namesake"), errDenied)
	}
}

func (s *site) reclaimGrantsNoAccess() {
	c := s.dial(s.nodes[0])
	f := s.locked(c, "of-root")
	must(s.t, s.connect(c, s.nodes[1]).Recover())
	c.UID, c.GID = 1000, 1000
	must(s.t, errors.Join(f.Reclaim(), f.Lock(true), c.CompleteReclaim()))
	if f.Lock(false) == nil || f.Overwrite([]byte("x")) == nil {
		s.t.Error("a reclaim has let a user lock or write another's file")
	}
	s.want("a second holder, while the first may still read", s.tryLock(s.nodes[0], "of-root"), errDenied)
}

func (s *site) operatorEndsClient() {
	c := s.dial(s.nodes[0])
	f := s.locked(c, "ended")
	must(s.t, f.Overwrite([]byte("abc")))
	row := regexp.MustCompile(`10\.81\.0\.1 +west/\S+ +4\.1 +\d+ +0 B +3 B +1 +1 +` + c.Name)
	for _, at := range []*harness.Node{s.world.Hub, s.nodes[0]} {
		if list := s.run(at, "nfs clients"); !row.MatchString(list) {
			s.t.Errorf("the list lacks %s:\n%s", row, list)
		}
	}
	s.run(s.world.Hub, "nfs end 10.81.0.1 --name "+c.Name)
	s.awaitFree(s.nodes[1], "ended")
	s.want("another client's lock", s.tryLock(s.nodes[1], "one"), errDenied)
	must(s.t, errors.Join(c.Recover(), f.Reclaim()))
	s.want("a reclaim after the end", f.Lock(true), nfs4client.Status(v4.NFS4ERR_RECLAIM_BAD))
}

// The frozen node finds a request in its socket when it wakes up, after the client has saved the file elsewhere.
func TestFrozenNodeChangesNothing(t *testing.T) {
	t.Parallel()
	s := openSite(t, 2*shortLease, 2, harness.Spec{Config: withNFS})
	a, b := s.nodes[0], s.nodes[1]
	c := s.dial(a)
	lock := s.locked(c, "lock")
	left := s.connect(c.Twin(), a)
	must(t, a.Signal(syscall.SIGSTOP))
	late := make(chan error, 1)
	go func() { late <- left.Put("saved", []byte("old")) }()
	s.move(c, b, lock)
	must(t, c.Put("saved", []byte("new")))
	must(t, a.Signal(syscall.SIGCONT))
	if err := <-late; err == nil || s.contentAtHub("saved") != "new" {
		t.Errorf("the late request got %v, and the file has %q", err, s.contentAtHub("saved"))
	}
	s.awaitHealth()
	s.want("a second holder", s.tryLock(a, "lock"), errDenied)
	must(t, lock.Overwrite([]byte("still mine")))
}

func TestReclaimDoesNotWaitForDeadWriter(t *testing.T) {
	t.Parallel()
	s := openSite(t, time.Minute, 2, harness.Spec{Config: withNFS})
	must(t, s.world.Hub.Admin.Write(t.Context(), "main", "/sample", strings.NewReader("data")))
	c := s.dial(s.nodes[0])
	log := s.locked(c, "log")
	must(t, log.Overwrite([]byte("step 1")))
	s.nodes[0].Kill()
	s.move(c, s.nodes[1], log)
	got, err := c.Get("sample")
	if string(got) != "data" || s.world.Hub.Logged("session expired") {
		t.Errorf("the reader got %q and %v, or has waited for the dead node", got, err)
	}
}

func TestPeers(t *testing.T) {
	t.Parallel()
	s := openSite(t, 2*shortLease, 3, harness.Spec{Config: withPeers + withNFS})
	a, b, other := s.nodes[0], s.nodes[1], s.nodes[2]
	c := s.dial(a)
	lock := s.locked(c, "lock")
	s.connect(c, b)
	must(t, lock.Overwrite(make([]byte, 3<<20))) // in the same session
	mkdir := c.MkdirOps("once")
	_, err := c.Do(mkdir...)
	must(t, err)

	s.run(a, "spoke drain")
	s.awaitReadiness(a, "drained")
	must(t, a.Stop())
	_, err = c.Repeat(mkdir...) // as if the reply had been lost
	s.want("a request for a node that has gone", err, errBadSession)
	s.move(c, other, lock)
	_, err = c.Do(mkdir...)
	s.want("the same request at a third node", err, nil)
	s.want("a new request", c.Mkdir("once"), nfs4client.Status(v4.NFS4ERR_EXIST))

	s.cutOff(b)
	s.awaitReadiness(b, "lapsed")
	s.cutOff(other)
	s.awaitReadiness(b, "ok")
	must(t, s.lan.Heal())
}

func (s *site) awaitReadiness(n *harness.Node, want string) {
	harness.Eventually(s.t, "/readyz says "+want, func() error {
		return n.Host().Do(func() error {
			out, err := exec.Command("curl", "-sS", "--noproxy", "*", "http://127.0.0.1:9470/readyz").CombinedOutput()
			if !strings.Contains(string(out), want) {
				return fmt.Errorf("%s %v", out, err)
			}
			return err
		})
	})
}
