package regions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fstest"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestSimRegions(t *testing.T) {
	testenv.Long(t)
	runStories(t, "", func(*story) {})
}

func TestSimALostHistoryLeavesNothingInTheBucket(t *testing.T) {
	harness.OnlyByTarget(t, "sim", "it repeats TestSimRegions, and then waits for several collections")
	runStories(t, "orphan = \"30s\"\nbackup.keep = 1\n", (*story).checkNothingStays)
}

func runStories(t *testing.T, hubKeys string, afterwards func(*story)) {
	fstest.Seeds(t, 6, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // for the timers that are left
			s := &story{world: &world{t: t, hubKeys: hubKeys}, chance: rand.New(rand.NewPCG(seed, 0))}
			s.writing, s.stopWriting = context.WithCancel(t.Context())
			[]func(){s.promotion, s.restore, s.plannedSwitch}[seed%3]()
			s.finish()
			afterwards(s)
		})
	})
}

// story is the course of one seed.
type story struct {
	*world
	chance      *rand.Rand
	sites       []*site
	writers     []*writer
	writing     context.Context
	stopWriting func()
	// Records from this time span may have been only at the lost hub.
	lossFrom, lossUntil time.Time
}

// copyLag is more than a standby is behind while it can be reached.
const copyLag = 5 * time.Second

func (s *story) promotion() {
	s.begin(true)
	promote := s.startStandby()
	s.pause(20, 30)
	s.copyCut.Store(true)
	s.loseHub()
	promote(false)
}

func (s *story) restore() {
	s.begin(false)
	s.pause(20, 30)
	_, err := s.admin.Backup(s.t.Context())
	s.must(err)
	s.loseHub()
	dir := s.hubDisk()
	machine, _ := s.machine(east, dir)
	_, err = hubnode.Restore(s.t.Context(), s.hubConfig(east, false), "", machine)
	s.must(err)
	s.startHub(east, dir, false)
}

func (s *story) plannedSwitch() {
	s.begin(true)
	promote := s.startStandby()
	s.pause(20, 30)
	s.killSomeSpokes()
	old, exit := s.hub, s.killHub
	go func() {
		select {
		case <-old.Failed():
			if err := old.HandOver(s.t.Context()); err != nil {
				s.t.Error(err)
			}
			exit()
		case <-s.t.Context().Done():
		}
	}()
	promote(true)
}

// pause lets the writers work for a random number of seconds.
func (s *story) pause(least, most float64) {
	time.Sleep(time.Duration((least + s.chance.Float64()*(most-least)) * float64(time.Second)))
}

func (s *story) begin(withStandby bool) {
	ctx := s.t.Context()
	s.startHub(east, s.hubDisk(), withStandby)
	s.must(s.admin.CreateNamespace(ctx, "main"))
	for _, name := range []string{"hub", "spoke"} {
		s.must(s.admin.SetPortal(ctx, system.Portal{Name: name, Namespace: "main", Path: "/", NoRootSquash: true, DurableAtSpoke: name == "spoke"}))
	}
	s.sites = []*site{s.joinSite(2), s.joinSite(3)}
	s.startSpokes()
	s.addWriters()
}

// addWriters starts new files at each site: under both kinds of durability, inline and in chunks.
func (s *story) addWriters() {
	for _, site := range s.sites {
		for _, portal := range []string{"hub", "spoke", "spoke"} {
			n := len(s.writers)
			w := &writer{site: site, portal: portal, name: fmt.Sprint(portal, "-", n), size: []int{50, 5000}[s.chance.IntN(2)]}
			w.chance = rand.NewChaCha8([32]byte{byte(n), byte(s.chance.Uint32())})
			s.writers = append(s.writers, w)
			w.start(s.writing)
		}
	}
}

// loseHub lets the hub take changes that its successor will lack, and then kills it.
func (s *story) loseHub() {
	const unpublished = 10 * time.Second // longer than a record stays in the journal while the hub is up
	s.lossFrom = time.Now().Add(-copyLag - unpublished)
	s.addWriters()
	s.pause(0, 12)
	s.lossUntil = time.Now()
	s.killHub()
	s.pause(0, 5)
	s.killSomeSpokes()
}

func (s *story) killSomeSpokes() {
	for _, site := range s.sites {
		if s.chance.IntN(2) == 0 {
			site.kill()
		}
	}
}

// startSpokes starts the spokes that are down, and their writers.
func (s *story) startSpokes() {
	for _, site := range s.sites {
		if site.node != nil {
			continue
		}
		site.start()
		for _, w := range s.writers {
			if w.site == site {
				w.start(s.writing)
			}
		}
	}
}

