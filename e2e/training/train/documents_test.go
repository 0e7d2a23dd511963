package train

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/e2e/harness"
)

const documentSize = 1400

// corpus is a file that begins with short documents. The rest is a hole, which makes it large at no cost.
type corpus struct {
	name string
	data []byte
}

func (s *smallCache) putCorpus(data, size int64) corpus {
	c := corpus{fmt.Sprint(size, ".bin"), make([]byte, data)}
	rand.NewChaCha8([32]byte{byte(size >> 20)}).Read(c.data)
	f, err := os.Create(filepath.Join(s.spoke.Address, c.name))
	s.must(err)
	_, err = f.Write(c.data)
	s.must(errors.Join(err, f.Truncate(size), f.Sync(), f.Close()))
	return c
}

func (c corpus) shuffled() []int { return rand.New(rand.NewPCG(1, 2)).Perm(len(c.data) / documentSize) }

// read opens the file for each document, as Megatron does without mmap.
func (c corpus) read(t *testing.T, node *testbed.Spoke, documents []int) {
	got := make([]byte, documentSize)
	for i, document := range documents {
		if i%32 == 0 {
			awaitPrefetch(t, node)
		}
		f, err := os.Open(filepath.Join(node.Address, c.name))
		must(t, err)
		_, err = f.ReadAt(got, int64(document*documentSize))
		must(t, errors.Join(err, f.Close()))
		if !bytes.Equal(got, c.data[document*documentSize:][:documentSize]) {
			t.Fatalf("document %d has wrong bytes", document)
		}
	}
}

func (c corpus) submit(t *testing.T, node *testbed.Spoke, documents []int) {
	var ranges []int
	for _, document := range documents {
		ranges = append(ranges, 0, document*documentSize, documentSize)
	}
	plan, err := json.Marshal(map[string]any{"version": 2, "job": filepath.Base(c.name), "files": []string{c.name}, "ranges": ranges})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(node.Address, ".spokefs/plans/job"), plan, 0o644))
}

// Each of two nodes reads a third of the pages. A kernel takes a read behind cached pages for a stream, and reads on.
func TestPlannedDocumentsAtASite(t *testing.T) {
	harness.Root(t)                 // only root can set the kernel's window
	const data, each = 6 << 20, 500 // with less than a 32nd of a file, the mount would find only holes and take it for cached
	s := newSmallCache(t)
	for _, c := range []struct {
		name       string
		size, most int64
	}{
		{"slices, if the corpus exceeds the site", 160 << 20, 2 * each * documentSize * 9 / 2},
		{"each chunk once, if it exceeds only a node", 80 << 20, data * 21 / 20},
	} {
		tokens := s.putCorpus(data, c.size)
		t.Run(c.name, func(t *testing.T) {
			nodes, err := s.hub.StartSite(t.Context(), testbed.SpokeConfig{Link: "2ms", Cache: 64 << 20, Protocol: "fuse", Nodes: 2})
			for _, node := range nodes {
				t.Cleanup(func() { must(t, node.Stop()) })
			}
			must(t, err)
			var moved [2]int64 // by the site, after each node's turn
			for i, node := range nodes {
				documents := tokens.shuffled()[i*each:][:each]
				tokens.submit(t, node, documents)
				tokens.read(t, node, documents)
				if r := totals(t, node); r.hitRatio() < 0.99 {
					t.Errorf("node %d: hit ratio %.3f", i, r.hitRatio())
				}
				moved[i] = totals(t, nodes[0]).fetched + totals(t, nodes[1]).fetched
			}
			// Whole chunks serve the second node too, and slices do not.
			if sliced := moved[0] < moved[1]*2/3; sliced != (c.size > 128<<20) || moved[1] > c.most {
				t.Errorf("the site has fetched %d bytes after each turn; want at most %d", moved, c.most)
			}
		})
	}
}

func TestPlannedDocumentsOfAnImportedDirectory(t *testing.T) {
	const count = 300
	harness.Root(t) // only root can set the kernel's window
	needFUSE(t)
	source := filepath.Join(t.TempDir(), "tokens")
	tokens := corpus{"corpus.bin", make([]byte, 70<<20+documentSize)}
	rand.NewChaCha8([32]byte{}).Read(tokens.data)
	path, long := filepath.Join(source, tokens.name), time.Unix(1e9, 0)
	must(t, errors.Join(os.Mkdir(source, 0o755), os.WriteFile(path, tokens.data, 0o644), os.Chtimes(path, long, long)))
	tokens.name = "tokens/" + tokens.name
	dir, err := os.MkdirTemp("", "docs") // short, because sockets are created below it
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	bin, err := harness.Binary()
	must(t, err)
	hub, err := testbed.StartHub(t.Context(), testbed.HubConfig{Binary: bin, Dir: dir, ImportDir: source})
	must(t, err)
	t.Cleanup(func() { must(t, hub.Stop()) })
	must(t, hub.Import(t.Context()))
	node, err := hub.StartSpoke(t.Context(), testbed.SpokeConfig{Link: "2ms", Cache: 64 << 20, Protocol: "fuse"})
	must(t, err)
	t.Cleanup(func() { must(t, node.Stop()) })

	last := len(tokens.data)/documentSize - 1
	acrossPieces, acrossChunks := (64<<10)/documentSize, (1<<20)/documentSize
	documents := append(tokens.shuffled()[:count-3], acrossPieces, acrossChunks, last)
	tokens.submit(t, node, documents)
	tokens.read(t, node, documents)
	if r := totals(t, node); r.hitRatio() < 0.99 || r.fetched > 10*count*documentSize {
		t.Errorf("hit ratio %.3f, with %d bytes fetched for %d", r.hitRatio(), r.fetched, count*documentSize)
	}
}

// The file is too large for these few waits to pay for it, or the spoke would fetch it by itself.
func TestTheAdviceToWarmHelps(t *testing.T) {
	s := newSmallCache(t)
	tokens := s.putCorpus(70<<20, 2<<30)
	documents := tokens.shuffled()[:128]
	s.withPrefetch("30ms", 4<<30)
	tokens.read(t, s.spoke, documents)
	s.spokefs(true, "'spokefs warm' fetches them", "jobs")
	cold := totals(t, s.spoke)

	s.withPrefetch("30ms", 4<<30)
	s.spokefs(true, "1 file (", "warm", s.spoke.Address)
	tokens.read(t, s.spoke, documents)
	if warm := totals(t, s.spoke); cold.waited < cold.read/2 || warm.read == 0 || warm.waited > 0 || len(s.jobs()[0].Advice) > 0 {
		t.Errorf("before: %+v; after: %+v", cold, s.jobs())
	}
}
