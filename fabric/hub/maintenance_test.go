package hub_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer"
)

// yard is one seed of the collector's simulation: everything happens on one goroutine. At each of the
// collector's contacts with the log, the state and the bucket, clients make a few steps first.
type yard struct {
	t       *testing.T
	rng     *rand.Rand
	kv      kv.Mem
	index   uint64
	clock   time.Duration
	bucket  mem.Bucket
	hasher  *chunk.Hasher
	packs   int
	clients []*writer
	budget  int  // steps that may still race
	quiet   bool // none may
	hurt    bool // something is damaged, so files are
	deleted int
	asked   int // times that nodes were, for lost blobs
	fetched int // manifest nodes
	marks   scratch
	log     slog.Handler
	// meanwhile, if not nil, is called at each of the collector's steps.
	meanwhile func()
	// answer, if not nil, is called when nodes are asked for lost blobs.
	answer func()
}

func (y *yard) apply(ops ...namespace.Op) namespace.Result {
	return y.command(namespace.Command{Ops: ops})
}

func (y *yard) command(c namespace.Command) namespace.Result {
	y.index++
	c.Wall = fabric.Time(y.clock)
	d, err := namespace.DecodeCommand(namespace.AppendCommand(nil, &c))
	if err != nil {
		y.t.Fatal(err)
	}
	return namespace.Apply(&y.kv, y.index, d)
}

// race lets clients go on, and time.
func (y *yard) race() {
	if f := y.meanwhile; f != nil {
		y.meanwhile = nil
		f()
		y.meanwhile = f
	}
	for range min(y.rng.IntN(6), y.budget) {
		y.budget--
		y.clock += time.Duration(y.rng.IntN(int(time.Minute)))
		y.clients[y.rng.IntN(len(y.clients))].step()
	}
}

// The collector's edges.

func (y *yard) Propose(ctx context.Context, cmd []byte) ([]byte, error) {
	if y.race(); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	c, err := namespace.DecodeCommand(cmd)
	if err != nil {
		return nil, err
	}
	y.index++
	res := namespace.Apply(&y.kv, y.index, c)
	if _, ok := c.Ops[0].(*namespace.Sweep); ok && !y.quiet {
		y.budget += 100 // some for what comes after it
	}
	y.check()
	y.race()
	return namespace.AppendResult(nil, &res), nil
}

func (y *yard) Barrier(context.Context) error                 { return nil }
func (y *yard) Leading() (fabric.Term, bool, <-chan struct{}) { return 1, true, nil }

func (y *yard) View() (kv.View, func()) {
	y.race()
	return y.kv.Clone(), func() {}
}

// deletes is the bucket as the collector has it.
type deletes struct {
	*mem.Bucket
	y *yard
}

func (d deletes) Delete(ctx context.Context, key string) error {
	d.y.race()
	d.y.deleted++
	err := d.Bucket.Delete(ctx, key)
	d.y.check()
	return err
}

func (y *yard) Fetch(ctx context.Context, _ transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		for _, r := range refs {
			b, err := y.read(r)
			y.fetched++
			if !yield(b, err) {
				return
			}
			y.race()
		}
	}
}

func (y *yard) FetchRange(context.Context, transfer.Request, storage.Ref, int64, int64) iter.Seq2[storage.Blob, error] {
	return nil
}

func (y *yard) PutFor(_ context.Context, _ storage.Class, owner pack.Owner, blobs []storage.Blob, _ ...*[]byte) error {
	y.race()
	y.put(fabric.SessionID(owner), blobs)
	y.race()
	return nil
}

// read gets a blob as the state says, and verifies it.
func (y *yard) read(r storage.Ref) (storage.Blob, error) {
	l, ok := namespace.Locate(&y.kv, r)
	if !ok {
		return storage.Blob{Ref: r}, fmt.Errorf("%s: %w", r, storage.ErrNotExist)
	}
	b := storage.Blob{Ref: r, Kind: l.Kind, Form: l.Form, Data: make([]byte, l.Len)}
	if err := y.bucket.Get(context.Background(), l.Key, int64(l.Off), b.Data); err != nil {
		return b, err
	}
	_, err := y.hasher.Verify(b, nil)
	return b, err
}

