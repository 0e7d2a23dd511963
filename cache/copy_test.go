package cache

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
)

var copyConfig = Config{Capacity: 16 << 20} // segments of 1 MiB

// copyRig has a cached file of three segments, and a complete copy of it.
type copyRig struct {
	*rig
	cachedFile
	copy *Copy
}

func withCopy(t *testing.T, test func(*testing.T, copyRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := copyRig{rig: newRig(t, copyConfig)}
		r.cachedFile = r.cacheFile(slices.Repeat([]int{70_001, 16_384, 200_000}, 10)...)
		r.copy = r.store.NewCopy(int64(len(r.raw)))
		r.fill(r.raw)
		test(t, r)
	})
}

func (r copyRig) fill(content []byte) {
	if err := os.WriteFile(r.copy.Path(), content, 0o600); err != nil {
		r.t.Error(err)
	}
}

func (f cachedFile) chunks(yield func(storage.Ref, int64) bool) {
	var off int64
	for _, ref := range f.refs {
		if !yield(ref, off) {
			return
		}
		off += int64(ref.Len)
	}
}

func (r copyRig) share() {
	r.copy.Share(r.chunks)
	synctest.Wait()
}

func (r copyRig) restart() {
	r.store.Close()
	r.open(copyConfig)
	synctest.Wait()
}

func (r copyRig) named(suffix string) []string {
	names, _ := filepath.Glob(filepath.Join(r.path, "*"+suffix))
	return names
}

// expectSpace checks how many times the disk holds the file.
func (r copyRig) expectSpace(times float64) {
	r.t.Helper()
	synctest.Wait()
	used, _ := allocated(r.t.(*testing.T), r.path)
	if got := float64(used) / float64(len(r.raw)); got < times || got > times+0.05 {
		r.t.Errorf("the disk holds the file %.2f times, want %v", got, times)
	}
}

// readFile checks ranges of the file and all of it, and returns how many bytes had to be fetched.
func (r copyRig) readFile() int64 {
	r.t.Helper()
	before := r.store.Stats().FetchedRaw
	for _, span := range [][2]int{{70_000, 2}, {20_000, 1 << 20}, {0, len(r.raw)}} {
		got := make([]byte, span[1])
		err := r.store.ReadParts(r.t.Context(), storage.Demand, r.parts(got, span[0]), func() {})
		if err != nil || !bytes.HasPrefix(r.raw[span[0]:], got) {
			r.t.Errorf("wrong bytes at %v: %v", span, err)
		}
	}
	return r.store.Stats().FetchedRaw - before
}

func TestACopyReplacesItsRecordsUntilItEnds(t *testing.T) {
	for name, end := range map[string]func(copyRig){
		"closed":  func(r copyRig) { r.copy.Close() },
		"restart": copyRig.restart,
		"changed": func(r copyRig) {
			r.copy.Unshare(true)
			r.fill(nil)
			r.copy.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCopy(t, func(t *testing.T, r copyRig) {
				r.store.Pin(r.refs[:1])
				r.expectSpace(2)
				r.share()
				r.expectSpace(1)
				if r.readFile() > 0 || !r.store.State(r.refs[0]).Pinned || r.store.Stats().Bytes < int64(len(r.raw)) {
					t.Errorf("the chunks in the copy are not cached as before: %+v", r.store.Stats())
				}
				reader, _ := os.Open(r.copy.Path())
				defer reader.Close()
				end(r)
				r.expectSpace(1)
				if got, _ := io.ReadAll(reader); name != "changed" && !bytes.Equal(got, r.raw) {
					t.Error("the copy has changed under a program that still has it open")
				}
				if left := append(r.named(copySuffix), r.named(headsSuffix)...); r.readFile() > 0 || len(left) > 0 {
					t.Errorf("the chunks have not moved back: %v, %+v", left, r.store.Stats())
				}
			})
		})
	}
}

// Readers get chunks before the disk does, so they can complete a copy first.
func TestACopyReplacesChunksThatAreStillOnTheirWayToTheDisk(t *testing.T) {
	const chunks = 50
	synctest.Test(t, func(t *testing.T) {
		r := copyRig{rig: newRig(t, Config{Capacity: copyConfig.Capacity, Memory: 64 << 20})}
		r.cachedFile = r.putFile(0, chunks)
		otherFile := r.putFile(chunks, 1)
		source := stepped{r.blobs, make(chan error)}
		r.store.SetBlobs(source)
		for range maxUncachedWrites {
			r.store.pool.uncachedWrites <- struct{}{}
		}
		go r.store.Fill(t.Context(), storage.ReadAhead, slices.Concat(r.refs, otherFile.refs))
		for range chunks {
			source.steps <- nil
		}
		synctest.Wait()

		r.copy = r.store.NewCopy(int64(len(r.raw)))
		r.fill(r.raw)
		r.share()
		source.steps <- storage.ErrUnavailable
		for range maxUncachedWrites {
			<-r.store.pool.uncachedWrites
		}
		r.expectSpace(1)
		if fetched := r.readFile(); fetched > 0 {
			t.Errorf("%d bytes were fetched again", fetched)
		}
	})
}

