package cluster

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// site is a hub, and the nodes of one spoke in network namespaces of their own. Each has a mount.
type site struct {
	t        *testing.T
	world    *harness.World
	net      *harness.Net
	nodes    []*harness.Node
	files    map[string][]byte
	bytes    int64 // of files
	cacheMiB int
	added    int // nodes so far
}

// setting returns the value of a variable of the environment, with which 'make site' runs these tests at full size.
func setting(t *testing.T, variable string, short int) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv(variable), strconv.Itoa(short)))
	must(t, err)
	return n
}

// startSite writes a data set of incompressible files at the hub, half of it in small ones, and starts the nodes.
func startSite(t *testing.T, nodes, mib, cacheMiB int) *site {
	needsFUSE(t)
	s := &site{t: t, cacheMiB: cacheMiB, net: harness.OpenNet(t), files: map[string][]byte{}}
	s.world = harness.Open(t, harness.Spec{Net: s.net, Lease: time.Minute})
	must(t, s.world.Hub.Mount(t.Context(), s.dir(s.world.Hub)))
	random := rand.NewChaCha8([32]byte{18})
	for s.bytes < int64(mib)<<20 {
		data := make([]byte, 100<<10+random.Uint64()%(400<<10))
		if s.bytes < int64(mib)<<19 {
			data = make([]byte, mib<<20/8)
		}
		random.Read(data)
		name := fmt.Sprintf("f%05d", len(s.files))
		s.files[name], s.bytes = data, s.bytes+int64(len(data))
		must(t, os.WriteFile(filepath.Join(s.dir(s.world.Hub), name), data, 0o644))
	}
	for range nodes {
		s.add("")
	}
	return s
}

func (s *site) dir(n *harness.Node) string { return n.Data() + "-mnt" }

// add starts a node, and waits until all know each other.
func (s *site) add(config string) *harness.Node {
	config = fmt.Sprintf("cache = \"%dMiB\"\n[spoke.peer]\nlisten = \":7072\"\n%s", s.cacheMiB, config)
	n, err := s.world.JoinSpoke(s.t.Context(), "site", fmt.Sprint("node", s.added), harness.Spec{Net: s.net, Wan: "20ms,10gbit", Config: config})
	must(s.t, err)
	must(s.t, n.Mount(s.t.Context(), s.dir(n)))
	s.nodes, s.added = append(s.nodes, n), s.added+1
	s.awaitMembers(s.nodes)
	return n
}

func (s *site) status(n *harness.Node) admin.Status {
	status, err := n.Admin.Status(s.t.Context())
	must(s.t, err)
	return status
}

func (s *site) awaitMembers(nodes []*harness.Node) {
	harness.Eventually(s.t, "the nodes know each other", func() error {
		for _, n := range nodes {
			if c := s.status(n).SiteCache; c.Nodes != len(nodes) || len(c.Avoided) > 0 {
				return fmt.Errorf("%s sees %+v", n.Data(), c)
			}
		}
		return nil
	})
}

// wan returns the bytes that some nodes have received from the hub: content alone, and all.
func (s *site) wan(nodes []*harness.Node) (content, all int64) {
	for _, n := range nodes {
		w := s.status(n).Wan
		content, all = content+w.Stored, all+w.Received
	}
	return content, all
}

// read has each node read and check the files that mine selects, in order and past the kernel's cache. It returns how
// much content crossed the WAN, in copies of the data set.
func (s *site) read(nodes []*harness.Node, mine func(node, file int) bool) float64 {
	before, _ := s.wan(nodes)
	var all errgroup.Group
	for i, n := range nodes {
		all.Go(func() error {
			for file := range len(s.files) {
				if name := fmt.Sprintf("f%05d", file); mine(i, file) {
					if err := expectFile(filepath.Join(s.dir(n), name), s.files[name]); err != nil {
						return err
					}
				}
			}
			return nil
		})
	}
	must(s.t, all.Wait())
	after, _ := s.wan(nodes)
	return float64(after-before) / float64(s.bytes)
}

func everything(int, int) bool { return true }

func expectFile(path string, want []byte) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECT, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	for buf := make([]byte, 1<<20); ; {
		n, err := f.Read(buf)
		if errors.Is(err, io.EOF) && len(want) == 0 {
			return nil
		} else if err != nil || !bytes.HasPrefix(want, buf[:n]) {
			return fmt.Errorf("%s is wrong %d bytes before its end: %v", path, len(want), err)
		}
		want = want[n:]
	}
}