// begin registers a pack and writes it; end indexes it.
func (y *yard) begin(owner fabric.SessionID, blobs []storage.Blob) *namespace.PackEnd {
	y.packs++
	o := &namespace.PackEnd{Key: fmt.Sprint("pack", y.packs)}
	y.apply(&namespace.PackBegin{Key: o.Key})
	var b pack.Builder
	for _, x := range blobs {
		e := pack.Entry{Ref: x.Ref, Kind: x.Kind, Form: x.Form}
		if x.Kind == storage.Node {
			raw, err := y.hasher.Verify(x, nil)
			if err != nil {
				y.t.Fatal(err)
			}
			sum, _ := manifest.Summarize(raw)
			e.Sum, e.Children = uint64(sum.Sum), sum.Children
		}
		b.Add(e, x.Data)
	}
	object, entries := b.Seal()
	o.Size = int64(len(object))
	for _, e := range entries {
		o.Entries = append(o.Entries, namespace.PackEntry{Ref: e.Ref, Kind: e.Kind, Form: e.Form, Off: e.Off, Len: e.Len,
			Sum: e.Sum, Children: e.Children, For: owner})
	}
	if err := y.bucket.Put(context.Background(), o.Key, object); err != nil {
		y.t.Fatal(err)
	}
	return o
}

func (y *yard) put(owner fabric.SessionID, blobs []storage.Blob) { y.apply(y.begin(owner, blobs)) }

// content reads all that a root names: its chunks in order.
func (y *yard) content(root storage.Ref) (chunks []storage.Ref, err error) {
	b, err := y.read(root)
	if err != nil {
		return nil, err
	}
	raw, err := y.hasher.Verify(b, nil)
	if err != nil {
		return nil, err
	}
	sum, err := manifest.Summarize(raw)
	if err != nil {
		return nil, err
	}
	for _, r := range sum.Children {
		if sum.Level == 0 {
			if _, err := y.read(r); err != nil {
				return nil, err
			}
			chunks = append(chunks, r)
			continue
		}
		below, err := y.content(r)
		if err != nil {
			return nil, err
		}
		chunks = append(chunks, below...)
	}
	return chunks, nil
}

// check is the property: nothing that a file names is ever missing.
func (y *yard) check() {
	y.t.Helper()
	for r := range namespace.Roots(&y.kv) {
		if r.Ino == 0 || y.hurt {
			continue
		}
		if _, err := y.content(r.Ref); err != nil {
			y.t.Fatalf("inode %d at %d, collection %+v: %v", r.Ino, y.index, namespace.GetCollection(&y.kv), err)
		}
	}
}

// files are the inodes with a name, by name.
func (y *yard) files() (out []namespace.Inode) {
	page, _ := namespace.ListByName(&y.kv, fabric.RootIno, "", 100)
	for _, d := range page {
		n, _ := namespace.GetInode(&y.kv, d.Inode.Ino)
		out = append(out, n)
	}
	return out
}

// writer is a client: a session with one upload in progress.
type writer struct {
	y     *yard
	id    fabric.SessionID
	epoch uint64
	seq   uint32
	next  func()
	node  string
}

func (w *writer) open() {
	w.seq, w.next = 0, nil
	for i := range w.id {
		w.id[i] = byte(w.y.rng.Uint32())
	}
	w.epoch = w.y.apply(&namespace.OpenSession{ID: w.id, Node: w.node}).Ops[0].Epoch
}

func (w *writer) do(o namespace.Op) namespace.OpResult {
	w.seq++
	res := w.y.command(namespace.Command{From: namespace.Origin{Session: w.id, Epoch: w.epoch, Seq: w.seq}, Ops: []namespace.Op{o}})
	if res.Verdict != namespace.Applied {
		return namespace.OpResult{Code: fabric.Fenced}
	}
	return res.Ops[0]
}