// finish kills spokes once more, perhaps in the middle of their recovery, and checks the result.
func (s *story) finish() {
	s.startSpokes()
	s.pause(0, 15)
	s.killSomeSpokes()
	s.startSpokes()
	s.pause(10, 20)
	s.stopWriting()
	s.pause(60, 60)
	synctest.Wait()

	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Minute)
	defer cancel()
	parked, err := s.admin.ParkedFiles(ctx, "main")
	s.must(err)
	if slices.ContainsFunc(parked, func(p admin.ParkedFile) bool { return p.OriginalPath == "" || s.lossFrom.IsZero() }) {
		s.t.Errorf("a file is parked without its path, or although nothing was lost: %+v", parked)
	}
	for _, w := range s.writers {
		s.checkContent(ctx, w, parked)
		if len(w.errors) > 1 || len(w.errors) > 0 && s.lossFrom.IsZero() { // the loss of a hub ends the files that are open
			s.t.Errorf("the writer of %s has got more errors than the hub has had losses: %v", w.name, w.errors)
		}
		for _, site := range s.sites {
			f, err := open(ctx, site.mount("hub"), w.name)
			s.must(err)
			s.must(errors.Join(w.append(ctx, f), f.Close(ctx)))
		}
	}
	if found, err := s.admin.Fsck(ctx, admin.Fsck{}); err != nil || len(found) > 0 {
		s.t.Errorf("fsck: %v, %v", found, err)
	}
	s.t.Logf("%d files, %d parked", len(s.writers), len(parked))
}

// checkNothingStays removes every file. The bucket must then lose all packs, also those that only the lost history knew.
func (s *story) checkNothingStays() {
	ctx, fs := s.t.Context(), s.sites[0].mount("hub")
	for _, w := range s.writers {
		_, err := fs.Remove(ctx, fs.Root(), w.name, fabric.RemoveFile, fabric.Cond{})
		s.must(err)
	}
	parked, err := s.admin.ParkedFiles(ctx, "main")
	s.must(err)
	for _, file := range parked {
		dir, err := fs.Lookup(ctx, fs.Root(), path.Dir(file.Path)[1:])
		s.must(err)
		_, err = fs.Remove(ctx, dir.Ino, path.Base(file.Path), fabric.RemoveFile, fabric.Cond{})
		s.must(err)
	}
	for _, site := range s.sites { // a session keeps the uploads that it has never published
		s.must(s.admin.Revoke(ctx, fmt.Sprint("site", site.region)))
		site.kill()
	}
	s.must(s.admin.Confirm(ctx))
	s.until("the bucket has no pack and no copy of the old hub", func() error {
		s.pause(15, 15)
		_, err := s.admin.Backup(ctx) // a backup keeps the packs that it names
		s.must(errors.Join(err, s.admin.Collect(ctx, "main")))
		for _, prefix := range []string{"main-", "backup/standby/"} {
			for o := range s.buckets[s.hubRegion].List(ctx, prefix, "") {
				left, _ := s.admin.Garbage(ctx, "main")
				return fmt.Errorf("%s is left: %+v", o.Key, left.Kinds)
			}
		}
		return nil
	})
}

func (s *story) checkContent(ctx context.Context, w *writer, parked []admin.ParkedFile) {
	own := "/" + w.name
	var copies [][]byte
	for _, file := range append([]admin.ParkedFile{{Path: own, OriginalPath: own}}, parked...) {
		if file.OriginalPath != own {
			continue
		}
		content := s.read(ctx, file.Path)
		copies = append(copies, content)
		if off := w.foreignAt(content); off >= 0 && !file.Incomplete {
			s.t.Errorf("%s has something at %d that nobody wrote there", file.Path, off)
		}
	}
	for _, r := range w.records {
		mayBeLost := r.synced.IsZero() || r.synced.After(s.lossFrom) && r.written.Before(s.lossUntil)
		if !mayBeLost && !slices.ContainsFunc(copies, r.isIn) {
			s.t.Errorf("%s has lost the record at %d, which was synced at %v", own, r.off, r.synced)
		}
	}
}

func (s *story) read(ctx context.Context, path string) []byte {
	fs := s.sites[0].mount("hub")
	found, err := fs.Walk(ctx, fs.Root(), strings.Split(path[1:], "/"))
	s.must(err)
	a := found[len(found)-1]
	f, err := fs.Open(ctx, a.Ino, fabric.OpenRead)
	s.must(err)
	content := make([]byte, a.Size)
	n, err := f.ReadAt(ctx, content, 0)
	s.must(errors.Join(err, f.Close(ctx)))
	return content[:n]
}
