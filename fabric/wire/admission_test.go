package wire

import (
	"context"
	"errors"
	"iter"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// pausedBucket keeps large Puts until it is resumed, and stores nothing.
type pausedBucket struct {
	transfer.Blobs
	resume       chan struct{}
	held, stored atomic.Int64 // bytes
}

func (b *pausedBucket) Put(ctx context.Context, _ storage.Class, list []storage.Blob, _ ...*[]byte) error {
	size := int64(storage.SizeOf(list))
	if size > smallPut {
		b.held.Add(size)
		defer b.held.Add(-size)
		select {
		case <-b.resume:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	b.stored.Add(size)
	return nil
}

// Fetch yields nothing, and fails unless it may make deltas.
func (b *pausedBucket) Fetch(_ context.Context, how transfer.Request, _ []storage.Ref) iter.Seq2[storage.Blob, error] {
	if len(how.Bases) == 0 {
		return failedFetch(storage.ErrInvalid)
	}
	return func(func(storage.Blob, error) bool) {}
}

// crowdedHub accepts any ticket, and all sessions share a paused bucket.
type crowdedHub struct {
	*fakeHub
	server *Server
	addr   string
	bucket pausedBucket
	waited atomic.Int64 // calls of UploadsWait
}

type crowdedSession struct {
	*fakeSession
	hub *crowdedHub
}

func (s crowdedSession) UploadsWait()          { s.hub.waited.Add(1) }
func (s crowdedSession) Blobs() transfer.Blobs { return &s.hub.bucket }

func (h *crowdedHub) Resume(context.Context, identity.Peer, string, namespace.Ticket) (Session, error) {
	return crowdedSession{h.session, h}, nil
}

func newCrowdedHub(t *testing.T, w *world, memory int64) *crowdedHub {
	h := &crowdedHub{fakeHub: w.hub, bucket: pausedBucket{resume: make(chan struct{})}}
	tlsConfig, err := identity.ServerTLS(w.hub.ca, true)
	if err != nil {
		t.Fatal(err)
	}
	if h.server, err = NewServer(Config{UploadMemory: memory}, tlsConfig, h); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { h.server.Serve(t.Context(), l) })
	t.Cleanup(serving.Wait)
	h.addr = l.Addr().String()
	return h
}

// node returns the session of a node of its own.
func (w *world) node(t *testing.T, number int, hubs ...string) *Conn {
	client, err := Dial(Config{ContentConns: 1, MaxContentConns: 1, Buffer: 32 << 10}, identity.ClientTLS(w.id), hubs...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client.conn(testNamespace, namespace.Ticket{Session: fabric.SessionID{byte(number), byte(number >> 8)}, Epoch: 1})
}

func (w *world) batch(blobs, size int) (list []storage.Blob) {
	raw := random(blobs * size)
	for i := range blobs {
		list = append(list, w.hasher.Seal(storage.Chunk, raw[i*size:][:size], nil))
	}
	return list
}

func (b *uploadBudget) waiters() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting)
}

func waitUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("still waiting until %s", what)
		}
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestManyUploadsIntoAPausedBucketStayWithinTheBudget(t *testing.T) {
	testenv.Long(t)
	const nodes, memory, fit = 64, 16 << 20, 6
	w := newWorld(t, Config{})
	hub := newCrowdedHub(t, w, memory)
	large, small := w.batch(36, 60<<10), w.batch(1, 1000)
	size := int64(storage.SizeOf(large))
	var sessions []*Conn
	for n := range nodes {
		sessions = append(sessions, w.node(t, n, hub.addr))
		if err := sessions[n].Blobs().Put(t.Context(), storage.Upload, small); err != nil {
			t.Fatal(err)
		}
	}
	hub.bucket.stored.Store(0)
	before := liveHeap()
	results := make(chan error, nodes)
	for _, s := range sessions {
		go func() { results <- s.Blobs().Put(t.Context(), storage.Upload, large) }()
	}
	waitUntil(t, "all Puts are stored or wait", func() bool {
		return hub.bucket.held.Load() == fit*size && hub.server.uploads.large.waiters() == nodes-fit
	})
	// The heap is that of both ends, so it also has the frames that a client has yet to discard.
	waitUntil(t, "the heap is within twice the budget", func() bool { return liveHeap()-before < 2*memory })
	t.Logf("%d MiB to upload, a budget of %d MiB, and %d MiB more heap", nodes*size>>20, memory>>20, (liveHeap()-before)>>20)

	last := sessions[nodes-1]
	if _, _, err := last.Lookup(t.Context(), fabric.RootIno, nil, 0); fabric.CodeOf(err) != fabric.Internal { // the fake finds nothing
		t.Errorf("a lookup meanwhile: %v", err)
	}
	if err := last.Blobs().Put(t.Context(), storage.Upload, small); err != nil {
		t.Errorf("a small Put meanwhile: %v", err)
	}
	hub.waited.Store(0)
	waitUntil(t, "renewals report the wait", func() bool {
		for _, s := range sessions[:fit+1] { // one of them waits
			if _, err := s.Renew(t.Context(), 0, nil); err != nil {
				t.Fatal(err)
			}
		}
		return hub.waited.Load() > 0
	})

	close(hub.bucket.resume)
	for range nodes {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
	if got, want := hub.bucket.stored.Load(), nodes*size+int64(storage.SizeOf(small)); got != want {
		t.Errorf("%d bytes stored, want %d", got, want)
	}
}

func TestAPutOfUnknownSizeWithoutRoomIsRefused(t *testing.T) {
	w := newWorld(t, Config{})
	hub := newCrowdedHub(t, w, 4<<20)
	large := w.batch(36, 60<<10)
	first := make(chan error, 1)
	a := w.node(t, 1, hub.addr)
	b := w.node(t, 2, hub.addr)
	a.c.sendContentAsLastRelease()
	b.c.sendContentAsLastRelease()
	go func() { first <- a.Blobs().Put(t.Context(), storage.Upload, large) }()
	waitUntil(t, "the first Put is at the bucket", func() bool { return hub.bucket.held.Load() > 0 })

	growing := append(w.batch(1, 10), large...) // its first blob suggests that it fits
	for _, list := range [][]storage.Blob{large, growing} {
		hub.waited.Store(0)
		if err := b.Blobs().Put(t.Context(), storage.Upload, list); !errors.Is(err, storage.ErrUnavailable) || hub.waited.Load() == 0 {
			t.Errorf("%v, and %d reports of the wait; want ErrUnavailable, which spokes retry, and a report", err, hub.waited.Load())
		}
	}
	close(hub.bucket.resume)
	if err := <-first; err != nil {
		t.Error(err)
	}
	waitUntil(t, "a retry succeeds", func() bool { return b.Blobs().Put(t.Context(), storage.Upload, large) == nil })
}

func TestAFetchOfDeltasDoesNotWaitForUploads(t *testing.T) {
	w := newWorld(t, Config{})
	hub := newCrowdedHub(t, w, 4<<20)
	large := w.batch(36, 60<<10)
	var uploads sync.WaitGroup
	defer uploads.Wait()
	defer close(hub.bucket.resume)
	for n := range 2 {
		blobs := w.node(t, n, hub.addr).Blobs()
		uploads.Go(func() { blobs.Put(t.Context(), storage.Upload, large) })
	}
	waitUntil(t, "one Put is at the bucket, and one waits", func() bool {
		return hub.bucket.held.Load() > 0 && hub.server.uploads.large.waiters() == 1
	})

	ref := storage.Ref{Sum: [32]byte{1}, Len: 2 * smallPut}
	bases := delta.Bases{ref: {{Ref: storage.Ref{Sum: [32]byte{2}, Len: ref.Len}, Len: ref.Len}}}
	reader := w.node(t, 2, hub.addr).Blobs()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second) // only a fetch that waits gets so far
	defer cancel()
	for _, class := range []storage.Class{storage.Demand, storage.ReadAhead, storage.Prefetch} {
		if err := drain(reader.Fetch(ctx, transfer.Request{Class: class, Bases: bases}, []storage.Ref{ref})); err != nil {
			t.Errorf("%v: %v", class, err)
		}
	}
}

func TestAPutWithABadSizeIsInvalid(t *testing.T) {
	w := newWorld(t, Config{})
	c := w.connect(t)
	for _, size := range []string{"-1", "many", ""} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), putSizeKey, size)
		if err := c.Blobs().Put(ctx, storage.Upload, w.batch(1, 100)); !errors.Is(err, storage.ErrInvalid) {
			t.Errorf("size %q: %v", size, err)
		}
	}
}