// step goes on with the upload, or starts something.
func (w *writer) step() {
	if w.y.rng.IntN(25) == 0 { // fenced; what it was about to do comes all the same
		w.y.apply(&namespace.ExpireSession{ID: w.id, Epoch: w.epoch})
		if next := w.next; next != nil {
			next()
		}
		w.open()
		return
	}
	if next := w.next; next != nil {
		w.next = nil
		next()
		return
	}
	all := w.y.files()
	if len(all) < 3 {
		w.do(&namespace.Make{
			Dir: fabric.RootIno, Name: fmt.Sprint("f", w.y.rng.IntN(8)), Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666},
		})
		return
	}
	f := all[w.y.rng.IntN(len(all))]
	switch w.y.rng.IntN(9) {
	case 8:
		name := fmt.Sprint("s", w.y.rng.IntN(2))
		if w.y.apply(&namespace.TakeSnapshot{Name: name, Root: fabric.RootIno}).Ops[0].Code == fabric.Exist {
			w.y.apply(&namespace.DropSnapshot{Name: name}, &namespace.SweepSnapshot{Max: 1000})
		}
	case 0:
		page, _ := namespace.ListByName(&w.y.kv, fabric.RootIno, "", 1)
		w.do(&namespace.Remove{Dir: fabric.RootIno, Name: page[0].Name, Expect: namespace.Expect{Unchecked: true}})
	case 1:
		src := all[w.y.rng.IntN(len(all))]
		w.do(&namespace.Clone{Dst: f.Ino, Base: f.Iver, Content: src.Content, Sources: []namespace.Source{{Ino: src.Ino, Iver: src.Iver}}})
	case 2:
		text := bytes.Repeat([]byte{byte(w.y.rng.IntN(12))}, 20) // a letter, once it is drained
		w.do(&namespace.Publish{Ino: f.Ino, Base: f.Iver, Content: namespace.Content{Size: 20, Used: 20, Inline: text}})
	case 3, 4:
		w.edit(f)
	default:
		var parts []storage.Blob
		for range 1 + w.y.rng.IntN(4) {
			parts = append(parts, w.y.letter())
		}
		w.upload(f, parts, true)
	}
}

// letter is one of few chunks: most exist already, alive or not.
func (y *yard) letter() storage.Blob {
	return y.hasher.Seal(storage.Chunk, bytes.Repeat([]byte{byte(y.rng.IntN(12))}, 20), nil)
}

// edit uploads a file with one chunk changed, and does not ask about the others: the base has them.
func (w *writer) edit(f namespace.Inode) {
	if f.Content.Root.IsZero() {
		return
	}
	refs, err := w.y.content(f.Content.Root)
	if err != nil {
		w.y.t.Fatal(err)
	}
	parts := make([]storage.Blob, len(refs))
	for i := range refs {
		parts[i].Ref = refs[i]
	}
	parts[w.y.rng.IntN(len(parts))] = w.y.letter()
	w.upload(f, parts, false)
}

// upload makes the parts f's content in steps: ask, write the pack, index it, publish. A client that
// asks begins with the root, and trusts the answer for all below it.
func (w *writer) upload(f namespace.Inode, parts []storage.Blob, ask bool) {
	var extents []manifest.Extent
	size := int64(0)
	for _, p := range parts {
		extents = append(extents, manifest.Extent{Off: size, Len: 20, Ref: p.Ref})
		size += 20
	}
	tree, err := manifest.Build(w.y.hasher, size, extents)
	if err != nil {
		w.y.t.Fatal(err)
	}
	publish := func() {
		w.do(&namespace.Publish{Ino: f.Ino, Base: f.Iver, Content: namespace.Content{Size: tree.Size, Used: tree.Used, Root: tree.Root}})
		w.y.check()
	}
	send := func(blobs []storage.Blob) {
		if len(blobs) == 0 {
			w.next = publish
			return
		}
		end := w.y.begin(w.id, blobs)
		w.next = func() {
			w.y.apply(end)
			w.next = publish
		}
	}
	blobs := append(slices.DeleteFunc(slices.Clone(parts), func(b storage.Blob) bool { return b.Data == nil }), tree.Nodes...)
	if !ask {
		w.next = func() { send(blobs) }
		return
	}
	w.next = func() {
		if len(w.missing(tree.Root)) == 0 {
			w.next = publish
			return
		}
		refs := make([]storage.Ref, len(blobs))
		for i := range blobs {
			refs[i] = blobs[i].Ref
		}
		w.next = func() {
			missing := w.missing(refs...)
			w.next = func() {
				send(slices.DeleteFunc(blobs, func(b storage.Blob) bool { return !slices.Contains(missing, b.Ref) }))
			}
		}
	}
}

