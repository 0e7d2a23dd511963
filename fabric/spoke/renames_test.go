package spoke_test

import (
	"path"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// replaceAll gives files new content as rsync and sed -i do.
func (s *farSite) replaceAll(paths ...string) {
	for _, p := range paths {
		s.add(p+".tmp", "new")
		s.rename(p+".tmp", p)
	}
}

func TestRoundTripsOfReplacingFiles(t *testing.T) {
	for _, folders := range []int{1, 40} {
		twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
			files := b.makeTree(folders, 400/folders)
			for _, p := range files {
				a.ino(p)
			}
			n := trips(func() { a.replaceAll(files...) })
			if t.Logf("400 files in %d directories: %d round trips", folders, n); n > 80 {
				t.Error("want at most 80")
			}
			b.sees(files[399], "new")
		})
	}
}

func TestARunOfReplacementsSparesWhatIsOpenElsewhere(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		files := b.makeTree(1, 10)
		a.entries("tree/0") // b gives up W, which alone would protect the file
		before := must[fabric.File](t)(b.fs().Open(t.Context(), b.ino(files[6]), fabric.OpenRead))
		a.replaceAll(files[:7]...)
		after := b.open(files[7]) // a has taken W on it by now; the lookup ends the run
		a.replaceAll(files[7:]...)
		a.sync(a.ino("tree/0"))
		for _, f := range []fabric.File{before, after} {
			got := make([]byte, 4)
			if _, err := f.ReadAt(t.Context(), got, 0); string(got) != "text" {
				t.Errorf("read %q: %v", got, err)
			}
		}
	})
}

func TestALateReplacementSparesWhatAnotherSiteHasWritten(t *testing.T) {
	eachReturn(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite, back func()) {
		files := b.makeTree(1, 8)
		a.replaceAll(files[:6]...)
		a.must(a.FlushAll(t.Context()))
		a.Sever()
		a.replaceAll(files[6:]...)
		b.sync(b.add(files[6], " and more"))
		back()
		b.sees(files[6], "text and more")
		b.sees(files[7], "text")
		b.sees(".spokefs-parked", "{  new new}")
	})
}

func TestSavingOneFileLeavesItsNeighboursCachedElsewhere(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		files := b.makeTree(1, 4)
		neighbour := b.ino(files[1])
		for range 8 {
			a.replaceAll(files[0])
		}
		if n := trips(func() { must[fabric.Attr](t)(b.fs().Stat(t.Context(), neighbour)) }); n != 0 {
			t.Errorf("a stat took %d round trips", n)
		}
	})
}

// The other site could miss a deferred change, so each one must wait for the hub.
func TestRoundTripsOfChangingOlderFiles(t *testing.T) {
	for name, change := range map[string]func(s *farSite, from, to string){
		"mv": (*farSite).rename,
		"ln": (*farSite).link,
		"chmod": func(s *farSite, p, _ string) {
			_, err := s.fs().SetAttr(s.t.Context(), s.ino(p), fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600})
			s.must(err)
		},
	} {
		twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
			b.DelayEvents()
			a.mkdir("to")
			files := a.makeTree(1, 20)
			b.entries("tree/0")
			n := trips(func() {
				for _, p := range files {
					change(a, p, "to/"+path.Base(p))
				}
			})
			if t.Logf("%s of 20 files: %d round trips", name, n); n < 20 || n > 40 {
				t.Error("want 20 to 40")
			}
		})
	}
}

// Both sites take one job. The node that has just created it learns of that from the sync.
func TestASyncReportsAClaimThatCameTooLate(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		dir := a.mkdir("d")
		a.sync(a.add("d/job", "text"))
		a.Sever()
		a.rename("d/job", "d/a")
		b.rename("d/job", "d/b")
		a.Heal()
		if err := a.fs().Sync(t.Context(), dir); err == nil {
			t.Error("the sync has succeeded")
		}
		a.sees("d", "{b:text}")
	})
}
