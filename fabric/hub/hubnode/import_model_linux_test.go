package hubnode

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/fsck"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

// modelFile is a file of the source, the namespace or a snapshot. Each body is written only once.
type modelFile struct {
	body    string
	mode    uint16
	touches int    // changes at the source that have left the body alone
	key     string // that it was imported from; empty for a user's
	stored  bool
}

type modelTree map[string]modelFile

// importModel makes each change to a real hub and source, and to maps that say what users may expect.
type importModel struct {
	*nas
	fs        fabric.FS
	bucket    *mem.Source // nil for a directory
	rand      *rand.Rand
	serial    int
	source    modelTree
	last      modelTree
	live      modelTree
	snapshots []modelTree
}

func (m *importModel) unique() string {
	m.serial++
	return fmt.Sprintf("n%04d", m.serial)
}

func (m *importModel) readable(f modelFile) bool { return f.stored || m.source[f.key].body == f.body }

func (m *importModel) writeSource(name string) {
	f := modelFile{body: m.unique(), mode: 0o644, key: name}
	m.source[name] = f
	at := time.Unix(int64(m.serial), 0)
	if m.bucket != nil {
		m.bucket.Put(name, f.body, at)
		return
	}
	m.put(name, f.body)
	must(m.t, errors.Join(os.Chmod(m.dir+name, 0o644), os.Chtimes(m.dir+name, at, at)))
}

func (m *importModel) changeSource(name string) {
	f, exists := m.source[name]
	if l := m.live[name]; l.stored && l.body == f.body && l.touches != f.touches {
		return // a migrated copy from before a touch may count as either side's
	}
	kind := m.rand.IntN(5)
	m.t.Log("source", name, kind)
	switch {
	case kind == 0 && m.bucket != nil:
		m.bucket.Delete(name)
		delete(m.source, name)
	case kind == 0:
		must(m.t, os.RemoveAll(m.dir+name))
		delete(m.source, name)
	case kind == 1 || !exists || m.bucket != nil:
		m.writeSource(name)
	default:
		if kind == 2 {
			f.mode ^= 0o020
		}
		info, err := os.Stat(m.dir + name)
		must(m.t, err)
		must(m.t, os.Link(m.dir+name, m.dir+"../"+m.unique()))
		if kind == 3 { // a new inode
			must(m.t, os.Remove(m.dir+name))
			m.put(name, f.body)
		}
		must(m.t, errors.Join(os.Chmod(m.dir+name, os.FileMode(f.mode)), os.Chtimes(m.dir+name, info.ModTime(), info.ModTime())))
		f.touches++
		m.source[name] = f
	}
}

func (m *importModel) changeNamespace(name string) {
	ctx := m.t.Context()
	f, exists := m.live[name]
	kind := m.rand.IntN(8)
	m.t.Log("namespace", name, kind)
	var err error
	switch {
	case kind == 0:
		err = fsutil.ReplaceFile(ctx, m.fs, "/in/"+name, strings.NewReader("mine"))
		m.live[name] = modelFile{body: "mine", mode: m.stat(name).Mode, stored: true}
	case kind == 1 && exists:
		err = fsutil.RemoveAll(ctx, m.fs, "/in/"+name)
		delete(m.live, name)
	case kind == 2 && exists:
		dir, to := m.stat("").Ino, m.unique()
		_, _, err = m.fs.Rename(ctx, dir, name, dir, to, 0)
		m.live[to] = f
		delete(m.live, name)
	case kind == 3 && exists:
		f.mode ^= 0o100
		_, err = m.fs.SetAttr(ctx, m.stat(name).Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: f.mode})
		m.live[name] = f
	case kind == 4 || len(m.snapshots) == 0:
		m.snapshot(fmt.Sprint("s", len(m.snapshots)))
		m.snapshots = append(m.snapshots, maps.Clone(m.live))
	default:
		m.restore(name, max(0, len(m.snapshots)-1-m.rand.IntN(2)))
	}
	must(m.t, errors.Join(err, m.fs.Sync(ctx, m.stat("").Ino)))
}

