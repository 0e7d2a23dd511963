package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// A checkpoint that one node has written is restored at the others.
func TestSiteKeepsWhatItWrites(t *testing.T) {
	s := startSite(t, 0, 0, 256)
	writer, readers := s.add("client_only = true"), []*harness.Node{s.add(""), s.add("")}
	random := rand.NewChaCha8([32]byte{30})
	save := func(size int) *os.File {
		name, data := fmt.Sprintf("f%05d", len(s.files)), make([]byte, size)
		random.Read(data)
		s.files[name], s.bytes = data, s.bytes+int64(size)
		f, err := os.Create(filepath.Join(s.dir(writer), name))
		must(t, err)
		_, err = f.Write(data)
		must(t, err)
		return f
	}
	awaitOwners := func(what string) {
		harness.Eventually(t, "the owners have taken "+what, func() error {
			if got := s.status(readers[0]).SiteCache.Received + s.status(readers[1]).SiteCache.Received; got < s.bytes {
				return fmt.Errorf("they have %d of %d bytes", got, s.bytes)
			}
			return nil
		})
	}
	for _, size := range []int{48 << 20, 8 << 20, 300 << 10} {
		f := save(size)
		must(t, errors.Join(f.Sync(), f.Close()))
	}
	awaitOwners("what was synced")
	must(t, errors.Join(save(24<<20).Close(), writer.Stop()))
	awaitOwners("what was published during the stop")
	s.expectCopies("the others read everything", s.read(readers, everything), 0.05)
}

func TestAStoppingNodeLeavesAnAttachedHubWhileItsOwnIsDown(t *testing.T) {
	s := startSite(t, 0, 0, 256)
	s.add("")
	node := s.add("")
	t.Cleanup(node.Kill)
	eu := harness.Open(t, harness.Spec{Net: s.net})
	token, err := eu.Spokefs("spoke", "token", "gpu", "--namespace", "main", "--socket", eu.Hub.Socket())
	must(t, err)
	run(t, s.world, node, true, "portals: eu-main", "spoke", "attach", "eu", string(token))
	awaitSession := func(wanted bool) {
		harness.Eventually(t, fmt.Sprint("the node has a session at the attached hub: ", wanted), func() error {
			if all := fmt.Sprint(s.status(eu.Hub).Namespaces[0].Sessions); strings.Contains(all, "gpu/") != wanted {
				return errors.New(all)
			}
			return nil
		})
	}
	awaitSession(true)

	f, err := os.Create(filepath.Join(s.dir(node), "checkpoint"))
	must(t, err)
	_, err = f.WriteString("header")
	must(t, errors.Join(err, f.Sync()))
	must(t, s.world.Hub.Signal(syscall.SIGSTOP))
	defer s.world.Hub.Signal(syscall.SIGCONT)
	_, err = f.WriteString("weights")
	must(t, errors.Join(err, f.Close(), node.Signal(syscall.SIGTERM)))
	awaitSession(false)
	if !node.Running() {
		t.Error("the node first waited for its own hub")
	}
}
