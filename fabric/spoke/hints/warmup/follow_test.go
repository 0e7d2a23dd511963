package warmup

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
)

// pinned is a site, 60 ms and 256 Mbit/s away, that pins /models, and a writer beside the hub.
type pinned struct {
	*testing.T
	hub     *local.Hub
	writer  *local.Spoke
	files   fabric.FS // the writer's
	far     *local.Spoke
	manager *Manager
	random  *rand.ChaCha8
}

func withPin(t *testing.T, r admin.WarmRequest, test func(*pinned)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pinned{T: t, hub: local.NewHub(t), random: rand.NewChaCha8([32]byte{})}
		p.writer, p.far = p.hub.Default("writer"), p.hub.Shaped("far", spoke.Config{}, local.ParseShape(t, "60ms,256mbit"), 256<<20)
		p.files = p.writer.Portal("main").As(fabric.Root())
		p.save("models/v0/shard", 100_000)
		portal := Portal{
			FS: p.far.Portal("main").As(fabric.Root()), Cache: p.far.Cache(),
			Blobs: p.far.FileRuns, Survey: p.far.Survey, Published: p.far.PeekedRuns,
		}
		p.manager = New(Deps{
			Portal: func(string) (Portal, error) { return portal, nil }, Log: slog.New(slog.DiscardHandler),
			Load: func() ([]byte, error) { return nil, nil }, Save: func([]byte) error { return nil },
		})
		defer p.manager.Close()
		p.pin(r)
		test(p)
	})
}

func (p *pinned) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *pinned) pin(r admin.WarmRequest) {
	r.Subtree, r.Pin = admin.Subtree{Portal: "main", Path: "/models"}, true
	_, err := p.manager.Warm(p.Context(), r)
	p.must(err)
	time.Sleep(2 * time.Second)
}

// save writes a file of new bytes, and returns its blobs.
func (p *pinned) save(name string, size int) []storage.Ref {
	content := make([]byte, size)
	p.random.Read(content)
	if _, err := fsutil.Lookup(p.Context(), p.files, path.Dir(name)); err != nil { // a kernel would not try to make it either
		p.must(fsutil.MkdirAll(p.Context(), p.files, path.Dir(name)))
	}
	p.must(fsutil.ReplaceFile(p.Context(), p.files, name, bytes.NewReader(content)))
	return p.blobsOf(name)
}

// overwrite is save in place, which changes no name.
func (p *pinned) overwrite(name string, size int) []storage.Ref {
	content := make([]byte, size)
	p.random.Read(content)
	a, err := fsutil.Lookup(p.Context(), p.files, name)
	p.must(err)
	f, err := p.files.Open(p.Context(), a.Ino, fabric.OpenWrite)
	p.must(err)
	_, _, err = f.WriteAt(p.Context(), content, 0)
	p.must(errors.Join(err, f.Close(p.Context())))
	return p.blobsOf(name)
}

func (p *pinned) blobsOf(name string) []storage.Ref {
	a, err := fsutil.Lookup(p.Context(), p.files, name)
	p.must(err)
	p.must(p.files.Sync(p.Context(), a.Ino))
	blobs, _, err := p.writer.PeekedRuns(p.Context(), []fabric.Ino{a.Ino})
	p.must(err)
	return blobs[0]
}

func (p *pinned) wantHeld(what string, blobs []storage.Ref, want bool) {
	p.Helper()
	for _, ref := range blobs {
		if s := p.far.Cache().State(ref); s.Pinned != want || want && s.Presence != cache.Resident {
			p.Errorf("a blob of %s is %+v", what, s)
			return
		}
	}
}

func (p *pinned) status() admin.WarmJob {
	jobs, err := p.manager.WarmJobs(p.Context())
	p.must(err)
	return jobs[0]
}

