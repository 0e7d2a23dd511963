package catalogue

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"sort"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

const snapshot = 7

// tree is what a catalogue is written from.
type tree struct {
	root     namespace.Inode
	byCookie map[fabric.Ino][]namespace.Dirent
	byName   map[fabric.Ino][]namespace.Dirent
	last     fabric.Ino
}

func newTree() *tree {
	t := &tree{byCookie: map[fabric.Ino][]namespace.Dirent{}, byName: map[fabric.Ino][]namespace.Dirent{}, last: 1}
	t.root = t.inode(fabric.TypeDir)
	t.root.Parent = fabric.RootIno.In(snapshot)
	return t
}

func (t *tree) inode(kind fabric.Type) namespace.Inode {
	t.last += 3
	now := fabric.Time(1_700_000_000e9) + fabric.Time(t.last)*1e6
	return namespace.Inode{Attr: fabric.Attr{
		Ino: t.last.In(snapshot), Type: kind, Mode: 0o644, UID: 1000, GID: 100, Nlink: 1,
		Atime: -5, Mtime: now - 2, Ctime: now, Btime: now - 900, Iver: 2, Tree: 1,
	}}
}

func (t *tree) file(size int, inline bool) namespace.Inode {
	n := t.inode(fabric.TypeFile)
	n.Size, n.Used = int64(size), int64(size)
	n.Content = namespace.Content{Size: n.Size, Used: n.Used}
	if inline {
		n.Content.Inline = bytes.Repeat([]byte{byte(t.last)}, size)
	} else {
		n.Content.Root = storage.Ref{Sum: [32]byte{1, byte(t.last), byte(t.last >> 8)}, Len: 90}
	}
	return n
}

func (t *tree) link(dir fabric.Ino, name string, n namespace.Inode) fabric.Ino {
	if n.Type == fabric.TypeDir {
		n.Parent = dir
	}
	cookie := fabric.FirstCookie + 2*fabric.Cookie(len(t.byCookie[dir]))
	t.byCookie[dir] = append(t.byCookie[dir], namespace.Dirent{Name: name, Cookie: cookie, Inode: n})
	return n.Ino
}

// rest returns a directory's entries from a position on.
func (t *tree) rest(dir fabric.Ino, from fabric.Pos) []namespace.Dirent {
	all := t.byCookie[dir]
	if !from.ByName {
		return all[sort.Search(len(all), func(i int) bool { return all[i].Cookie > from.After }):]
	}
	if t.byName[dir] == nil {
		t.byName[dir] = slices.SortedFunc(slices.Values(all), func(a, b namespace.Dirent) int { return strings.Compare(a.Name, b.Name) })
	}
	all = t.byName[dir]
	return all[sort.Search(len(all), func(i int) bool { return all[i].Name >= from.At }):]
}

func (t *tree) list(dir fabric.Ino, from fabric.Pos) ([]namespace.Dirent, error) {
	rest := t.rest(dir, from)
	return rest[:min(len(rest), 100)], nil
}

func (t *tree) write(limit int) ([]byte, error) {
	var parts [Sections]bytes.Buffer
	whole, err := Write(t.root, t.list, limit, [Sections]io.Writer{&parts[0], &parts[1], &parts[2], &parts[3]})
	for i := range parts {
		whole = append(whole, parts[i].Bytes()...)
	}
	return whole, err
}

func (t *tree) mustWrite(tb testing.TB) []byte {
	tb.Helper()
	whole, err := t.write(MaxEntries)
	if err != nil {
		tb.Fatal(err)
	}
	return whole
}