// missing is what hub.Session's Blobs do.
func (w *writer) missing(refs ...storage.Ref) (missing []storage.Ref) {
	pin := &namespace.Pin{Session: w.id, Epoch: w.epoch}
	for _, r := range refs {
		if l, ok := namespace.Locate(&w.y.kv, r); ok && !l.Gone {
			pin.Refs = append(pin.Refs, r)
		} else {
			missing = append(missing, r)
		}
	}
	w.y.apply(pin)
	return missing
}

func newYard(t *testing.T, seed uint64, log slog.Handler) (*yard, *maintenance.Collector) {
	y := &yard{t: t, rng: rand.New(rand.NewPCG(seed, 4)), clock: time.Hour, hasher: chunk.New([32]byte{1}), log: log}
	y.apply(&namespace.Init{Info: namespace.Info{ID: 1, Name: "n", History: 1}, Mode: 0o777})
	for i := range 4 {
		w := &writer{y: y, node: fmt.Sprint("node", i)}
		w.open()
		y.clients = append(y.clients, w)
	}
	return y, y.collector()
}

// scratch is a view that can lose its latest writes.
type scratch struct {
	*kv.Mem
	writes []func(kv.View)
}

func (s *scratch) write(f func(kv.View)) {
	f(s.Mem)
	s.writes = append(s.writes, f)
}

func (s *scratch) Set(key, value []byte) {
	key, value = slices.Clone(key), slices.Clone(value)
	s.write(func(v kv.View) { v.Set(key, value) })
}

func (s *scratch) Delete(key []byte) { s.write(func(v kv.View) { v.Delete(key) }) }

func (s *scratch) DeleteRange(from, to []byte) { s.write(func(v kv.View) { v.DeleteRange(from, to) }) }

func (s *scratch) lose(n int) {
	s.Mem, s.writes = &kv.Mem{}, s.writes[:max(len(s.writes)-n, 0)]
	for _, f := range s.writes {
		f(s.Mem)
	}
}

// collector starts a collector, as a new process does.
func (y *yard) ask(context.Context, []storage.Ref) {
	if y.asked++; y.answer != nil {
		y.answer()
	}
}

func (y *yard) collector() *maintenance.Collector {
	y.marks.lose(0)
	now := func() fabric.Instant { return fabric.Instant(y.clock) }
	cfg := maintenance.Config{Requests: 1, Batch: 1 + y.rng.IntN(5), Orphan: time.Hour, DrainAfter: 1, DrainLeast: 1}
	if cfg.Batch%2 == 0 {
		cfg.MaxListed = 8 // so that two packs fit into memory
	}
	return maintenance.New(cfg, maintenance.Deps{
		Log: y, State: y, Packs: y, Bucket: deletes{&y.bucket, y}, Hasher: y.hasher, Marks: &y.marks,
		Renewed: func() fabric.Instant { return now() + 1 }, Boot: now, Recover: y.ask,
		Wall: func() time.Time { return time.Unix(0, int64(y.clock)) }, Slog: slog.New(y.log),
	})
}

