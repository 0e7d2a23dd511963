package spoke_test

import (
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// listed returns the attributes with which the root lists a name.
func (s *farSite) listed(name string) (fabric.Attr, error) {
	for e, err := range s.fs().ReadDir(s.t.Context(), fabric.RootIno, fabric.Pos{}) {
		if err != nil || e.Name == name {
			return e.Attr, err
		}
	}
	return fabric.Attr{}, fabric.NotExist
}

// statCall asks for the attributes of the file f in the root.
type statCall func(s *farSite, ino fabric.Ino) (fabric.Attr, error)

// eachStat is twoSites for each kind of statCall.
func eachStat(t *testing.T, policy fabric.Policy, test func(t *testing.T, h *local.Hub, a, b *farSite, stat statCall)) {
	for name, stat := range map[string]statCall{
		"stat":    func(s *farSite, ino fabric.Ino) (fabric.Attr, error) { return s.fs().Stat(s.t.Context(), ino) },
		"lookup":  func(s *farSite, _ fabric.Ino) (fabric.Attr, error) { return s.find("f") },
		"listing": func(s *farSite, _ fabric.Ino) (fabric.Attr, error) { return s.listed("f") },
	} {
		t.Run(name, func(t *testing.T) {
			twoSites(t, policy, func(t *testing.T, h *local.Hub, a, b *farSite) { test(t, h, a, b, stat) })
		})
	}
}

// startSlowUpload appends to the file f what the bucket is slow to take, and returns the attributes at the writer.
func (s *farSite) startSlowUpload(h *local.Hub) fabric.Attr {
	s.sync(s.add("f", "old"))
	more := make([]byte, 100<<10)
	rand.NewChaCha8([32]byte{}).Read(more)
	h.Bucket.SlowPuts.Store(true)
	return must[fabric.Attr](s.t)(s.fs().Stat(s.t.Context(), s.add("f", string(more))))
}

func TestSizeDuringAnUploadIsTheWriters(t *testing.T) {
	eachStat(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite, stat statCall) {
		want := a.startSlowUpload(h)
		want.Fresh = 0
		check := func(when string) {
			took := trips(func() {
				if got, err := stat(b, want.Ino); err != nil || got != want {
					t.Errorf("%s: got %+v, error %v; want %+v", when, got, err, want)
				}
			})
			if took > 6 {
				t.Errorf("%s: it took %d round trips", when, took)
			}
		}
		check("at first")
		check("with the name cached")
		var reader sync.WaitGroup
		reader.Go(func() {
			f := must[fabric.File](t)(b.fs().Open(t.Context(), want.Ino, fabric.OpenRead))
			defer f.Close(t.Context())
			if n, err := f.ReadAt(t.Context(), make([]byte, 1<<20), 0); err != nil || int64(n) != want.Size {
				t.Errorf("read %d of %d bytes, error %v", n, want.Size, err)
			}
		})
		time.Sleep(2 * rtt)
		check("while an open waits")
		h.Bucket.SlowPuts.Store(false)
		reader.Wait()
		if got, err := stat(b, want.Ino); err != nil || got.Version() != want.Version() {
			t.Errorf("after the upload: got %+v, error %v; want %+v", got, err, want)
		}
	})
}

func TestSizeWaitsForASilentWriter(t *testing.T) {
	eachStat(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite, stat statCall) {
		a.sync(a.add("f", "old"))
		a.Sever()
		ino := a.add("f", "new")
		time.AfterFunc(8*time.Second, a.Heal)
		if got, err := stat(b, ino); err != nil || got.Size != 6 {
			t.Errorf("got %d of 6 bytes, error %v", got.Size, err)
		}
	})
}

func TestSizeOfAHeldFileIsUnknown(t *testing.T) {
	eachStat(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, stat statCall) {
		ino := a.strand("f")
		for range 2 { // the second time, the name is cached
			if got, err := stat(b, ino); fabric.CodeOf(err) != fabric.Held && got != (fabric.Attr{Ino: ino}) {
				t.Errorf("got %+v, error %v", got, err)
			}
		}
		b.sees(".", "{f:<held>}")
		b.must(h.Engine().AcceptLoss(t.Context(), []fabric.Ino{ino}))
		if got, err := stat(b, ino); err != nil || got.Size != 3 {
			t.Errorf("after accepting the loss: got %d of 3 bytes, error %v", got.Size, err)
		}
	})
}

// The reported change attribute is higher than any that the hub has, and must not keep the reader from caching or writing.
func TestSizeOfLostWritesIsForgotten(t *testing.T) {
	eachStat(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite, stat statCall) {
		ino := a.startSlowUpload(h).Ino
		must[fabric.Attr](t)(stat(b, ino))
		a.Sever()
		h.Bucket.SlowPuts.Store(false)
		if got, err := stat(b, ino); err != nil || got.Size != 3 || got.Fresh == 0 {
			t.Fatalf("got %+v, error %v; want 3 bytes, cacheable", got, err)
		}
		b.sync(b.add("f", "er"))
		returns["healed"](a)
		b.sees("f", "older")
	})
}

// S3 would otherwise show the old ETag beside the new size.
func TestOldContentIsNotDescribedDuringAnUpload(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		ino := a.add("f", "old")
		a.sync(ino)
		a.must(a.fs().SetXattr(t.Context(), ino, fabric.ContentXattr, []byte("tag"), fabric.XattrAny))
		h.Bucket.SlowPuts.Store(true)
		defer h.Bucket.SlowPuts.Store(false)
		a.add("f", strings.Repeat("new", fabric.MaxInline))
		if _, err := b.fs().Xattr(t.Context(), ino, fabric.ContentXattr, nil); fabric.CodeOf(err) != fabric.NoXattr {
			t.Errorf("reading the description: %v", err)
		}
		if _, ok, err := fabric.IdentifyContent(t.Context(), b.fs(), ino, 0); ok || err != nil {
			t.Errorf("the content has an ID: %v, error %v", ok, err)
		}
	})
}

// The listing waits for a third site, while the writer finishes a file that it has already reported.
func TestSizeBesideAMarkerIsFinal(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		c := &farSite{t: t}
		c.Spoke, c.Link = h.Far("c", spoke.Config{}, rtt)
		slow := b.make("slow", fabric.TypeFile)
		must[fabric.Change](t)(c.fs().SetAttr(t.Context(), slow, fabric.SetAttr{Set: fabric.SetSize, Size: 1}))
		a.who.Commit = fabric.CommitHub
		a.add("f", "half")
		c.Sever()
		defer returns["healed"](c)
		var lister sync.WaitGroup
		defer lister.Wait()
		lister.Go(func() {
			if got, err := b.listed("f"); err != nil || got.Size != 8 {
				t.Errorf("got %d of 8 bytes, error %v", got.Size, err)
			}
		})
		time.Sleep(5 * rtt)
		a.add("f", "rest")
		a.make("marker", fabric.TypeFile)
	})
}
