package pending

import (
	"log/slog"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/markers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/storage/chunk"
)

const (
	alicesDir fabric.Ino = iota + 2
	bobsDir
	shard
)

var alice, bob = order.Writer{UID: 1}, order.Writer{UID: 2}

// bench is a Set in its first session, with W on two empty directories and a file. Its clock stands still, and nothing lingers.
type bench struct {
	*Set
	*node
	seq uint64
}

func newBench(t *testing.T) *bench {
	e := env.New(func() fabric.Instant { return 0 }, time.Now, slog.New(slog.DiscardHandler))
	t.Cleanup(e.Stop)
	table := names.New(names.Config{Inodes: 100, Entries: 100, Page: 8}, e.Now, nil)
	set := New(Config{Backlog: 1 << 20, UploadBatch: 1 << 20}, Deps{
		Env: e, Hasher: chunk.New([32]byte{}), Names: table, Markers: markers.New(100), Ops: oplog.New(), Closed: &order.Tracker{},
		Jobs: jobs.New(e), Locks: locktable.NewCurrent(),
	})
	ss := &Session{Session: names.NewSession(e.Ctx, 1), Tag: 1, numbers: numberRange{next: 100, left: namespace.Allotment}}
	ss.Rights.Step(0, rights.Leased{Lease: rights.Lease{Epoch: 1, Term: 1, Length: time.Minute}}, nil)
	table.SetSession(ss.Session)
	set.SetSession(ss)

	b := &bench{Set: set, node: set.node}
	b.grant(shard, fabric.TypeFile, rights.R|rights.W)
	for _, dir := range []fabric.Ino{alicesDir, bobsDir} {
		b.grant(dir, fabric.TypeDir, rights.R|rights.D|rights.W)
		listing := &names.Listing{Dir: dir}
		table.Collect(listing)
		table.StorePage(ss.Session, listing, nil, nil, true)
		cookies := table.RequestCookies([]fabric.Ino{dir})
		table.StoreCookies(&cookies, []namespace.OpResult{{Cookie: fabric.FirstCookie}})
	}
	return b
}

func (b *bench) grant(ino fabric.Ino, typ fabric.Type, right rights.Right) {
	b.seq++
	g := rights.Grant{Ino: ino, Right: right, Seq: b.seq, Epoch: 1, Term: 1}
	b.sess.Rights.Step(0, rights.Granted{Grant: g}, nil)
	state := namespace.Inode{Ino: ino, Type: typ, Nlink: 2, Iver: 1, Parent: fabric.RootIno}
	b.names.StoreAcquired(b.sess.Session, &state, names.Acquired{Grant: g, Accepted: true})
}

// closeShard writes to the file, and closes it as alice.
func (b *bench) closeShard(t *testing.T) {
	f := b.Files.Ensure(b.names.Known(shard))
	if _, ok := b.Files.BeginWrite(f, 0, nil); !ok {
		t.Fatal("a write under W is refused")
	}
	b.Files.FinishWrite(f, &dirty.Write{Type: journal.Write, Ino: shard, Len: 1, Seq: 1})
	b.Files.Close(alice, shard, NoWindow)
}

// create tries to defer the create of a file, and returns its number in the queue, or 0.
func (b *bench) create(who order.Writer, dir fabric.Ino) uint64 {
	op := &namespace.Make{Dir: dir, Name: "marker", Spec: fabric.NodeSpec{Type: fabric.TypeFile}, Who: fabric.Root()}
	rule := order.Rule{Queue: who.ID(), Follows: b.closed.Unfollowed(who, 0)}
	d, _ := b.Changes.Enqueue(b.sess, &Request{Op: op, Rule: rule, Writer: who})
	if d.Op != nil {
		b.Changes.Apply(&d)
		b.ops.Journaled(&oplog.Record{Seq: 1 + d.Seq}, 1)
	}
	return d.Seq
}

func TestNothingIsDeferredOrWrittenWithoutW(t *testing.T) {
	b := newBench(t)
	f := b.Files.Ensure(b.names.Known(shard))
	for _, ino := range []fabric.Ino{alicesDir, shard} {
		b.sess.Rights.Step(0, rights.Downgraded{Ino: ino}, nil)
	}
	_, written := b.Files.BeginWrite(f, 0, nil)
	if deferred := b.create(alice, alicesDir) != 0; deferred || written {
		t.Errorf("without W, a create is deferred: %v; a write is allowed: %v", deferred, written)
	}
	if b.create(bob, bobsDir) == 0 || !b.Changes.NeedsW(bobsDir) {
		t.Error("a create under W is not deferred, or does not keep W")
	}
}

func TestAnOpWaitsOnlyForItsOwnWritersFiles(t *testing.T) {
	b := newBench(t)
	b.closeShard(t)
	alices, bobs := b.create(alice, alicesDir), b.create(bob, bobsDir)
	batch := b.Changes.BeginBatch(b.sess)
	if len(batch.Steps) != 1 || batch.Steps[0] != bobs {
		t.Fatalf("the batch has the ops %v, want only bob's, %d", batch.Steps, bobs)
	}
	if err := b.Changes.FinishBatch(&batch, make([]namespace.OpResult, len(batch.Ops))); err != nil {
		t.Fatal(err)
	}

	b.ops.Stage(&oplog.Publish{Op: &namespace.Publish{Ino: shard}, Seq: 1})
	batch = b.Changes.BeginBatch(b.sess)
	if len(batch.Steps) != 1 || batch.Steps[0] != alices || len(batch.Publishes) != 1 {
		t.Errorf("the batch has the ops %v and %d publishes, want alice's op with her file", batch.Steps, len(batch.Publishes))
	}
}

func TestALostFileTakesOnlyTheOpsThatFollowIt(t *testing.T) {
	b := newBench(t)
	b.closeShard(t)
	alices := b.create(alice, alicesDir)
	b.create(bob, bobsDir)
	b.Losses.LoseFile(shard)
	for p := range b.ops.From(0) {
		if want := p.Seq() == alices; p.Skip != want {
			t.Errorf("op %d is skipped: %v, want %v", p.Seq(), p.Skip, want)
		}
	}
	if got := b.Status().Ops; got != 2 {
		t.Errorf("%d ops are queued, want 2", got)
	}
}

func TestAFileBeyondTheWindowIsUploadedAfterTheClosedOnes(t *testing.T) {
	const window, earlier = 1 << 10, shard + 1
	b := newBench(t)
	b.closed.Close(alice, order.Version{Ino: earlier, Seq: 1, Bytes: 1})
	f := b.Files.Ensure(b.names.Known(shard))
	b.Files.FinishWrite(f, &dirty.Write{Type: journal.Write, Ino: shard, Len: 2 * window, Seq: 2})
	for _, want := range []fabric.Ino{earlier, shard} {
		first := b.Files.Close(alice, shard, window)
		if len(first) != 1 || first[0].Ino != want {
			t.Fatalf("the close waits for %v, want the inode %d", first, want)
		}
		b.closed.Settle(want, first[0].Seq)
	}
}