// TestSimCollect: uploads, deduplicated and not, edits, clones, snapshots, removals and fenced sessions race with
// drain and collector at each of its steps; nothing that a file names is ever missing, and once all are
// quiet, everything else goes. SPOKEFS_SEED replays one seed, SPOKEFS_SEEDS says how many to run.
func TestSimCollect(t *testing.T) {
	first, n := uint64(1), uint64(5)
	if s, err := strconv.ParseUint(os.Getenv("SPOKEFS_SEED"), 10, 64); err == nil {
		first, n = s, 1
	} else if s, err := strconv.ParseUint(os.Getenv("SPOKEFS_SEEDS"), 10, 64); err == nil {
		n = s
	}
	deleted := 0
	for seed := first; seed < first+n; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			y, c := newYard(t, seed, slog.DiscardHandler)
			for range 12 {
				y.budget = 200 // else what is collected makes more garbage than it takes away
				for range 10 {
					y.race()
				}
				for crashes := y.rng.IntN(3); y.collectOrCrash(c, crashes > 0); crashes-- {
					y.marks.lose(y.rng.IntN(8))
					c = y.collector()
					y.budget += 20
					for range 5 {
						y.race()
					}
				}
				y.clock += time.Duration(y.rng.IntN(int(2 * time.Hour)))
				if _, err := c.Drain(t.Context()); err != nil {
					t.Fatal(err)
				}
				if found, err := c.CheckPacks(t.Context(), false); err != nil || len(found) > 0 {
					t.Fatal("fsck: ", found, err)
				}
				if err := c.Reap(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			deleted += y.deleted
			y.settle(c)
		})
	}
	if deleted == 0 {
		t.Error("nothing was ever collected while clients were at work")
	}
}

// collectOrCrash collects while scrub, repair and drain run too, and reports whether the process died first.
func (y *yard) collectOrCrash(c *maintenance.Collector, mayCrash bool) (crashed bool) {
	ctx, crash := context.WithCancel(y.t.Context())
	defer crash()
	y.meanwhile = func() {
		var err error
		switch y.rng.IntN(50) {
		case 0, 1:
			if mayCrash {
				crash()
			}
		case 2:
			_, err = c.Drain(y.t.Context())
		case 3:
			_, err = c.Heal(y.t.Context())
			err = errors.Join(err, c.Scrub(y.t.Context()))
		}
		if err != nil {
			y.t.Fatal(err)
		}
	}
	err := c.Collect(ctx)
	y.meanwhile = nil
	if err != nil && ctx.Err() == nil && !errors.Is(err, fabric.Precondition) && !errors.Is(err, fabric.Unavailable) {
		y.t.Fatal(err)
	}
	return err != nil && ctx.Err() != nil
}

// A collection that a restart interrupts goes on, and reads no manifest node twice.
func TestCollectionResumes(t *testing.T) {
	y, c := newYard(t, 1, slog.DiscardHandler)
	for i := range 40 {
		y.publish(fmt.Sprint(i), byte(i))
	}
	ctx, crash := context.WithCancel(t.Context())
	y.meanwhile = func() {
		if y.fetched >= 20 {
			crash()
		}
	}
	if err := c.Collect(ctx); err == nil || y.fetched > 30 {
		t.Fatalf("the collection was not interrupted: %d nodes read, %v", y.fetched, err)
	}
	if err := y.collector().Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if last := namespace.GetCollection(&y.kv); last.Gen != 1 || last.Stage != namespace.Sweeping || y.fetched != 40 {
		t.Errorf("%+v after reading %d nodes, want the first collection and 40", last, y.fetched)
	}
}

// A manifest that was referenced during a collection is lost. Once its file is gone too, collections work again.
func TestCollectionGoesOnWithoutALostManifest(t *testing.T) {
	y, c := newYard(t, 1, slog.DiscardHandler)
	y.publish("file", 1)
	root, w := y.files()[0].Content.Root, y.clients[0]
	y.hurt, y.meanwhile = true, func() { w.missing(root) }
	if err := y.bucket.Delete(t.Context(), "pack1"); err != nil {
		t.Fatal(err)
	}
	if err := c.Collect(t.Context()); !errors.Is(err, storage.ErrNotExist) {
		t.Fatalf("with the manifest lost: %v", err)
	}
	y.meanwhile = nil
	w.do(&namespace.Remove{Dir: fabric.RootIno, Name: "file", Expect: namespace.Expect{Unchecked: true}})
	y.apply(&namespace.CloseSession{ID: w.id, Epoch: w.epoch})
	if err := c.Collect(t.Context()); err != nil {
		t.Error(err)
	}
}

