package folder

import (
	"errors"
	"os"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/storagetest"
)

func open(t *testing.T) storage.Bucket {
	t.Helper()
	d, err := disk.OS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	b, err := New(d)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBucket(t *testing.T) { storagetest.Bucket(t, open) }

func TestKeysStayInside(t *testing.T) {
	b := open(t)
	for _, k := range []string{"..", "../x", "a/../../x", "a//b", "/a", "a/", "."} {
		if err := b.Put(t.Context(), k, []byte("x")); !errors.Is(err, storage.ErrInvalid) {
			t.Errorf("key %q: %v", k, err)
		}
	}
	if err := b.Put(t.Context(), "%tmp-x", []byte("x")); err != nil { // looks like our own temporary
		t.Fatal(err)
	}
	n := 0
	for o, err := range b.List(t.Context(), "", "") {
		if err != nil || o.Key != "%tmp-x" {
			t.Errorf("listed %q, %v", o.Key, err)
		}
		n++
	}
	if n != 1 {
		t.Errorf("%d objects listed", n)
	}
}

func TestAListingFollowsLinksAndFailsAtABrokenOne(t *testing.T) {
	dir := t.TempDir()
	b := &Bucket{dir + "/bucket"}
	err := errors.Join(os.Mkdir(dir+"/top", 0o700), os.Mkdir(dir+"/disk", 0o700), os.Symlink("top", b.path),
		os.Symlink("../disk", dir+"/top/packs"), b.Put(t.Context(), "packs/1", []byte("x")))
	if err != nil {
		t.Fatal(err)
	}
	list := func() (keys string, _ error) {
		for o, err := range b.List(t.Context(), "packs/", "") {
			if keys += o.Key; err != nil {
				return keys, err
			}
		}
		return keys, nil
	}
	if keys, err := list(); keys != "packs/1" || err != nil {
		t.Errorf("listed %q, %v", keys, err)
	}
	if err := os.Rename(dir+"/disk", dir+"/unmounted"); err != nil {
		t.Fatal(err)
	}
	if keys, err := list(); err == nil {
		t.Errorf("without its disk, it lists %q", keys)
	}
}
