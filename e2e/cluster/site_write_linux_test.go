package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
)

// A checkpoint that one node has written is restored at the others.
func TestSiteKeepsWhatItWrites(t *testing.T) {
	s := startSite(t, 0, 0, 256)
	if out, err := s.world.Spokefs("hub", "raise", "--socket", s.world.Hub.Socket()); err != nil {
		t.Fatalf("hub raise: %v: %s", err, out)
	}
	writer, readers := s.add("client_only = true"), []*harness.Node{s.add(""), s.add("")}
	if level := s.status(writer).Level; level < fabric.VersionOffers {
		t.Fatalf("cluster version %d", level)
	}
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