// A file of two levels is garbage when a collection lists some of its nodes, and is live again when that resumes.
func TestResumedCollectionSparesWhatCameBack(t *testing.T) {
	spared := false
	for steps := 0; ; steps++ {
		y, c := newYard(t, 1, slog.DiscardHandler)
		letters := make([]byte, 8*manifest.MaxItems)
		for i := range letters {
			letters[i] = byte(y.rng.IntN(12))
		}
		y.publish("file", letters...)
		file := y.files()[0]
		y.publish("file", 20)
		y.apply(&namespace.CloseSession{ID: y.clients[0].id, Epoch: y.clients[0].epoch}) // and its pins
		ctx, crash := context.WithCancel(t.Context())
		left := steps
		y.meanwhile = func() {
			if left--; left < 0 {
				crash()
			}
		}
		c.Collect(ctx)
		if y.meanwhile = nil; namespace.GetCollection(&y.kv).Stage == namespace.Sweeping {
			break
		}
		if len(y.clients[1].missing(file.Content.Root)) > 0 { // pins it, unless it is listed itself
			continue
		}
		spared = spared || len(slices.Collect(namespace.Doomed(&y.kv))) > 0
		y.meanwhile = func() { // compaction would hide it at the end
			if garbage := slices.Collect(namespace.Doomed(&y.kv)); len(garbage) > 0 &&
				namespace.GetCollection(&y.kv).Stage == namespace.Sweeping {
				t.Fatalf("after a crash at step %d, the live nodes %x are garbage", steps, garbage)
			}
		}
		if err := y.collector().Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if !spared {
		t.Error("no crash came between the listing of a child and that of the root")
	}
}

// settle ends all clients and collects until nothing changes: what is left is alive.
func (y *yard) settle(c *maintenance.Collector) {
	y.budget, y.quiet = 0, true
	for _, w := range y.clients {
		y.apply(&namespace.CloseSession{ID: w.id, Epoch: w.epoch})
	}
	for range 4 {
		y.clock += 2 * time.Hour
		if err := c.Reap(y.t.Context()); err != nil {
			y.t.Fatal(err)
		}
		if err := c.Collect(y.t.Context()); err != nil {
			y.t.Fatal(err)
		}
	}
	y.clock += 2 * time.Hour
	if err := c.Reap(y.t.Context()); err != nil {
		y.t.Fatal(err)
	}
	alive := map[string]bool{}
	for r := range namespace.Roots(&y.kv) {
		l, _ := namespace.Locate(&y.kv, r.Ref)
		alive[l.Key] = true
		chunks, err := y.content(r.Ref)
		if err != nil {
			y.t.Fatal(err)
		}
		for _, r := range chunks {
			l, _ := namespace.Locate(&y.kv, r)
			alive[l.Key] = true
		}
	}
	for o := range y.bucket.List(y.t.Context(), "", "") {
		if !alive[o.Key] {
			p, _ := namespace.FindPack(&y.kv, o.Key)
			y.t.Errorf("%s has nothing alive and is there still: %+v", o.Key, p)
		}
	}
	for range namespace.Doomed(&y.kv) {
		y.t.Error("a doomed node was not forgotten")
	}
}

// TestScrubFindsAndHeals: in one period each pack is read once; a damaged one is named with the files
// that need it, and is whole again once somebody uploads the same content.
func TestScrubFindsAndHeals(t *testing.T) {
	var log bytes.Buffer
	y, c := newYard(t, 1, slog.NewTextHandler(&log, nil))
	for i, name := range []string{"a", "b", "c"} {
		y.publish(name, byte(i))
	}
	size := y.damage("pack2")
	for range 31 {
		if err := c.Scrub(t.Context()); err != nil {
			t.Fatal(err)
		}
		y.clock += 24 * time.Hour
	}
	if s := c.Scrubbed(); s.Bad != 1 || s.Bytes < 3*size || s.Bytes > 4*size {
		t.Errorf("%+v of three packs with %d bytes", s, size)
	}
	for range 3 {
		if left, err := c.Heal(t.Context()); err != nil || left.Blobs != 1 {
			t.Errorf("left %+v, want the chunk and not its node: %v", left, err)
		}
	}
	if n := strings.Count(log.String(), "files need missing or damaged packs"); n != 1 || y.asked < 3 {
		t.Errorf("the index was read %d times while nodes were asked %d times", n, y.asked)
	}
	if p, _ := namespace.FindPack(&y.kv, "pack2"); p.State != namespace.PackBad || !strings.Contains(log.String(), "files=[/b]") {
		t.Errorf("pack is %+v, log says %s", p, log.String())
	}
	again := y.hasher.Seal(storage.Chunk, bytes.Repeat([]byte{1}, 20), nil)
	if w := y.clients[0]; len(w.missing(again.Ref)) == 1 { // a spoke asks about every blob that it has cut
		y.put(w.id, []storage.Blob{again})
	}
	if left, err := c.Heal(t.Context()); err != nil || left.Blobs != 0 {
		t.Errorf("left %+v: %v", left, err)
	}
	y.hurt = false
	y.check()
}

// damage changes a byte in a pack's first chunk, and returns the pack's size.
func (y *yard) damage(key string) int64 {
	ctx := y.t.Context()
	size, _ := y.bucket.Size(ctx, key)
	object := make([]byte, size)
	if err := y.bucket.Get(ctx, key, 0, object); err != nil {
		y.t.Fatal(err)
	}
	object[20] ^= 1
	y.hurt = true
	_ = y.bucket.Delete(ctx, key)
	_ = y.bucket.Put(ctx, key, object)
	return size
}

func TestHealingADamagedPackReadsNoOtherFile(t *testing.T) {
	y, c := newYard(t, 1, slog.DiscardHandler)
	for i := range 20 {
		y.publish(fmt.Sprint(i), byte(i))
	}
	y.damage("pack2")
	if v, err := c.Verify(t.Context(), 0, false); err != nil || len(v.Bad) != 1 {
		t.Fatalf("%+v: %v", v, err)
	}
	y.fetched = 0
	y.answer = func() {
		y.put(fabric.SessionID{}, []storage.Blob{y.hasher.Seal(storage.Chunk, bytes.Repeat([]byte{1}, 20), nil)})
	}
	if left, err := c.Heal(t.Context()); err != nil || left.Blobs != 0 || y.fetched != 2 {
		t.Errorf("left %+v after reading %d blobs, of which the pack has 2: %v", left, y.fetched, err)
	}
	y.hurt = false
	y.check()
}

func TestARepairedFileIsNotCalledAffected(t *testing.T) {
	y, c := newYard(t, 1, slog.DiscardHandler)
	y.publish("lost", 0)
	y.publish("cached", 1)
	y.damage("pack1")
	y.damage("pack2")
	if v, err := c.Verify(t.Context(), 0, false); err != nil || len(v.Bad) != 2 {
		t.Fatalf("%+v: %v", v, err)
	}
	for _, want := range [][]string{{"/cached", "/lost"}, {"/lost"}} {
		if left, err := c.Heal(t.Context()); err != nil || !slices.Equal(left.Files, want) {
			t.Errorf("left %+v, want %v: %v", left, want, err)
		}
		y.answer = func() {
			y.put(fabric.SessionID{}, []storage.Blob{y.hasher.Seal(storage.Chunk, bytes.Repeat([]byte{1}, 20), nil)})
		}
	}
}

func TestHealingAMissingPackReadsNoOtherFile(t *testing.T) {
	y, c := newYard(t, 1, slog.DiscardHandler)
	ctx := t.Context()
	for i := range 20 {
		y.publish(fmt.Sprint(i), byte(i))
		if err := c.ListNewPacks(ctx); err != nil {
			t.Fatal(err)
		}
	}
	y.hurt = true
	_ = y.bucket.Delete(ctx, "pack2")
	if v, err := c.Verify(ctx, 0, false); err != nil || len(v.Bad) != 1 {
		t.Fatalf("%+v: %v", v, err)
	}
	b := y.hasher.Seal(storage.Chunk, bytes.Repeat([]byte{1}, 20), nil)
	tree, err := manifest.Build(y.hasher, 20, []manifest.Extent{{Len: 20, Ref: b.Ref}})
	if err != nil {
		t.Fatal(err)
	}
	y.fetched = 0
	y.answer = func() { y.put(fabric.SessionID{}, append([]storage.Blob{b}, tree.Nodes...)) }
	if left, err := c.Heal(ctx); err != nil || left.Blobs != 0 || y.fetched > 2 {
		t.Errorf("left %+v after reading %d blobs, of which the pack has 2: %v", left, y.fetched, err)
	}
	y.hurt = false
	y.check()
}

// publish makes a file of chunks, each 20 times one byte, in one pack.
func (y *yard) publish(name string, letters ...byte) {
	w := y.clients[0]
	w.do(&namespace.Make{Dir: fabric.RootIno, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666}})
	ino, _, _ := namespace.GetDentry(&y.kv, fabric.RootIno, name)
	f, _ := namespace.GetInode(&y.kv, ino)
	var parts []storage.Blob
	for _, l := range letters {
		parts = append(parts, y.hasher.Seal(storage.Chunk, bytes.Repeat([]byte{l}, 20), nil))
	}
	for w.upload(f, parts, true); w.next != nil; {
		next := w.next
		w.next = nil
		next()
	}
}

