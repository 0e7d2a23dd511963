package wire

import (
	"context"
	"iter"
	"net"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

func TestEachOfThreeHubNodesHasAThirdOfTheSessions(t *testing.T) {
	nodes := []*hubNode{{addr: "10.0.0.1:7070"}, {addr: "10.0.0.2:7070"}, {addr: "10.0.0.3:7070"}}
	sessions := map[*hubNode]int{}
	for n := range 1000 {
		id := fabric.SessionID{byte(n), byte(n >> 8)}
		favourite := rankHubs(id, nodes)[0]
		sessions[favourite]++
		if favourite != nodes[2] && rankHubs(id, nodes[:2])[0] != favourite {
			t.Fatalf("session %d moved when another node was removed", n)
		}
	}
	for _, n := range nodes {
		if sessions[n] < 290 || sessions[n] > 380 {
			t.Errorf("%s has %d of 1,000 sessions", n.addr, sessions[n])
		}
	}
}

// followerBlobs counts the transfers of a node that does not lead, and fails as told.
type followerBlobs struct {
	transfer.Blobs
	fetches, puts atomic.Int64
	lost          atomic.Pointer[storage.Ref]
	cutOff        atomic.Bool
}

func (b *followerBlobs) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	b.fetches.Add(1)
	if b.cutOff.Load() {
		return failedFetch(storage.ErrUnavailable)
	}
	return func(yield func(storage.Blob, error) bool) {
		for blob, err := range b.Blobs.Fetch(ctx, how, refs) {
			if lost := b.lost.Load(); lost != nil && *lost == blob.Ref {
				blob, err = storage.Blob{Ref: blob.Ref}, storage.ErrCorrupt
			}
			if !yield(blob, err) {
				return
			}
		}
	}
}

func (b *followerBlobs) Put(ctx context.Context, c storage.Class, list []storage.Blob, _ ...*[]byte) error {
	if b.puts.Add(1); b.cutOff.Load() {
		return storage.ErrUnavailable
	}
	return b.Blobs.Put(ctx, c, list)
}

// mutedConn loses what is written to it while it is muted.
type mutedConn struct {
	net.Conn
	muted *atomic.Bool
}

func (c mutedConn) Write(p []byte) (int, error) {
	if c.muted.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// spreadWorld is a session whose favourite hub node does not lead. The leader has three blobs.
type spreadWorld struct {
	*world
	conn     *Conn
	follower *followerBlobs
	frozen   atomic.Bool
	stop     func()
	refs     []storage.Ref
}

func newSpreadWorld(t *testing.T) *spreadWorld {
	w := &spreadWorld{world: newWorld(t, Config{})}
	w.refs = noise(t, w.world, w.connect(t), 3, 1000)
	w.follower = &followerBlobs{Blobs: w.hub.session.blobs}
	var addr string
	addr, w.stop = serve(t, Config{}, &fakeHub{ca: w.hub.ca, refuse: &Elsewhere{Hub: w.addr}, content: w.follower}, "127.0.0.1:0")
	dial := func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := Config{}.WithDefaults().Dialer(ctx, to)
		if err == nil && to == addr {
			conn = mutedConn{conn, &w.frozen}
		}
		return conn, err
	}
	client, err := Dial(Config{Dialer: dial}, identity.ClientTLS(w.id), w.addr, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	w.conn = client.conn(testNamespace, w.hub.ticket)
	for rankHubs(w.conn.id, client.nodes)[0].addr != addr {
		w.conn.id[0]++
	}
	waitUntil(t, "the follower is connected", func() bool { return w.conn.contentNode(true).follows })
	return w
}

// transfer fetches all blobs and puts one, and checks how many transfers the follower has seen by then.
func (w *spreadWorld) transfer(t *testing.T, fetches, puts int64) {
	t.Helper()
	got := 0
	for _, err := range w.conn.Blobs().Fetch(t.Context(), transfer.Request{Class: storage.Demand}, w.refs) {
		if got++; err != nil {
			t.Fatal(err)
		}
	}
	if err := w.conn.Blobs().Put(t.Context(), storage.Upload, w.batch(1, 100)); err != nil || got != len(w.refs) {
		t.Fatalf("%d blobs fetched, and a Put: %v", got, err)
	}
	if f, p := w.follower.fetches.Load(), w.follower.puts.Load(); f != fetches || p != puts {
		t.Errorf("the follower has had %d fetches and %d puts, want %d and %d", f, p, fetches, puts)
	}
}

func TestContentGoesToTheFavouriteNode(t *testing.T) {
	newSpreadWorld(t).transfer(t, 1, 1)
}

func TestTheFavouriteNodeIsGreetedBeforeAnyTransfer(t *testing.T) {
	w := newSpreadWorld(t)
	waitUntil(t, "the version is negotiated", w.conn.contentNode(true).node.greeted.Load)
}

func TestTheLeaderStandsInForAFollower(t *testing.T) {
	testenv.Long(t)
	t.Run("that lacks a blob", func(t *testing.T) {
		w := newSpreadWorld(t)
		w.follower.lost.Store(&w.refs[1])
		w.transfer(t, 1, 1)
		w.transfer(t, 2, 2)
	})
	t.Run("that is cut off from it", func(t *testing.T) {
		w := newSpreadWorld(t)
		w.follower.cutOff.Store(true)
		w.transfer(t, 1, 0)
		w.transfer(t, 1, 0)
	})
	t.Run("that has stopped", func(t *testing.T) {
		w := newSpreadWorld(t)
		w.stop()
		w.transfer(t, 0, 0)
	})
	t.Run("that is frozen", func(t *testing.T) {
		w := newSpreadWorld(t)
		node := w.conn.contentNode(true).node
		w.frozen.Store(true)
		w.transfer(t, 0, 0)
		if state := node.lanes[0].conn.GetState().String(); state != "READY" {
			t.Errorf("the fetch waited until its connection was %s", state)
		}
	})
}