func TestEvictionLeavesAnOpenCopyWhole(t *testing.T) {
	withCopy(t, func(t *testing.T, r copyRig) {
		r.share()
		for _, ref := range r.refs {
			r.store.Evict([]storage.Ref{ref})
		}
		if got, _ := os.ReadFile(r.copy.Path()); !bytes.Equal(got, r.raw) || r.store.Stats().Bytes != 0 {
			t.Errorf("the copy has changed, or still counts: %+v", r.store.Stats())
		}
		r.copy.Close()
		r.expectSpace(0)
	})
}

func TestOtherBytesInACopyAreNeverRead(t *testing.T) {
	withCopy(t, func(t *testing.T, r copyRig) {
		other := bytes.Clone(r.raw)
		other[0]++
		r.fill(other)
		r.share()
		if r.readFile() > 0 {
			t.Error("a chunk that differs from the copy has lost its record")
		}
		other[len(other)-1]++
		r.fill(other)
		if fetched := r.readFile(); fetched != 200_000 || r.store.Stats().Corrupt != 1 {
			t.Errorf("%d bytes were fetched for one damaged chunk: %+v", fetched, r.store.Stats())
		}
	})
}

// Nothing is synced, so after a power loss each file may be missing, short or wrong.
func TestACopyAfterAPowerLoss(t *testing.T) {
	testenv.Long(t)
	for _, suffix := range []string{copySuffix, headsSuffix, tableSuffix} {
		for _, at := range []int64{-1, 9, 30, 70} {
			for _, cut := range []bool{false, true} {
				t.Run(fmt.Sprint(suffix, at, cut), func(t *testing.T) {
					withCopy(t, func(t *testing.T, r copyRig) {
						r.share()
						name := r.named(suffix)[0]
						content, _ := os.ReadFile(name)
						switch {
						case at < 0:
							os.Remove(name)
						case cut:
							os.Truncate(name, at)
						default:
							content[at]++
							os.WriteFile(name, content, 0o600)
						}
						r.restart()
						r.readFile()
						if err := r.store.pool.Stats().Disks[0].Err; err != nil || len(r.named(copySuffix))+len(r.named(headsSuffix)) > 0 {
							t.Errorf("%v are left: %v", r.named(""), err)
						}
					})
				})
			}
		}
	}
}

func TestACopyChangesUnderReaders(t *testing.T) {
	withCopy(t, func(t *testing.T, r copyRig) {
		var readers sync.WaitGroup
		for round := range 20 {
			for range 2 {
				readers.Go(func() { r.readFile() })
			}
			r.copy.Share(r.chunks)
			for range rand.N(4) {
				r.store.Evict(r.refs[rand.N(len(r.refs)):][:1])
				r.readFile()
			}
			r.copy.Unshare(round%3 > 0)
			r.fill(r.raw) // empties it first
		}
		readers.Wait()
		r.copy.Close()
		synctest.Wait()
		r.store.Evict(r.refs)
		if r.expectSpace(0); r.store.Stats().Corrupt != 0 || r.store.Stats().Bytes != 0 {
			t.Errorf("%+v", r.store.Stats())
		}
	})
}

func TestGoldenHeads(t *testing.T) {
	withCopy(t, func(t *testing.T, r copyRig) {
		r.share()
		heads, _ := os.ReadFile(r.named(headsSuffix)[1])
		golden.Format(t, "testdata/heads-v1.golden", heads)
	})
}

func TestTheScrubFindsWhatSplicingWouldSend(t *testing.T) {
	r := newRig(t, Config{Splice: true})
	f := r.cacheFile(50_000, 50_000, 50_000)
	for pass, damaged := range []int{2, 0} {
		r.flip(int64(damaged)*50_000 + 1000)
		for range scrubSteps {
			r.store.pool.Check()
		}
		if r.store.Has(f.refs[damaged]) || !r.store.Has(f.refs[1]) || r.store.Stats().Corrupt != int64(pass+1) {
			t.Errorf("after damage to chunk %d: %+v", damaged, r.store.Stats())
		}
	}
}

func TestEvictEndsTheUseOfACopy(t *testing.T) {
	withCopy(t, func(t *testing.T, r copyRig) {
		r.share()
		r.store.Evict(r.refs)
		if !r.copy.Damaged() {
			t.Error("the copy still counts as good")
		}
		r.copy.Close()
		r.expectSpace(0)
	})
}