func TestScrubGoesOnAfterAClockWasAhead(t *testing.T) {
	const years = 10 * 365 * 24 * time.Hour
	y, c := newYard(t, 1, slog.DiscardHandler)
	y.publish("a", 1)
	y.publish("b", 2)
	scrub := func() {
		if err := c.Scrub(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	y.clock += years
	for range 31 {
		scrub()
		y.clock += 24 * time.Hour
	}
	y.clock -= years
	y.damage("pack1")
	for range 61 {
		scrub()
		y.clock += 24 * time.Hour
	}
	if s := c.Scrubbed(); s.Bad == 0 {
		t.Errorf("the damage was not found: %+v", s)
	}
}

func TestScrubReadsEachPackOncePerPeriod(t *testing.T) {
	for _, packs := range []int64{1, 2, 45} {
		y, c := newYard(t, 1, slog.DiscardHandler)
		for i := range packs {
			y.publish(fmt.Sprint(i), byte(i))
		}
		total := int64(0)
		for p := range namespace.Packs(&y.kv) {
			total += p.Size
		}
		for range 61 {
			if err := c.Scrub(t.Context()); err != nil {
				t.Fatal(err)
			}
			y.clock += 24 * time.Hour
		}
		if got := c.Scrubbed().Bytes; got != 2*total {
			t.Errorf("%d bytes read in two periods of %d packs with %d", got, packs, total)
		}
	}
}

// What lives in three thin packs goes into one, and no file notices.
func TestThinPacksBecomeOne(t *testing.T) {
	y, c := newYard(t, 1, slog.DiscardHandler)
	for i := byte(0); i < 30; i += 10 {
		y.publish(fmt.Sprint(i), i, i+1, i+2, i+3, i+4)
		y.publish(fmt.Sprint(i), i)
	}
	before := y.files()
	y.settle(c)
	keys := map[string]bool{}
	for _, f := range y.files() {
		chunks, _ := y.content(f.Content.Root)
		l, _ := namespace.Locate(&y.kv, chunks[0])
		keys[l.Key] = true
	}
	if len(keys) != 1 || y.deleted != 3 || !reflect.DeepEqual(before, y.files()) {
		t.Errorf("chunks are in %v, %d packs deleted; files %+v became %+v", keys, y.deleted, before, y.files())
	}
}