// The writer takes a fifth longer for each shard than the link does, as when it has such a link itself.
func TestAPinHasANewVersionRightAfterItsSave(t *testing.T) {
	const shard, transfer = 32 << 20, 34 * 8 * time.Second / 256
	withPin(t, admin.WarmRequest{}, func(p *pinned) {
		var blobs []storage.Ref
		for i := range 4 {
			time.Sleep(transfer * 6 / 5)
			blobs = append(blobs, p.save(fmt.Sprint("models/v1/shard", i), shard)...)
		}
		time.Sleep(2*time.Second + transfer)
		p.wantHeld("the new version", blobs, true)
		if s := p.status(); s.State != admin.WarmDone || s.Files != 5 || s.Bytes != 4*shard+100_000 {
			p.Errorf("%+v", s)
		}
	})
}

func TestAPinFollowsEveryKindOfChange(t *testing.T) {
	withPin(t, admin.WarmRequest{Exclude: []string{"*.log"}}, func(p *pinned) {
		ctx, settle := p.Context(), func() { time.Sleep(2 * time.Second) }
		first, log := p.save("models/weights", 1<<20), p.save("models/train.log", 1<<20)
		settle()
		p.wantHeld("a new file", first, true)
		p.wantHeld("an excluded file", log, false)

		second := p.overwrite("models/weights", 1<<20)
		settle()
		p.wantHeld("the overwritten version", first, false)
		p.wantHeld("the version in its place", second, true)

		replacement := p.save("next/weights", 1<<20)
		p.must(fsutil.RemoveAll(ctx, p.files, "models"))
		settle()
		if p.wantHeld("a removed tree", second, false); p.status().State != admin.WarmFailed {
			p.Errorf("without its directory: %+v", p.status())
		}
		_, _, err := p.files.Rename(ctx, p.files.Root(), "next", p.files.Root(), "models", 0)
		p.must(err)
		settle()
		p.wantHeld("the tree that has taken the path", replacement, true)

		log = p.save("models/train.log", 1<<20)
		p.pin(admin.WarmRequest{})
		p.wantHeld("a file that the first pin has excluded", log, false)
		p.pin(admin.WarmRequest{Include: []string{"*.log"}})
		p.wantHeld("a file that is included now", log, true)
		p.wantHeld("a file that is no longer included", replacement, false)
	})
}

func TestAPinKeepsWhatItHasWhileItsTreeIsTooLarge(t *testing.T) {
	testenv.Long(t)
	withPin(t, admin.WarmRequest{}, func(p *pinned) {
		old := p.save("models/old", 120<<20)
		time.Sleep(10 * time.Second)
		newer := p.save("models/new", 120<<20)
		time.Sleep(10 * time.Second)
		if p.wantHeld("the first file", old, true); p.status().State != admin.WarmFailed {
			p.Errorf("%+v", p.status())
		}
		p.must(fsutil.RemoveAll(p.Context(), p.files, "models/old"))
		time.Sleep(followRetry + 10*time.Second)
		p.wantHeld("the file that fits now", newer, true)
	})
}

// The first files recall what the pin's scan has cached, as they would for any reader.
func TestAPinHoldsUpNoWriterAndCostsLittleWhileIdle(t *testing.T) {
	withPin(t, admin.WarmRequest{}, func(p *pinned) {
		for i := range 5 {
			p.save(fmt.Sprint("models/v1/first", i), 100_000)
		}
		before := p.hub.Status().Counts.Recalls
		for i := range 80 { // past the hour of the next scan
			began := time.Now()
			p.save("models/v1/latest", 100_000)
			if p.save(fmt.Sprint("models/v1/", i), 100_000); time.Since(began) >= 60*time.Millisecond {
				p.Fatalf("save %d took %v", i, time.Since(began))
			}
			time.Sleep(50 * time.Second)
		}
		if recalls := p.hub.Status().Counts.Recalls - before; recalls > 0 {
			p.Errorf("%d recalls", recalls)
		}
		time.Sleep(2 * settled)
		idle := p.far.Traffic().Received
		time.Sleep(100 * time.Second)
		if perSecond := (p.far.Traffic().Received - idle) / 100; perSecond > 300 {
			p.Errorf("an idle pin receives %d bytes a second", perSecond)
		}
	})
}
