package names

import (
	"context"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// bench is a Table in its first session, with a lease of a minute and a clock that the test moves.
type bench struct {
	*Table
	clock fabric.Instant
	seq   uint64
}

func newBench(limit int) *bench {
	b := &bench{}
	evict := func() {
		for _, ino := range b.Victims(func(fabric.Ino) bool { return false }) {
			b.Remove(ino)
		}
	}
	b.Table = New(Config{Inodes: limit, Entries: limit, Page: 8}, func() fabric.Instant { return b.clock }, evict)
	b.SetSession(NewSession(context.Background(), 1))
	b.sess.Rights.Step(0, rights.Leased{Lease: rights.Lease{Epoch: 1, Term: 1, Length: time.Minute}}, nil)
	return b
}

// grant delivers the reply to an Acquire.
func (b *bench) grant(ino fabric.Ino, right rights.Right) {
	b.seq++
	g := rights.Grant{Ino: ino, Right: right, Seq: b.seq, Epoch: 1, Term: 1}
	if right != 0 {
		b.sess.Rights.Step(b.clock, rights.Granted{Grant: g}, nil)
	}
	state := namespace.Inode{Ino: ino, Type: fabric.TypeFile, Nlink: 1, Iver: 1}
	b.StoreAcquired(b.sess, &state, Acquired{Grant: g, Accepted: right != 0})
}

func (b *bench) serves(ino fabric.Ino) bool {
	_, ok := b.Attr(ino, true)
	return ok
}

func TestNothingIsServedWithoutARightAndALease(t *testing.T) {
	b := newBench(100)
	b.grant(2, 0)
	b.grant(3, rights.R)
	b.fill(4, 1)
	if _, named := b.Name(4, "0"); b.serves(2) || !b.serves(3) || !named {
		t.Errorf("served without a right: %v; with one: %v; a name under D: %v", b.serves(2), b.serves(3), named)
	}
	b.clock = fabric.Instant(time.Minute)
	if _, named := b.Name(4, "0"); named || b.serves(3) || b.IsReadable(b.Known(3)) {
		t.Error("served after the lease")
	}
}

func TestACommandInFlightHidesWhatItMayChange(t *testing.T) {
	b := newBench(100)
	b.fill(2, 2)
	b.grant(100, rights.R) // which both names mean
	b.grant(3, rights.R)
	flight := b.BeginFlight([]namespace.Op{&namespace.Remove{Dir: 2, Name: "0"}})
	_, removed := b.Name(2, "0")
	_, other := b.Name(2, "1")
	if removed || b.serves(100) || b.serves(2) || !other || !b.serves(3) {
		t.Errorf("served the name: %v, its file: %v, its directory: %v; another name: %v, another file: %v",
			removed, b.serves(100), b.serves(2), other, b.serves(3))
	}

	b.FinishFlight(b.sess, flight, []namespace.OpResult{{Lost: fabric.Attr{Ino: 100, Nlink: 1, Iver: 2}}})
	if now, ok := b.Name(2, "0"); !ok || now.Ino != 0 {
		t.Errorf("after the result the name means %d and is cached: %v; want a cached absence", now.Ino, ok)
	}
	if a, _ := b.Attr(100, true); a.Iver != 2 {
		t.Errorf("after the result the file has version %d, want 2", a.Iver)
	}
}

func TestAnUnknownOutcomeDropsTheDirectory(t *testing.T) {
	b := newBench(100)
	b.fill(2, 2)
	b.FinishFlight(b.sess, b.BeginFlight([]namespace.Op{&namespace.Remove{Dir: 2, Name: "0"}}), nil)
	if _, ok := b.Name(2, "0"); ok || b.serves(2) {
		t.Errorf("served the name: %v; the directory: %v", ok, b.serves(2))
	}
}

func TestEvictionTakesFewInodesAtATimeAndSparesThoseInUse(t *testing.T) {
	const limit, open = 4 * evictionScan, 2 * evictionScan
	b := newBench(limit)
	for ino := fabric.Ino(1); ino <= 3*limit; ino++ {
		before := len(b.inodes)
		b.grant(ino, rights.R)
		if ino <= open {
			b.Known(ino).Opens++
		}
		if now := len(b.inodes); now > limit+open/evictionScan || before-now > evictionScan/4 {
			t.Fatalf("inode %d took the table from %d to %d inodes", ino, before, now)
		}
	}
	if !b.serves(1) || !b.serves(open) || b.serves(open+1) || !b.serves(3*limit) {
		t.Error("the open and the newest inodes must stay, and the oldest idle one must go")
	}
}