// smallTree has one of each kind of entry.
func smallTree() *tree {
	t := newTree()
	file, link, device := t.file(100_000, false), t.inode(fabric.TypeSymlink), t.inode(fabric.TypeChar)
	file.Nlink = 2
	file.Xattrs = []namespace.Xattr{{Name: "user.a", Value: []byte("1")}, {Name: "user.b", Value: []byte{}}}
	link.Target = "../z"
	device.Rdev = 1<<32 | 3
	t.link(t.root.Ino, "z", file)
	dir := t.link(t.root.Ino, "dir", t.inode(fabric.TypeDir))
	t.link(t.root.Ino, "nothing", t.inode(fabric.TypeDir))
	t.link(dir, "same", file)
	t.link(dir, "link", link)
	t.link(dir, "null", device)
	t.link(dir, "inline", t.file(5, true))
	t.link(dir, "empty", t.inode(fabric.TypeFile))
	return t
}

// randomTree has long names, so that a few thousand of them need three levels of pages.
func randomTree(entries int) *tree {
	t, r := smallTree(), rand.New(rand.NewPCG(1, 2))
	dirs := []fabric.Ino{t.root.Ino}
	for i := range entries {
		dir, name := dirs[r.IntN(len(dirs))], fmt.Sprintf("%x-%d%s", r.Uint32(), i, strings.Repeat("n", r.IntN(230)))
		switch n := t.file(1+r.IntN(fabric.MaxInline), i%50 == 1); {
		case i%400 == 0:
			dirs = append(dirs, t.link(dir, name, t.inode(fabric.TypeDir)))
		case i%1000 == 3:
			n.Xattrs = []namespace.Xattr{{Name: "user.large", Value: make([]byte, fabric.MaxXattrs-10)}}
			fallthrough
		default:
			t.link(dir, name, n)
		}
	}
	return t
}

func open(whole []byte, pages *Cache) (*Reader, error) {
	read := func(_ context.Context, p []byte, off int64) error {
		copy(p, whole[off:off+int64(len(p))]) // panics if the Reader goes beyond the end
		return nil
	}
	return Open(context.Background(), read, int64(len(whole)), pages)
}

func compare(t *testing.T, r *Reader, want *tree) {
	ctx := t.Context()
	same := func(e *Entry, err error, want namespace.Inode) {
		t.Helper()
		if e == nil || err != nil {
			t.Fatalf("no entry for inode %#x: %v", want.Ino, err)
		}
		if got, err := r.Load(ctx, e); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, want %+v: %v", got.Attr, want.Attr, err)
		}
	}
	root, err := r.Inode(ctx, want.root.Ino)
	same(root, err, want.root)
	for ino, entries := range want.byCookie {
		dir, _ := r.Inode(ctx, ino)
		for _, d := range entries {
			e, err := r.Lookup(ctx, dir, d.Name)
			same(e, err, d.Inode)
			e, err = r.Inode(ctx, d.Inode.Ino)
			same(e, err, d.Inode)
			absent, err1 := r.Lookup(ctx, dir, d.Name+"!")
			unknown, err2 := r.Inode(ctx, d.Inode.Ino+1)
			live, err3 := r.Inode(ctx, d.Inode.Ino.Live())
			if err := errors.Join(err1, err2, err3); absent != nil || unknown != nil || live != nil || err != nil {
				t.Fatalf("beside %s: %v, %v, %v: %v", d.Name, absent, unknown, live, err)
			}
		}
		middle := entries[len(entries)/2]
		for _, from := range []fabric.Pos{
			{}, {After: middle.Cookie}, {After: middle.Cookie + 1}, {After: ^fabric.Cookie(0)},
			{ByName: true}, {ByName: true, At: middle.Name}, {ByName: true, At: middle.Name + "\x00"}, {ByName: true, At: "\xff"},
		} {
			rest := want.rest(ino, from)
			err := r.List(ctx, dir, from, func(e *Entry) bool {
				if len(rest) == 0 || e.Name != rest[0].Name || e.Cookie != rest[0].Cookie || e.Dir != ino {
					t.Fatalf("from %+v: unexpected entry %s", from, e.Name)
				}
				same(e, nil, rest[0].Inode)
				rest = rest[1:]
				return true
			})
			if err != nil || len(rest) > 0 {
				t.Fatalf("from %+v: %d entries are missing: %v", from, len(rest), err)
			}
		}
	}
}

