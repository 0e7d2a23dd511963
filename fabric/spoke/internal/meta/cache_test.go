package meta

import (
	"log/slog"
	"reflect"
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
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// bench is a Cache in its first session. It records what the Handler is asked to do.
type bench struct {
	*Cache
	ss       *Session
	seq      uint64
	returns  chan *Return
	released atomic.Int64
}

func (b *bench) InvalidateAll()                                          {}
func (b *bench) BeginTerm(*Term)                                         {}
func (b *bench) PublishClosed(rights.Poll, []order.Version, oplog.Point) {}
func (b *bench) Reacquire(rights.Want)                                   {}
func (b *bench) Acknowledge([]fabric.Key, rights.Ack)                    {}
func (b *bench) PublishForStat(rights.Recall, *dirty.File)               {}
func (b *bench) GiveBack(r *Return)                                      { b.returns <- r }
func (b *bench) Release(r *Release)                                      { b.released.Add(int64(len(r.Grants))) }

func newBench(t *testing.T, inodes int) *bench {
	b := &bench{returns: make(chan *Return, 1)}
	e := env.New(func() fabric.Instant { return 0 }, time.Now, slog.New(slog.DiscardHandler))
	t.Cleanup(e.Stop)
	b.Cache = New(Config{Inodes: inodes, Entries: inodes, Page: 8}, e, nil, &order.Tracker{}, jobs.New(e), locktable.NewCurrent())
	lease := rights.Lease{Epoch: 1, Term: 1, Length: time.Minute}
	b.ss = b.NewSession(namespace.Ticket{}, 1, lease)
	b.ss.Start(rights.Leased{Lease: lease}, b)
	return b
}

// grant delivers the reply to an Acquire of a file.
func (b *bench) grant(ino fabric.Ino, right rights.Right) {
	b.seq++
	q, _ := b.ss.BeginQuestion(b.ss.Ctx, nil)
	q.StoreInodes([]rights.Want{{Ino: ino}}, []rights.Grant{{Ino: ino, Right: right, Seq: b.seq, Epoch: 1, Term: 1}},
		[]namespace.Inode{{Ino: ino, Type: fabric.TypeFile, Nlink: 1, Iver: 1}}, false)
}

func (b *bench) serves(ino fabric.Ino) bool {
	_, missing := b.Attr(ino, true)
	return missing == 0
}

func (b *bench) recall(ino fabric.Ino) *Return {
	b.ss.Recall(rights.Recall{Ino: ino, Kind: rights.Take, Seq: b.seq, Term: 1})
	return <-b.returns
}

func TestReadsGoOnUntilTheAckAndRepeatTheInvalidation(t *testing.T) {
	b := newBench(t, 100)
	b.grant(2, rights.R)
	b.BeginOpen(2)
	r := b.recall(2)
	if _, ok := b.BeginRead(2, true); !ok || b.serves(2) {
		t.Fatalf("during the recall, readable: %v; attributes served: %v", ok, b.serves(2))
	}
	if r.Invalidated(); r.Stage != Invalidating {
		t.Fatalf("stage %d after a new read, want another invalidation", r.Stage)
	}
	if r.Invalidated(); r.Stage != Acknowledging || !r.Ack.Open || r.Ack.Kept != 0 || b.Readable(2) {
		t.Errorf("stage %d with the ack %+v, and readable: %v", r.Stage, r.Ack, b.Readable(2))
	}
}

func TestWStaysUsableWhileKernelsWriteBack(t *testing.T) {
	b := newBench(t, 100)
	b.grant(2, rights.W)
	f, _ := b.Writable(2)
	r := b.recall(2)
	if _, ok := b.BeginWrite(f, 0, nil); !ok {
		t.Error("a write that had begun is refused during the invalidation")
	}
	r.Invalidated()
	if _, ok := b.BeginWrite(f, 0, nil); ok || r.Stage != Flushing {
		t.Errorf("stage %d, and a write is allowed: %v", r.Stage, ok)
	}
}

func TestEvictionReleasesRightsAndSparesOpenFiles(t *testing.T) {
	const limit = 100
	b := newBench(t, limit)
	b.BeginOpen(1)
	for ino := fabric.Ino(1); ino <= 3*limit; ino++ {
		b.grant(ino, rights.R)
	}
	b.env.Wait()
	served := 0
	for ino := fabric.Ino(1); ino <= 3*limit; ino++ {
		if b.serves(ino) {
			served++
		}
	}
	if released := int(b.released.Load()); !b.serves(1) || served > limit || served+released != 3*limit {
		t.Errorf("%d inodes are served and %d released; the open one is served: %v", served, released, b.serves(1))
	}
}

// A step that only one caller takes, after another, belongs to the value that the first step returns.
func TestTheCacheOffersAboutEightyTransitions(t *testing.T) {
	if got := reflect.TypeFor[*Cache]().NumMethod(); got > 80 {
		t.Errorf("Cache has %d exported methods, want at most 80", got)
	}
}