func (m *importModel) restore(name string, snapshot int) {
	f, exists := m.snapshots[snapshot][name]
	if !exists {
		return
	}
	err := fsutil.Restore(m.t.Context(), m.fs, fmt.Sprint("s", snapshot), "/in/"+name, "/in/"+name)
	if m.readable(f) {
		must(m.t, err)
		m.live[name] = f
	} else if !errors.Is(err, storage.ErrChanged) {
		m.t.Fatalf("restore of %s, whose source has changed: %v", name, err)
	}
}

// expectRun applies the manual's table to one name.
func (m *importModel) expectRun(name string) {
	was, now := m.last[name], m.source[name]
	f, exists := m.live[name]
	follows := exists && f.body == was.body
	m.last[name] = now
	switch {
	case now == was:
	case now.body == "":
		if follows && !f.stored {
			delete(m.live, name)
		}
	case follows:
		if f.body, f.touches = now.body, now.touches; now.mode != was.mode {
			f.mode = now.mode
		}
		m.live[name] = f
	case now.body == was.body:
	case exists:
		delete(m.last, name) // the source's version waits for the name
	default:
		m.live[name] = now
	}
}

// check compares names, modes and content, and what fsck calls lost.
func (m *importModel) check(names []string) {
	trees := map[string]modelTree{"/in/": m.live}
	for i, tree := range m.snapshots {
		trees[fmt.Sprintf("/.snapshot/s%d/in/", i)] = tree
	}
	var lost []string
	for top, tree := range trees {
		for name, f := range tree {
			if !m.readable(f) {
				lost = append(lost, top+name)
				continue
			}
			var got strings.Builder
			a, err := fsutil.Lookup(m.t.Context(), m.fs, top+name)
			must(m.t, errors.Join(err, fsutil.ReadFile(m.t.Context(), m.fs, top+name, &got)))
			if got.String() != f.body || a.Mode != f.mode {
				m.t.Fatalf("%s is %q with mode %o, want %q with %o", top+name, &got, a.Mode, f.body, f.mode)
			}
			f.stored = f.stored || m.spec.Migrate
			tree[name] = f
		}
	}
	for _, name := range names {
		if _, exists := m.live[name]; !exists && m.stat(name).Ino != 0 {
			m.t.Fatalf("%s exists", name)
		}
	}
	got, err := m.engine().CheckImports(m.t.Context(), fsck.MaxLostPaths)
	slices.Sort(got)
	if slices.Sort(lost); err != nil || !slices.Equal(got, lost) {
		m.t.Fatalf("fsck names %q, want %q: %v", got, lost, err)
	}
}

func runImportModel(t *testing.T, seed uint64) {
	const rounds = 30
	m := &importModel{nas: startMergingNAS(t), rand: rand.New(rand.NewPCG(seed, 0)), source: modelTree{}, last: modelTree{}, live: modelTree{}}
	m.fs = m.root(t)
	if seed%2 == 1 {
		m.bucket, m.spec = &mem.Source{}, namespace.ImportSpec{Bucket: "b", Path: "in/"}
		m.hub.sources.Use("b", m.bucket)
	}
	names := []string{"a", "b", "c", "d", "constant"} // an empty directory would be an outage
	for _, name := range names {
		m.writeSource(name)
	}
	for round := range rounds {
		if round > 0 {
			m.changeNamespace(names[m.rand.IntN(4)])
			m.changeNamespace(names[m.rand.IntN(4)])
			m.changeSource(names[m.rand.IntN(4)])
		}
		m.spec.Migrate = round >= rounds/2
		m.run()
		for _, name := range names {
			m.expectRun(name)
		}
		m.check(names)
	}
	must(t, m.finish(true))
	must(t, os.RemoveAll(m.dir))
	clear(m.source)
	m.check(names)
}

func TestImportsAgreeWithAModel(t *testing.T) {
	testenv.Long(t)
	seeds := uint64(8)
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runImportModel(t, seed) })
	}
}
