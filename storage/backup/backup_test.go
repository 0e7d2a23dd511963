package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
)

// counted counts the bytes that are put.
type counted struct {
	*mem.Bucket
	put atomic.Int64
}

func (c *counted) Put(ctx context.Context, key string, body []byte) error {
	c.put.Add(int64(len(body)))
	return c.Bucket.Put(ctx, key, body)
}

func (c *counted) keys(t *testing.T, prefix string) (n int) {
	for _, err := range c.List(t.Context(), prefix, "") {
		if err != nil {
			t.Fatal(err)
		}
		n++
	}
	return n
}

func write(t *testing.T, dir disk.Dir, name, data string) {
	t.Helper()
	f, err := dir.Open(name, disk.Create)
	if err == nil {
		_, err = f.WriteAt([]byte(data), 0)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T) disk.Dir {
	t.Helper()
	dir, err := disk.OS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// contents reads the files of a directory.
func contents(t *testing.T, dir disk.Dir) map[string]string {
	t.Helper()
	out := map[string]string{}
	list, err := dir.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		p, err := read(dir, e.Name)
		if err != nil {
			t.Fatal(err)
		}
		out[e.Name] = string(p)
	}
	return out
}

// TestBackups changes a directory between backups, restores each, and prunes.
func TestBackups(t *testing.T) {
	b, src := &counted{Bucket: &mem.Bucket{}}, open(t)
	big := strings.Repeat("big", 100_000)
	write(t, src, "big", big)
	write(t, src, "empty", "")
	ctx, now := t.Context(), time.Unix(1e9, 0)
	var names []string
	want := map[string]map[string]string{}
	for i := range 4 {
		write(t, src, fmt.Sprint("small", i), fmt.Sprint(i))
		before := b.put.Load()
		name, err := Save(ctx, b, "cluster", now.Add(time.Duration(i)*time.Hour), []Source{{Path: "a/b", Dir: src}})
		if err != nil {
			t.Fatal(err)
		}
		if i > 0 && b.put.Load()-before > 10_000 {
			t.Errorf("backup %d put %d bytes", i, b.put.Load()-before)
		}
		names, want[name] = append(names, name), contents(t, src)
	}
	check := func(names []string) {
		t.Helper()
		if got, err := List(ctx, b); err != nil || !slices.Equal(got, names) {
			t.Fatalf("there are %q: %v", got, err)
		}
		for _, name := range names {
			m, err := Read(ctx, b, name)
			dir := open(t)
			if err == nil {
				err = Restore(ctx, b, m, dir)
			}
			if err != nil {
				t.Fatal(name, err)
			}
			ab, _ := dir.Dir("a")
			ab, _ = ab.Dir("b")
			if got := contents(t, ab); !maps.Equal(got, want[name]) || m.Cluster != "cluster" {
				t.Errorf("%s has %d files, not %d", name, len(got), len(want[name]))
			}
		}
	}
	check(names)
	if err := b.Put(ctx, files+"20000101T000000.000Z-broken/0", []byte("of a backup that was not finished")); err != nil {
		t.Fatal(err)
	}
	oldest, err := Prune(ctx, b, 2)
	if err != nil || !oldest.Equal(now.Add(2*time.Hour)) {
		t.Fatal(oldest, err)
	}
	check(names[2:])
	if n := b.keys(t, files); n != 5 { // big and four small ones
		t.Errorf("%d files are left", n)
	}
}

// TestBadBackups returns errors, and no files, for what is not as it was saved.
func TestBadBackups(t *testing.T) {
	b, src, ctx := &mem.Bucket{}, open(t), t.Context()
	write(t, src, "f", "content")
	name, err := Save(ctx, b, "c", time.Unix(1e9, 0), []Source{{Path: "a", Dir: src}})
	if err != nil {
		t.Fatal(err)
	}
	m, err := Read(ctx, b, name)
	if err != nil {
		t.Fatal(err)
	}
	for what, change := range map[string]func(f *File){
		"another sum": func(f *File) { f.Sum = strings.Repeat("0", 64) }, "another size": func(f *File) { f.Size-- },
		"a path upwards": func(f *File) { f.Path = "../f" }, "no such object": func(f *File) { f.Key = files + "x" },
	} {
		bad := m
		bad.Files = slices.Clone(m.Files)
		change(&bad.Files[0])
		dir := open(t)
		if err := Restore(ctx, b, bad, dir); err == nil {
			t.Errorf("%s: restored", what)
		}
		if list, _ := dir.List(); len(list) > 1 {
			t.Errorf("%s: left %v", what, list)
		}
	}
	if _, err := Read(ctx, b, "none"); !errors.Is(err, storage.ErrNotExist) {
		t.Errorf("no backup: %v", err)
	}
	b.Put(ctx, manifests+"9", []byte(`{"version":2}`))
	if _, err := Read(ctx, b, "9"); !errors.Is(err, storage.ErrInvalid) {
		t.Errorf("version 2: %v", err)
	}
}

func TestDamageIsNotInherited(t *testing.T) {
	for _, prefix := range []string{files, manifests} {
		b, src := &mem.Bucket{}, open(t)
		write(t, src, "a", "unchanged")
		from := []Source{{Path: "p", Dir: src}}
		_, err := Save(t.Context(), b, "c", time.Unix(1, 0), from)
		for o := range b.List(t.Context(), prefix, "") {
			err = errors.Join(err, b.Delete(t.Context(), o.Key), b.Put(t.Context(), o.Key, []byte("cut")))
		}
		name, saveErr := Save(t.Context(), b, "c", time.Unix(2, 0), from)
		m, readErr := Read(t.Context(), b, name)
		if err := errors.Join(err, saveErr, readErr, Restore(t.Context(), b, m, open(t))); err != nil {
			t.Errorf("after damage in %s: %v", prefix, err)
		}
	}
}