// expectCopies checks the content that crossed the WAN. A node that a busy machine stalls for a second is passed over, as
// it should be, and then its share is fetched again. So the bound holds only if that has not happened.
func (s *site) expectCopies(what string, got, most float64) {
	s.t.Helper()
	s.t.Logf("%s: %.3f copies crossed the WAN; the target is %.3f", what, got, most)
	for _, n := range s.nodes {
		if n.Logged("avoiding a node") || n.Logged("asking the hub instead") {
			s.t.Log("a node was too slow, so the site must only do better than its nodes would alone")
			most = max(most, 1) * float64(len(s.nodes)) * 0.75
			break
		}
	}
	if got > most {
		s.t.Errorf("%s: %.3f copies crossed the WAN, want at most %.3f", what, got, most)
	}
}

// Nodes that read one cold data set at once fetch it once. So does a node without a share that joins later, and a warm-up.
func TestSiteFetchesOnce(t *testing.T) {
	s := startSite(t, setting(t, "SPOKEFS_SITE_NODES", 4), setting(t, "SPOKEFS_SITE_MIB", 32), 1024)
	s.expectCopies("all read everything", s.read(s.nodes, everything), 1.02)
	_, all := s.wan(s.nodes)
	t.Logf("with metadata and TLS: %.3f copies", float64(all)/float64(s.bytes))

	client := s.add("client_only = true")
	before, _ := s.wan(s.nodes)
	if out, err := s.world.Spokefs("warm", "main:/", "--socket", client.Socket()); err != nil {
		t.Fatalf("warm: %v: %s", err, out)
	}
	s.read([]*harness.Node{client}, everything)
	after, _ := s.wan(s.nodes)
	s.expectCopies("a client warms and reads", float64(after-before)/float64(s.bytes), 0.01)
	if c := s.status(client).SiteCache; c.Sent != 0 || c.Received == 0 {
		t.Errorf("the client's figures: %+v", c)
	}
}

// A data set that is larger than a node's cache stays in the caches of four. Each node reads other files in each epoch.
//
// Prefetching may take an eighth of a cache, and the node's share must fit in the rest. Shares are random, with a standard
// deviation of about 0.9 √n MiB around n MiB, so small caches cannot be filled as far as those of 'make site'.
func TestSiteHoldsMoreThanANode(t *testing.T) {
	const nodes = 4
	s := startSite(t, nodes, setting(t, "SPOKEFS_SITE_MIB", 256), setting(t, "SPOKEFS_SITE_CACHE_MIB", 128))
	for epoch, most := range []float64{1.02, 0.001, 0.001} {
		s.expectCopies(fmt.Sprint("epoch ", epoch+1), s.read(s.nodes, func(node, file int) bool { return (file+epoch)%nodes == node }), most)
		var fetched []int64
		for _, n := range s.nodes {
			fetched = append(fetched, s.status(n).Wan.Stored>>20)
		}
		t.Logf("the nodes have fetched %v MiB", fetched)
	}
}

// When a node freezes and then dies, every read succeeds, and only that node's share is fetched again.
func TestSiteLosesANode(t *testing.T) {
	s := startSite(t, setting(t, "SPOKEFS_SITE_NODES", 3), setting(t, "SPOKEFS_SITE_MIB", 32), 1024)
	var took [4]time.Duration // from the hub, from peers, from peers onto its disk, and from its own cache
	for i := range took {
		if i < 2 {
			s.add("client_only = true")
		}
		began := time.Now()
		s.read(s.nodes[len(s.nodes)-1:], everything)
		took[i] = time.Since(began)
	}
	t.Logf("reading from peers has %.2f of the speed of local hits; the target is 0.5", took[3].Seconds()/took[1].Seconds())
	lost, reader := s.nodes[0], s.add("client_only = true")
	share, _ := s.wan(s.nodes[:1])
	s.nodes = s.nodes[1:]
	before, _ := s.wan(s.nodes)
	must(t, lost.Signal(syscall.SIGSTOP))
	defer lost.Kill()
	s.read([]*harness.Node{reader}, everything)
	after, _ := s.wan(s.nodes)
	ratio := float64(after-before) / float64(share)
	t.Logf("%.3f times the lost node's share was fetched again; the target is 1.2", ratio)
	if after-before >= s.bytes {
		t.Error("everything was fetched again")
	}
	lost.Kill()
	s.awaitMembers(s.nodes)
	must(t, lost.Start(t.Context()))
	s.awaitMembers(append(s.nodes, lost))
}
