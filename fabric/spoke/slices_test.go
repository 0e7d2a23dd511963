package spoke_test

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
)

const (
	corpusSize   = 40 << 20
	documentSize = 1400
)

// tokenJob reads planned documents from all over one file, at 60 ms and 256 Mbit/s.
type tokenJob struct {
	cache     int64
	documents int
	pace      time.Duration // between documents
	unit      int64         // in which the kernel reads
	imported  bool
}

// run returns the share of the documents that did not wait, and the bytes that have crossed the link.
func (j tokenJob) run(t *testing.T) (hits float64, moved int64) {
	h, source := local.NewHub(t), rand.NewChaCha8([32]byte{})
	corpus := make([]byte, corpusSize)
	source.Read(corpus)
	var ino fabric.Ino
	if near := h.Default("near").Portal("main").As(fabric.Root()); j.imported {
		w := &imported{site{near, t}, h, namespace.ImportSpec{Bucket: "b", Prefix: "in/"}}
		w.upload("tokens.bin", string(corpus))
		w.run()
		ino = w.must("tokens.bin").Ino
	} else {
		ino = makeFile(t, near, "tokens.bin", string(corpus))
	}
	node := h.Shaped("far", spoke.Config{}, local.ParseShape(t, "60ms,256mbit"), j.cache)
	f, err := node.Portal("main").As(fabric.Root()).Open(t.Context(), ino, fabric.OpenRead)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close(t.Context())
	plan := prefetch.Plan{Job: "job"}
	for _, i := range rand.New(source).Perm(corpusSize / documentSize)[:j.documents] {
		document := prefetch.PlanFile{Ino: ino, Parent: fabric.RootIno, Size: corpusSize, Off: int64(i) * documentSize, Len: documentSize}
		plan.Files = append(plan.Files, document)
	}
	if err := node.SubmitPlan(plan); err != nil {
		t.Fatal(err)
	}
	inKernel := map[int64]bool{}
	for _, d := range plan.Files {
		time.Sleep(j.pace)
		began, p := time.Now(), make([]byte, j.unit)
		for off := d.Off &^ (j.unit - 1); off < d.Off+d.Len; off += j.unit {
			if inKernel[off] {
				continue
			}
			inKernel[off] = true
			if _, err := f.ReadAt(t.Context(), p, off); err != nil || !bytes.Equal(p, corpus[off:][:j.unit]) {
				t.Fatalf("wrong bytes at %d, or %v", off, err)
			}
		}
		if time.Since(began) == 0 {
			hits += 1 / float64(j.documents)
		}
	}
	return hits, node.Traffic().Received
}

func TestPlannedDocuments(t *testing.T) {
	testenv.Long(t)
	for name, c := range map[string]struct {
		tokenJob
		most int64 // bytes over the link
	}{
		"the corpus does not fit":       {tokenJob{16 << 20, 6000, time.Millisecond, 4096, false}, 10 * 6000 * documentSize},
		"it is imported":                {tokenJob{16 << 20, 6000, time.Millisecond, 4096, true}, 10 * 6000 * documentSize},
		"the corpus fits":               {tokenJob{128 << 20, 3000, 5 * time.Millisecond, 4096, false}, corpusSize * 21 / 20},
		"the kernel reads around pages": {tokenJob{32 << 20, 600, 20 * time.Millisecond, 16 << 10, false}, 600 * 128 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				hits, moved := c.run(t)
				t.Logf("hit ratio %.3f, with %.1f bytes moved for each that is used", hits, float64(moved)/float64(c.documents*documentSize))
				least := 0.95
				if c.unit > 4096 { // some reads reach into the next chunk
					least = 0.8
				}
				if hits < least || moved > c.most {
					t.Errorf("want %v, and %d bytes instead of %d", least, c.most, moved)
				}
			})
		})
	}
}