func TestEverythingIsReadBackWithinTheCachesLimit(t *testing.T) {
	const limit = 256 << 10
	want, pages := randomTree(6000), NewCache(limit)
	r, err := open(want.mustWrite(t), pages)
	if err != nil {
		t.Fatal(err)
	}
	if top, _ := r.top(t.Context(), Names); top.level() < 2 {
		t.Errorf("the test reaches only level %d", top.level())
	}
	compare(t, r, want)
	if held := pages.pages.Held(); held == 0 || held > limit {
		t.Errorf("the cache has %d bytes", held)
	}
}

func TestAnEmptyDirectory(t *testing.T) {
	want := newTree()
	r, err := open(want.mustWrite(t), NewCache(1<<20))
	if err != nil {
		t.Fatal(err)
	}
	root, _ := r.Inode(t.Context(), want.root.Ino)
	if e, err := r.Lookup(t.Context(), root, "a"); e != nil || err != nil {
		t.Errorf("found %v: %v", e, err)
	}
	for _, byName := range []bool{false, true} {
		if err := r.List(t.Context(), root, fabric.Pos{ByName: byName}, func(*Entry) bool { panic("an entry") }); err != nil {
			t.Error(err)
		}
	}
}

func TestTheLimitOfEntries(t *testing.T) {
	if _, err := smallTree().write(8); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	if _, err := smallTree().write(7); !errors.Is(err, fabric.TooBig) {
		t.Errorf("beyond the limit: %v", err)
	}
}

func TestGolden(t *testing.T) {
	want := smallTree()
	for i := range 50 { // a second level in Entries
		want.link(want.root.Ino, fmt.Sprint("f", i), want.file(20_000+i, false))
	}
	whole := want.mustWrite(t)
	var text []byte
	for line := range slices.Chunk(whole, 64) {
		text = append(hex.AppendEncode(text, line), '\n')
	}
	golden.Format(t, "testdata/catalogue-v1.golden", text)
	r, err := open(whole, NewCache(1<<20))
	if err != nil {
		t.Fatal(err)
	}
	compare(t, r, want)
}

// readAll uses every way to read, and returns the errors.
func readAll(whole []byte) error {
	ctx := context.Background()
	r, err := open(whole, NewCache(1<<20))
	if err != nil {
		return err
	}
	var errs []error
	for ino := range fabric.Ino(32) {
		dir, err := r.Inode(ctx, ino.In(snapshot))
		if errs = append(errs, err); dir == nil || err != nil {
			continue
		}
		for _, byName := range []bool{false, true} {
			err := r.List(ctx, dir, fabric.Pos{ByName: byName}, func(e *Entry) bool {
				_, loadErr := r.Load(ctx, e)
				_, lookupErr := r.Lookup(ctx, dir, e.Name)
				errs = append(errs, loadErr, lookupErr)
				return true
			})
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func TestDamageIsAnErrorAndNoCrash(t *testing.T) {
	whole, refused := smallTree().mustWrite(t), 0
	for i := range whole {
		if err := readAll(whole[:i]); !errors.Is(err, ErrMalformed) {
			t.Fatalf("cut at %d: %v", i, err)
		}
		damaged := slices.Clone(whole)
		damaged[i] ^= 0xff
		if errors.Is(readAll(damaged), ErrMalformed) {
			refused++
		}
	}
	if refused < len(whole)/4 { // the rest is valid, but different; the chunks' digests find that
		t.Errorf("only %d of %d changes were refused", refused, len(whole))
	}
}

func FuzzRead(f *testing.F) {
	f.Add(smallTree().mustWrite(f))
	wide := smallTree()
	for i := range 20 {
		wide.link(wide.root.Ino, fmt.Sprintf("%0250d", i), wide.file(1, true))
	}
	f.Add(wide.mustWrite(f))
	f.Fuzz(func(t *testing.T, whole []byte) {
		if err := readAll(whole); err != nil && !errors.Is(err, ErrMalformed) {
			t.Fatal(err)
		}
	})
}
