package meta

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// bench is a Cache in its first session, with a clock that the test moves. It records what the Handler is asked to do.
type bench struct {
	*Cache
	ss       *Session
	now      atomic.Int64
	seq      uint64
	gives    chan rights.Give
	released atomic.Int64
}

func (b *bench) InvalidateAll(*Session)                              {}
func (b *bench) BeginTerm(*Session, fabric.Term)                     {}
func (b *bench) Invalidate(*Session, []fabric.Key, rights.Ack)       {}
func (b *bench) PublishForStat(*Session, rights.Recall, *dirty.File) {}
func (b *bench) GiveBack(_ *Session, g rights.Give)                  { b.gives <- g }
func (b *bench) Release(_ *Session, back []rights.Grant)             { b.released.Add(int64(len(back))) }

func newBench(t *testing.T, inodes int) *bench {
	b := &bench{gives: make(chan rights.Give, 1)}
	e := env.New(func() fabric.Instant { return fabric.Instant(b.now.Load()) }, time.Now, slog.New(slog.DiscardHandler))
	t.Cleanup(e.Stop)
	b.Cache = New(Config{Inodes: inodes, Entries: inodes, Page: 8}, e, nil, &order.Tracker{}, jobs.New(e), locktable.NewCurrent())
	b.SetHandler(b)
	b.ss = b.StartSession(namespace.Ticket{}, 1, rights.Leased{Lease: rights.Lease{Epoch: 1, Term: 1, Length: time.Minute}}, nil)
	return b
}

// grant delivers the reply to an Acquire of a file.
func (b *bench) grant(ino fabric.Ino, right rights.Right) {
	b.seq++
	b.StoreInodes(b.ss, []rights.Want{{Ino: ino}}, []rights.Grant{{Ino: ino, Right: right, Seq: b.seq, Epoch: 1, Term: 1}},
		[]namespace.Inode{{Attr: fabric.Attr{Ino: ino, Type: fabric.TypeFile, Nlink: 1, Iver: 1}}}, false)
}

func (b *bench) serves(ino fabric.Ino) bool {
	_, missing := b.Attr(ino, true)
	return missing == 0
}

func (b *bench) recall(ino fabric.Ino) *Return {
	b.Recall(b.ss, rights.Recall{Ino: ino, Kind: rights.Take, Seq: b.seq, Term: 1})
	return b.BeginReturn(b.ss, <-b.gives)
}

func TestAttributesNeedARightAndALease(t *testing.T) {
	b := newBench(t, 100)
	b.grant(2, 0)
	b.grant(3, rights.R)
	if b.serves(2) || !b.serves(3) {
		t.Errorf("served without a right: %v; with one: %v", b.serves(2), b.serves(3))
	}
	if b.now.Store(int64(time.Minute)); b.serves(3) || b.Readable(3) {
		t.Error("served after the lease")
	}
}

func TestACommandInFlightHidesWhatItMayChange(t *testing.T) {
	b := newBench(t, 100)
	b.grant(2, rights.R)
	b.grant(3, rights.R)
	ops := []namespace.Op{&namespace.SetAttr{Ino: 2}}
	flight := b.BeginCommand(ops)
	if b.serves(2) || !b.serves(3) {
		t.Errorf("served the command's inode: %v; another: %v", b.serves(2), b.serves(3))
	}
	b.FinishCommand(b.ss, flight, ops, &namespace.Result{Ops: []namespace.OpResult{{Attr: fabric.Attr{Ino: 2, Nlink: 1, Iver: 2, Mode: 0o600}}}})
	if a, missing := b.Attr(2, true); missing != 0 || a.Mode != 0o600 {
		t.Errorf("mode %o after the result, and the rights %v are missing", a.Mode, missing)
	}
}

func TestReadsGoOnUntilTheAckAndRepeatTheInvalidation(t *testing.T) {
	b := newBench(t, 100)
	b.grant(2, rights.R)
	b.CountOpen(2, 1)
	r := b.recall(2)
	if _, ok := b.BeginRead(2, true); !ok || b.serves(2) {
		t.Fatalf("during the recall, readable: %v; attributes served: %v", ok, b.serves(2))
	}
	if b.Invalidated(r); r.Stage != Invalidating {
		t.Fatalf("stage %d after a new read, want another invalidation", r.Stage)
	}
	if b.Invalidated(r); r.Stage != Acknowledging || !r.Ack.Open || r.Ack.Kept != 0 || b.Readable(2) {
		t.Errorf("stage %d with the ack %+v, and readable: %v", r.Stage, r.Ack, b.Readable(2))
	}
}

func TestWStaysUsableWhileKernelsWriteBack(t *testing.T) {
	b := newBench(t, 100)
	b.grant(2, rights.W)
	f, _ := b.Writable(2)
	r := b.recall(2)
	if _, ok := b.BeginWrite(f); !ok {
		t.Error("a write that had begun is refused during the invalidation")
	}
	b.Invalidated(r)
	if _, ok := b.BeginWrite(f); ok || r.Stage != Flushing {
		t.Errorf("stage %d, and a write is allowed: %v", r.Stage, ok)
	}
}

func TestEvictionTakesFewInodesAtATimeAndSparesThoseInUse(t *testing.T) {
	const limit, open = 4 * evictionScan, 2 * evictionScan
	b := newBench(t, limit)
	for ino := fabric.Ino(1); ino <= 3*limit; ino++ {
		before := len(b.table.inodes)
		if b.grant(ino, rights.R); ino <= open {
			b.CountOpen(ino, 1)
		}
		if now := len(b.table.inodes); now > limit+open/evictionScan || before-now > evictionScan/4 {
			t.Fatalf("inode %d took the cache from %d to %d inodes", ino, before, now)
		}
	}
	b.env.Wait()
	if !b.serves(1) || !b.serves(open) || b.serves(open+1) || !b.serves(3*limit) {
		t.Error("the open and the newest inodes must stay, and the oldest idle one must go")
	}
	if got, want := int(b.released.Load()), 3*limit-len(b.table.inodes); got != want {
		t.Errorf("released %d rights, want %d", got, want)
	}
}
