package dirsource

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newSource(t testing.TB, keys ...string) (*source, string) {
	dir := t.TempDir()
	for _, key := range keys {
		must(t, os.MkdirAll(filepath.Dir(dir+"/"+key), 0o755))
		if !isFolder(key) {
			must(t, os.WriteFile(dir+"/"+key, []byte("x"), 0o644))
		}
	}
	return &source{root: NewRoot(dir, nil), below: ".", window: defaultWindow}, dir
}

func listAfter(t testing.TB, s *source, after string, use func(key string)) {
	for {
		page, more, err := s.List(t.Context(), "", after)
		must(t, err)
		for _, o := range page {
			after = o.Key
			use(o.Key)
		}
		if !more {
			return
		}
	}
}

func TestListingResumesInByteOrderAtEveryKey(t *testing.T) {
	keys := []string{"a-b", "a.d/", "a.d/x", "a/", "a/b/", "a/b/c", "a/b0", "a/e/", "a0", "b\n", "c", "\xff/", "\xff/\xfe"}
	s, _ := newSource(t, keys...)
	for _, s.window = range []int{1, 2, defaultWindow} {
		for _, after := range append([]string{"", "a/c/gone", "a0/gone"}, keys...) {
			var got []string
			listAfter(t, s, after, func(key string) { got = append(got, key) })
			if want := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return k <= after }); !slices.Equal(got, want) {
				t.Errorf("window %d, after %q: %q", s.window, after, got)
			}
		}
	}
}

func TestListingOfSeveralPages(t *testing.T) {
	s, dir := newSource(t, "d/0")
	for i := range pageKeys {
		must(t, os.Link(dir+"/d/0", fmt.Sprint(dir, "/d/", i+1)))
	}
	var got []string
	listAfter(t, s, "", func(key string) { got = append(got, key) })
	if !slices.IsSorted(got) || len(slices.Compact(got)) != pageKeys+2 || len(s.walks) != 0 {
		t.Errorf("%d keys, and %d walks are left", len(got), len(s.walks))
	}
}

func TestNoLinkIsFollowed(t *testing.T) {
	s, dir := newSource(t, "d/f", "pipe")
	page, _, err := s.List(t.Context(), "", "d/")
	must(t, err)
	outside := t.TempDir() + "/d"
	must(t, errors.Join(os.Rename(dir+"/d", outside), os.Symlink(outside, dir+"/d"), os.Remove(dir+"/pipe"), unix.Mkfifo(dir+"/pipe", 0o644)))
	for _, o := range page {
		if err := s.Get(t.Context(), o.Key, o.ETag, 0, make([]byte, 1)); !errors.Is(err, storage.ErrChanged) {
			t.Errorf("%s: %v", o.Key, err)
		}
	}
	found, entries, err := s.Inspect(t.Context(), []namespace.ObjectChange{{Key: "d"}, {Key: "d/"}, {Key: "d/f"}})
	if err != nil || entries[0].Link != outside || !found[1].Gone || !found[2].Gone {
		t.Errorf("%+v, %+v, %v", found, entries, err)
	}
	s.below = "d"
	if page, _, err := s.List(t.Context(), "", ""); err == nil {
		t.Errorf("a link as the top: %+v", page)
	}
}

func TestAnACLNeverWidensAccess(t *testing.T) {
	for _, c := range []struct {
		tag, perm  byte
		mode, want uint16
	}{{4, 0, 0o660, 0o600}, {4, 4, 0o664, 0o644}, {2, 0, 0o644, 0o600}, {2, 6, 0o664, 0o664}, {8, 0, 0o644, 0o640}} {
		if got := modeWithoutACL(c.mode, []byte{2, 0, 0, 0, c.tag, 0, c.perm, 0, 0, 0, 0, 0}); got != c.want {
			t.Errorf("%+v: %o", c, got)
		}
	}
}

func cpuSeconds(who int) float64 {
	var u unix.Rusage
	unix.Getrusage(who, &u) // fails only for a wrong argument
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()).Seconds()
}

// BenchmarkListing compares the listing of a million empty files with that of find, which also looks at each inode.
func BenchmarkListing(b *testing.B) {
	const files = 1_000_000
	s, dir := newSource(b)
	for i := range files {
		if i%1000 == 0 {
			must(b, os.Mkdir(fmt.Sprint(dir, "/class-", i/1000), 0o755))
		}
		must(b, unix.Mknod(fmt.Sprintf("%s/class-%d/image-%08d.jpg", dir, i/1000, i), unix.S_IFREG|0o644, 0))
	}
	for b.Loop() {
		own, children, listed := cpuSeconds(unix.RUSAGE_SELF), cpuSeconds(unix.RUSAGE_CHILDREN), 0
		listAfter(b, s, "", func(string) { listed++ })
		b.ReportMetric(cpuSeconds(unix.RUSAGE_SELF)-own, "cpu-s")
		must(b, exec.Command("find", dir, "-ls").Run())
		b.ReportMetric(cpuSeconds(unix.RUSAGE_CHILDREN)-children, "find-cpu-s")
		if listed != files+files/1000 {
			b.Fatalf("%d keys", listed)
		}
	}
	var u unix.Rusage
	must(b, unix.Getrusage(unix.RUSAGE_SELF, &u))
	b.ReportMetric(float64(u.Maxrss)/1024, "peak-MiB")
}

// dropRoot makes modes apply to the test, which must not be parallel.
func dropRoot(t *testing.T) {
	if os.Geteuid() == 0 {
		must(t, syscall.Seteuid(65534))
		t.Cleanup(func() { must(t, syscall.Seteuid(0)) })
	}
}

// A file server can refuse a listing without any change to the directory, and allow the next call.
func TestADirectoryThatCouldNotBeListedIsSkipped(t *testing.T) {
	dropRoot(t)
	s, dir := newSource(t, "closed/f", "open/f")
	must(t, os.Chmod(dir+"/closed", 0))
	page, _, err := s.List(t.Context(), "", "")
	_, _, resumed := s.List(t.Context(), "", "closed/")
	must(t, errors.Join(err, resumed, os.Chmod(dir+"/closed", 0o755)))
	var changes []namespace.ObjectChange
	for _, o := range page {
		changes = append(changes, namespace.ObjectChange{Key: o.Key, ETag: o.ETag})
	}
	_, entries, err := s.Inspect(t.Context(), changes)
	if err != nil || len(entries) != 3 || entries[0].Skip != whyDenied || entries[1].Skip != "" {
		t.Errorf("%+v: %+v, %v", page, entries, err)
	}
}

func TestAListingFailsIfADirectoryBecomesUnreadableOnTheWay(t *testing.T) {
	dropRoot(t)
	s, dir := newSource(t, "d/1", "d/2", "d/3", "d/4")
	s.window = 1
	w := s.resume("")
	defer os.Chmod(dir+"/d", 0o755)
	keys, _, err := s.nextKeys(w, func() {
		if w.after == "d/1" {
			must(t, os.Chmod(dir+"/d", 0))
		}
	})
	if !errors.Is(err, unix.EACCES) {
		t.Errorf("%q, %v", keys, err)
	}
}
