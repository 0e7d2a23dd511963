package regions

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fstest"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// fate is what happens to a direct write between its signed URL and its commit. To the hub, a bucket that stores other bytes is the
// same as a node that has sent them.
type fate struct {
	name string
	// store returns the status of the PUT.
	store func(d *directStory, key string, object []byte) int
	// fallsBack means that the node must see a failure, and send the chunks through the hub.
	fallsBack bool
}

var fates = []fate{
	{name: "is stored", store: (*directStory).store},
	{name: "is refused", fallsBack: true, store: func(*directStory, string, []byte) int { return http.StatusForbidden }},

	{name: "its node dies first", store: func(d *directStory, _ string, _ []byte) int {
		d.interrupt(d.restartWriter)
		return http.StatusServiceUnavailable
	}},
	{name: "its node dies before the commit", store: func(d *directStory, key string, object []byte) int {
		defer d.interrupt(d.restartWriter)
		return d.store(key, object)
	}},
	{name: "the hub dies before the commit", store: func(d *directStory, key string, object []byte) int {
		defer d.interrupt(d.restartHub)
		return d.store(key, object)
	}},

	{name: "is never stored", fallsBack: true, store: func(*directStory, string, []byte) int { return http.StatusOK }},
	{name: "is cut short", fallsBack: true, store: func(d *directStory, key string, object []byte) int {
		return d.store(key, object[:len(object)/2])
	}},
	{name: "calls a chunk a manifest node", fallsBack: true, store: func(d *directStory, key string, object []byte) int {
		return d.store(key, d.rebuilt(object, func(b *storage.Blob) { b.Kind = storage.Node }))
	}},
	{name: "has wrong bytes under a digest", store: func(d *directStory, key string, object []byte) int {
		return d.store(key, d.rebuilt(object, func(b *storage.Blob) { b.Data[0]++ }))
	}},

	{name: "is committed after the hub gave it up", fallsBack: true, store: func(d *directStory, key string, object []byte) int {
		defer d.interrupt(d.giveUp)
		return d.store(key, object)
	}},
	{name: "arrives after the hub gave it up", fallsBack: true, store: func(d *directStory, key string, object []byte) int {
		d.interrupt(d.giveUp)
		return d.store(key, object)
	}},
}

// directStory is the course of one seed.
type directStory struct {
	*world
	hubDir     disk.Dir
	writer     *site
	next       atomic.Pointer[fate] // of the next PUT; later ones are stored
	interrupts chan func()          // for the test's own goroutine
	files      map[string][]byte
}

// Each seed meets all fates in another order. Every saved file must be whole at another site, and at the standby.
func TestSimDirectWrites(t *testing.T) {
	testenv.Long(t)
	fstest.Seeds(t, 2, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // for the timers that are left
			d := &directStory{world: &world{t: t, hubKeys: "orphan = \"10s\"\n"}, interrupts: make(chan func()), files: map[string][]byte{}}
			promote := d.begin()
			for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(fates)) {
				d.meet(&fates[i], [32]byte{byte(seed), byte(i)})
			}
			time.Sleep(10 * time.Minute) // the hub scrubs the packs, and heals the wrong one from the writer's cache
			d.writer.kill()
			d.checkAt(3)
			d.killHub()
			promote(false)
			d.checkAt(4)
		})
	})
}

func (d *directStory) begin() (promote func(planned bool)) {
	ctx := d.t.Context()
	d.serveSignedPuts(func(key string, object []byte) int {
		if f := d.next.Swap(nil); f != nil {
			return f.store(d, key, object)
		}
		return d.store(key, object)
	})
	d.hubDir = d.hubDisk()
	d.startHub(east, d.hubDir, true)
	d.must(d.admin.CreateNamespace(ctx, "main"))
	d.must(d.admin.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/"}))
	d.writer = d.joinSite(2)
	d.must(d.admin.SetGrant(ctx, admin.Grant{Spoke: "site2", Grant: system.Grant{Namespace: "main", DirectWrites: true}}))
	d.writer.start()
	return d.startStandby()
}

// meet saves a file whose first pack has the fate. A save that is interrupted begins again, as a job would.
func (d *directStory) meet(f *fate, seed [32]byte) {
	data := make([]byte, 17<<20)
	rand.NewChaCha8(seed).Read(data)
	d.files[f.name] = data
	d.next.Store(f)
	before := d.writer.node.Link()
	d.until("a pack "+f.name, func() error { return d.trySave(f.name, data) })
	after := d.writer.node.Link()
	if d.next.Load() != nil {
		d.t.Errorf("no direct write %s", f.name)
	}
	if f.fallsBack && after.DirectWriteFailures == before.DirectWriteFailures {
		d.t.Errorf("a pack %s, and the node has seen no failure", f.name)
	}
	if f == &fates[0] && after.DirectWriteBytes-before.DirectWriteBytes < 15<<20 {
		d.t.Errorf("too little was written directly: %+v", after)
	}
	time.Sleep(time.Minute) // longer than the node's pause after a few failures
}

func (d *directStory) trySave(name string, data []byte) error {
	saved := make(chan error, 1)
	life, fs, main := d.writer.life, d.writer.mount("main"), d.writer.node.Spoke.Namespaces()["main"]
	d.writer.busy.Go(func() {
		saved <- errors.Join(fsutil.ReplaceFile(life, fs, name, bytes.NewReader(data)), main.FlushAll(life))
	})
	for {
		select {
		case event := <-d.interrupts:
			event()
		case err := <-saved:
			return err
		}
	}
}

// interrupt keeps a PUT waiting while something happens.
func (d *directStory) interrupt(event func()) {
	done := make(chan struct{})
	d.interrupts <- func() {
		defer close(done)
		event()
	}
	<-done
}

func (d *directStory) restartWriter() {
	d.writer.kill()
	d.writer.start()
}

func (d *directStory) restartHub() {
	d.killHub()
	d.startHub(east, d.hubDir, true)
}

// giveUp lets the collector condemn the unfinished packs, before their node stops waiting for the bucket.
func (d *directStory) giveUp() {
	time.Sleep(11 * time.Second)
	d.must(d.admin.Collect(d.t.Context(), "main"))
}

func (d *directStory) store(key string, object []byte) int {
	if d.buckets[east].Put(d.t.Context(), key, object) != nil {
		return http.StatusPreconditionFailed
	}
	return http.StatusOK
}

// rebuilt returns a well-formed pack in which the first blob is changed.
func (d *directStory) rebuilt(object []byte, change func(*storage.Blob)) []byte {
	entries, err := pack.Read(object)
	if err != nil {
		d.t.Error(err)
		return object
	}
	var blobs []storage.Blob
	for _, e := range entries {
		blobs = append(blobs, storage.Blob{Ref: e.Ref, Kind: e.Kind, Form: e.Form, Data: object[e.Off:][:e.Len]})
	}
	change(&blobs[0])
	return bytes.Join(pack.Parts(blobs), nil)
}

// checkAt reads all files at a new site, and checks the hub.
func (d *directStory) checkAt(region int) {
	reader := d.joinSite(region)
	reader.start()
	defer reader.kill()
	for name, data := range d.files {
		reader.load(name, data)
	}
	if found, err := d.admin.Fsck(d.t.Context(), admin.Fsck{}); err != nil || len(found) > 0 {
		d.t.Errorf("fsck: %v, %v", found, err)
	}
}
