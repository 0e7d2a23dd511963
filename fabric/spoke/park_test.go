package spoke_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// conflict leaves a with unpublished writes to some files, too large to be inline, which b has changed since.
func conflict(a, b *farSite, names ...string) (files []fabric.File) {
	for _, name := range names {
		a.sync(a.add(name, "old"))
	}
	for _, name := range names {
		f := a.open(name)
		a.must(a.write(f, strings.Repeat(name, 2*fabric.MaxInline)))
		files = append(files, f)
	}
	a.Sever()
	for _, name := range names {
		b.sync(b.add(name, " theirs"))
	}
	return files
}

// count returns how often a character is in the files below a directory.
func (s *farSite) count(dir string, c byte) (n int) {
	for _, e := range s.entries(dir) {
		f, err := s.fs().Open(s.t.Context(), e.Attr.Ino, fabric.OpenRead)
		s.must(err)
		text := make([]byte, 1<<20)
		size, err := f.ReadAt(s.t.Context(), text, 0)
		s.must(err)
		n += bytes.Count(text[:size], []byte{c})
	}
	return n
}

// The node parks one file after the other when it is back, so it is a flush that parks the second.
func TestWritesWhileAFileIsParkedAreKept(t *testing.T) {
	lockSites(t, fabric.Policy{}, func(h *local.Hub, a, b *farSite) {
		const writes = 100
		a.mkdir("d")
		files := conflict(a, b, "d/f", "d/g")
		h.Bucket.SlowPuts.Store(true)
		a.Heal()
		time.Sleep(10 * time.Second)
		var writers sync.WaitGroup
		for _, old := range files {
			writers.Go(func() {
				f := old
				for i := range writes {
					err := a.write(f, "#")
					for tries := 0; fabric.CodeOf(err) == fabric.Fenced && tries < 2; tries++ { // an open during the parking fails too
						if f, err = a.fs().Open(a.t.Context(), old.Ino(), fabric.OpenWrite); err == nil {
							err = a.write(f, "#")
						}
					}
					if err != nil {
						a.t.Error(err)
						return
					}
					if i == 0 {
						writers.Go(func() { old.Sync(a.t.Context()) })
					}
					time.Sleep(time.Second)
				}
				if f == old {
					a.t.Error("the open of a parked file has taken all writes")
				}
			})
		}
		writers.Wait()
		a.must(a.FlushAll(a.t.Context()))
		if kept := b.count("d", '#') + b.count(namespace.ParkName, '#'); kept != writes*len(files) {
			a.t.Errorf("%d of %d writes are in their file or parked", kept, writes*len(files))
		}
	})
}

func TestUsersCannotTakeTheParkDirectory(t *testing.T) {
	lockSites(t, fabric.Policy{}, func(_ *local.Hub, a, _ *farSite) {
		a.who.UID = 1001
		ctx, fs, root := t.Context(), a.fs(), fabric.RootIno
		mine := a.make("mine", fabric.TypeFile)
		for _, name := range []string{namespace.ParkName, namespace.ParkName + "1"} {
			_, _, made := fs.Make(ctx, root, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o777})
			_, _, linked := fs.Link(ctx, mine, root, name)
			_, _, renamed := fs.Rename(ctx, root, "mine", root, name, 0)
			_, _, exchanged := fs.Rename(ctx, root, name, root, "mine", fabric.RenameExchange)
			_, _, replaced := fs.Replace(ctx, mine, root, name, fabric.Cond{})
			for i, err := range []error{made, linked, renamed, exchanged, replaced} {
				if !errors.Is(err, fabric.Denied) {
					t.Errorf("%s, way %d: %v", name, i, err)
				}
			}
		}
		a.make(namespace.ParkName+".txt", fabric.TypeFile)
	})
}

func TestParkingPassesOverAFileOfItsName(t *testing.T) {
	lockSites(t, fabric.Policy{}, func(_ *local.Hub, a, b *farSite) {
		b.make(namespace.ParkName, fabric.TypeFile)
		conflict(a, b, "a")
		returns["healed"](a)
		if got := b.show(fmt.Sprint(namespace.ParkName, 1)); !strings.Contains(got, "oldaaa") {
			t.Errorf("parked: %.50s", got)
		}
	})
}
