package spoke_test

import (
	"context"
	"fmt"
	"path"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// makeTree publishes folders of tiny files below "tree", and returns the files' paths.
func (s *farSite) makeTree(folders, files int) (paths []string) {
	s.who.Commit = fabric.CommitSync
	s.mkdir("tree")
	for i := range folders {
		s.mkdir(fmt.Sprint("tree/", i))
		for j := range files {
			paths = append(paths, fmt.Sprint("tree/", i, "/", j))
			s.add(paths[len(paths)-1], "text")
		}
	}
	time.Sleep(10 * time.Second)
	return paths
}

// walk visits a tree as rm -r does: a directory after its entries.
func (s *farSite) walk(dir string, visit func(path string, a fabric.Attr)) {
	for _, e := range s.entries(dir) {
		p := path.Join(dir, e.Name)
		if e.Attr.Type == fabric.TypeDir {
			s.walk(p, visit)
		}
		a, err := s.find(p)
		s.must(err)
		visit(p, a)
	}
}

func (s *farSite) removeAll(paths []string) {
	s.entries(path.Dir(paths[0]))
	for _, p := range paths {
		s.must(s.remove(p))
	}
}

func TestRoundTripsOfEverydayWork(t *testing.T) {
	for name, c := range map[string]struct {
		perFile float64
		work    func(a, b *farSite, files []string)
	}{
		"ls -lR": {0.1, func(a, _ *farSite, _ []string) {
			a.walk("tree", func(p string, file fabric.Attr) {
				if _, err := a.fs().Xattr(a.t.Context(), file.Ino, "security.selinux", nil); err != fabric.NoXattr {
					a.t.Fatal(p, err)
				}
			})
		}},
		"stat by name": {0.3, func(a, _ *farSite, files []string) {
			for _, p := range files {
				a.ino(p)
			}
		}},
		"rm -r": {0.2, func(a, b *farSite, _ []string) {
			a.walk("tree", func(p string, file fabric.Attr) {
				kind := fabric.RemoveFile
				if file.Type == fabric.TypeDir {
					kind = fabric.RemoveDir
				}
				_, err := a.fs().Remove(a.t.Context(), a.ino(path.Dir(p)), path.Base(p), kind, fabric.Cond{})
				a.must(err)
			})
			if left := b.entries("tree"); len(left) > 0 {
				a.t.Errorf("the other site still sees %v", left)
			}
		}},
	} {
		for _, folders := range []int{1, 40} {
			t.Run(fmt.Sprint(name, " in ", folders), func(t *testing.T) {
				twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
					files := b.makeTree(folders, 400/folders)
					perFile := float64(trips(func() { c.work(a, b, files) })) / float64(len(files))
					if t.Logf("%.3f round trips per file", perFile); perFile > c.perFile {
						t.Errorf("want at most %v", c.perFile)
					}
				})
			})
		}
	}
}

func TestCreatesAreLocalAgainSoonAfterAListing(t *testing.T) {
	for _, listed := range []string{"d", "."} {
		twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
			a.unpack("d", 10)
			b.DelayEvents()
			b.entries(listed)
			time.Sleep(2 * time.Second)
			for i, most := range []int{2, 2, 0} {
				if n := trips(func() { a.add(fmt.Sprint("d/new", i), "") }); n > most {
					t.Errorf("create %d after a listing of %q took %d round trips, want at most %d", i+1, listed, n, most)
				}
			}
		})
	}
}

// The hub has granted D on d. It has not on d/sub, which a deferred op has made.
func TestEntriesFollowOtherSitesAfterARecallOfW(t *testing.T) {
	for _, dir := range []string{"d", "d/sub"} {
		for _, listsFirst := range []bool{true, false} {
			twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
				a.mkdir("d")
				ino := a.mkdir(dir)
				a.sync(a.add(dir+"/mine", ""))
				if listsFirst {
					b.sees(dir, "{mine:}")
				}
				_, _, err := b.fs().Make(t.Context(), ino, "theirs", fabric.NodeSpec{Type: fabric.TypeFile})
				b.must(err)
				a.sees(dir+"/absent", fmt.Sprintf("<%v>", fabric.NotExist)) // this brings D back
				a.sees(dir, "{mine: theirs:}")
			})
		}
	}
}

func TestARunOfRemovalsSparesWhatIsOpenElsewhere(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		files := b.makeTree(1, 10)
		before := b.open(files[5])
		a.entries("tree/0") // b gives up W on the other files, which alone would protect them
		reader := must[fabric.File](t)(b.fs().Open(t.Context(), b.ino(files[3]), fabric.OpenRead))
		a.removeAll(files[:4])
		after := b.open(files[4]) // a has taken W on it by now
		a.removeAll(files[4:])
		a.sync(a.ino("tree/0"))
		for _, f := range []fabric.File{before, reader, after} {
			got := make([]byte, 4)
			if _, err := f.ReadAt(t.Context(), got, 0); string(got) != "text" {
				t.Errorf("read %q: %v", got, err)
			}
		}
	})
}

func TestALateRemovalSparesWhatAnotherSiteHasWritten(t *testing.T) {
	eachReturn(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite, back func()) {
		files := b.makeTree(1, 6)
		a.removeAll(files[:4])
		a.sync(a.ino("tree/0"))
		a.Sever()
		a.removeAll(files[4:])
		b.sync(b.add(files[4], " and more"))
		back()
		b.sees(files[4], "text and more")
		b.sees("tree/0", "{4:text and more 5:text}") // the removal after the conflict is skipped too
	})
}

func TestRightsThatWereTakenInVainGoBack(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		files := b.makeTree(1, 10)
		a.removeAll(files[:4])
		time.Sleep(6 * time.Second)
		a.Sever()
		if n := trips(func() { b.sees(files[5], "text") }); n > 4 {
			t.Errorf("a read waited %d round trips for a site that is cut off", n)
		}
	})
}

func TestASafeSaveTakesOneRoundTrip(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		a.mkdir("d")
		for i := range 10 {
			n := trips(func() {
				a.sync(a.add("d/temp", fmt.Sprint(i)))
				a.rename("d/temp", "d/state")
			})
			if i > 0 && n != 1 {
				t.Errorf("save %d took %d round trips, want 1", i, n)
			}
		}
		a.sync(a.add("d/temp", "synced"))
		a.Sever()
		b.sees("d", "{state:9 temp:synced}")
	})
}

// The hub has applied the command, but the node does not hear of it before its session ends.
func TestAnEarlyPublishWithoutAReplyTakesEffectOnce(t *testing.T) {
	eachReturn(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite, back func()) {
		a.mkdir("d")
		ino := a.add("d/f", "text")
		ctx, cancel := context.WithTimeout(t.Context(), rtt*3/4)
		defer cancel()
		if err := a.fs().Sync(ctx, ino); err == nil {
			t.Fatal("the sync did not wait for the hub")
		}
		a.Sever()
		b.sees("d", "{f:text}")
		back()
		a.sees("d", "{f:text}")
	})
}
