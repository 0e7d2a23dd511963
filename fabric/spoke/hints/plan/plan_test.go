package plan

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/memfs"
)

func TestParseRefuses(t *testing.T) {
	for text, want := range map[string]string{
		``:                                   "incomplete",
		`{"files":["a"`:                      "incomplete",
		`{"sampler":{"n":1}`:                 "incomplete",
		"{\"files\":[\"a\x00\x00\"]}":        "incomplete",
		`hello`:                              "not JSON at byte 1",
		`{"files":["a"]} {}`:                 "after the document",
		`{"files":"a"}`:                      "cannot unmarshal string",
		`{"file":["a"]}`:                     `unknown field "file"`,
		`{}`:                                 "either",
		`{"files":["a"],"sampler":{"n":1}}`:  "either",
		`{"job":"a\u001b[2J","files":["a"]}`: `got "a\x1b[2J"`,
		`{"root":"/a/../..","files":["a"]}`:  "not a path inside",
		`{"files":["a","b/../../c"]}`:        "files[1]",
		`{"files":["/a"]}`:                   "files[0]",
		`{"files":[null]}`:                   "files[0]",
		`{"sampler":{"n":0}}`:                "sampler.n",
		`{"sampler":{"n":4000001}}`:          "at most 4000000",
		`{"sampler":{"n":1,"replicas":-1}}`:  "sampler.replicas",
		`{"sampler":{"n":1,"replicas":2,"rank":2}}`:       "sampler.rank",
		`{"files":["` + strings.Repeat("a", 5000) + `"]}`: "files[0]",
	} {
		_, err := Parse([]byte(text), "job")
		if code := fabric.CodeOf(err); code != fabric.Invalid && code != fabric.TooBig || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v, want an error with %q", text, err, want)
		}
	}
}

func TestParseLimits(t *testing.T) {
	if testing.Short() {
		t.Skip("decodes millions of strings")
	}
	for _, text := range []string{`{"files":[` + strings.Repeat(`"a",`, MaxFiles) + `"a"]}`, strings.Repeat(" ", MaxBytes+1)} {
		if _, err := Parse([]byte(text), "job"); !errors.Is(err, fabric.TooBig) {
			t.Errorf("%.20s: got %v", text, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`{"job":"j","root":"/d","files":["a/b","c"]}`)
	f.Add(`{"sampler":{"n":3,"seed":-1,"epoch":2,"replicas":2,"rank":1}}`)
	f.Fuzz(func(t *testing.T, text string) {
		doc, err := Parse([]byte(text), "job")
		if err == nil {
			_, _, err = doc.Resolve(t.Context(), newTree(t, "d/a/b", "d/c", "e").As(fabric.Root()))
		}
		if fabric.CodeOf(err) == fabric.Internal {
			t.Fatal(err)
		}
	})
}

// tree is a portal whose files are owned by root.
type tree struct {
	fabric.Portal
	inos map[string]fabric.Ino
}

func newTree(t *testing.T, paths ...string) tree {
	t.Helper()
	tr := tree{memfs.New(0o755, nil).Show("p", fabric.RootIno, fabric.Policy{}), map[string]fabric.Ino{}}
	for _, p := range paths {
		dir, names := fabric.RootIno, strings.Split(p, "/")
		for i, name := range names {
			at := strings.Join(names[:i+1], "/")
			if tr.inos[at] == 0 {
				spec := fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}
				if at == p {
					spec.Type = fabric.TypeFile
				}
				a, _, err := tr.As(fabric.Root()).Make(t.Context(), dir, name, spec)
				if err != nil {
					t.Fatal(err)
				}
				tr.inos[at] = a.Ino
			}
			dir = tr.inos[at]
		}
	}
	return tr
}

// resolve returns the paths that a plan resolves to for an ordinary user.
func (tr tree) resolve(t *testing.T, text string) ([]string, Result, error) {
	t.Helper()
	doc, err := Parse([]byte(text), "job")
	if err != nil {
		t.Fatal(err)
	}
	files, result, err := doc.Resolve(t.Context(), tr.As(fabric.Cred{UID: 1000, GID: 1000}))
	var paths []string
	for _, f := range files {
		for p, ino := range tr.inos {
			if ino == f.Ino && tr.inos[p[:strings.LastIndex(p, "/")]] == f.Parent {
				paths = append(paths, p)
			}
		}
	}
	return paths, result, err
}

func TestResolveUsesTheCallersPermissions(t *testing.T) {
	tr := newTree(t, "d/a/1", "d/a/2", "d/a/secret", "d/unlisted/1", "d/unlisted/2", "d/unlisted/3", "d/closed/1", "d/closed/2", "d/closed/3")
	for p, mode := range map[string]uint16{"d/a/secret": 0o600, "d/unlisted": 0o711, "d/closed": 0o744} {
		if _, err := tr.As(fabric.Root()).SetAttr(t.Context(), tr.inos[p], fabric.SetAttr{Set: fabric.SetMode, Mode: mode}); err != nil {
			t.Fatal(err)
		}
	}
	got, result, err := tr.resolve(t, `{"root":"/d","files":["a/2","a/secret","unlisted/3","a/none","./a//1","unlisted/1","unlisted/2",
		"closed/1","closed/2","closed/none","a","a/1/x","a/2"]}`)
	want := []string{"d/a/2", "d/unlisted/3", "d/a/1", "d/unlisted/1", "d/unlisted/2", "d/a/2"}
	skipped := []string{`"a/secret": permission denied`, `"a/none": no such file`, `"closed/1": permission denied`, `"closed/2": permission denied`,
		`"closed/none": permission denied`, `"a": not a regular file`, `"a/1/x": no such file`}
	if err != nil || !slices.Equal(got, want) || !slices.Equal(result.Examples, skipped) || result.Skipped != len(skipped) || result.Files != len(want) {
		t.Errorf("got %q, %+v, %v", got, result, err)
	}
	for text, want := range map[string]fabric.Code{
		`{"root":"d","files":["a/secret"]}`: fabric.Invalid,
		`{"root":"x","files":["a"]}`:        fabric.NotExist,
		`{"root":"d/a/1","files":["a"]}`:    fabric.NotDir,
		`{"root":"d","sampler":{"n":9}}`:    fabric.Denied,
	} {
		if _, _, err := tr.resolve(t, text); fabric.CodeOf(err) != want {
			t.Errorf("%s: got %v, want %v", text, err, want)
		}
	}
}

func TestResolveSampler(t *testing.T) {
	// In ImageFolder's order, which differs from the byte order of the paths.
	sorted := []string{"d/a/1", "d/a/z", "d/a/m/1", "d/a-b/1", "d/a-b/10", "d/a-b/2", "d/b/0", "d/b/1", "d/c/0", "d/c/1"}
	created := append(slices.Clone(sorted), "d/README")
	slices.Reverse(created)
	tr := newTree(t, created...)
	// torch.randperm(10) with seed 42 is 2 6 1 8 4 5 0 9 3 7.
	got, _, err := tr.resolve(t, `{"root":"d","sampler":{"n":10,"seed":40,"epoch":2,"replicas":3,"rank":1}}`)
	if want := []string{sorted[6], sorted[4], sorted[9], sorted[2]}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	if _, _, err := tr.resolve(t, `{"root":"d","sampler":{"n":12}}`); err == nil || !strings.Contains(err.Error(), "root has 11 files") {
		t.Errorf("got %v", err)
	}
}

// distantFS makes every call that may need the hub take one second.
type distantFS struct {
	fabric.FS
	calls atomic.Int64
}

func (d *distantFS) roundTrip() { d.calls.Add(1); time.Sleep(time.Second) }

func (d *distantFS) Walk(ctx context.Context, dir fabric.Ino, path []string) ([]fabric.Attr, error) {
	d.roundTrip()
	return d.FS.Walk(ctx, dir, path)
}

func (d *distantFS) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	d.roundTrip()
	return d.FS.Lookup(ctx, dir, name)
}

func (d *distantFS) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	d.roundTrip()
	return d.FS.ReadDir(ctx, dir, from)
}

func TestResolveListsDirectoriesInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		doc := Document{Job: "job"}
		for i := range 4000 {
			doc.Files = append(doc.Files, fmt.Sprintf("%d/%d", i%40, i))
		}
		fs, began := &distantFS{FS: newTree(t, doc.Files...).As(fabric.Root())}, time.Now()
		files, _, err := doc.Resolve(t.Context(), fs)
		if err != nil || len(files) != 4000 || fs.calls.Load() != 80 || time.Since(began) != 2*time.Second {
			t.Errorf("%d files, %v, after %d calls in %v", len(files), err, fs.calls.Load(), time.Since(began))
		}
	})
}

// namesOnlyFS refuses lookups that would bring content.
type namesOnlyFS struct{ fabric.FS }

func (n namesOnlyFS) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	if !caller.NamesOnly(ctx) {
		return fabric.Attr{}, fabric.Invalid
	}
	return n.FS.Lookup(ctx, dir, name)
}

func TestResolveAsksOnlyForNames(t *testing.T) {
	doc := Document{Files: []string{"a/1", "b/2"}}
	files, _, err := doc.Resolve(t.Context(), namesOnlyFS{newTree(t, doc.Files...).As(fabric.Root())})
	if err != nil || len(files) != 2 {
		t.Errorf("got %v, %v", files, err)
	}
}
