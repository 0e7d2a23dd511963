package wire

import (
	"context"
	"crypto/tls"
	"io"
	"iter"
	"reflect"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/wire/internal/bulk"
	"github.com/spokefs/spokefs/internal/golden"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/storagetest"
	"github.com/spokefs/spokefs/storage/transfer"
)

// sendContentAsLastRelease does as release 0.6.0 before it has heard the cluster version: it uses gRPC, and states no sizes.
func (c *Client) sendContentAsLastRelease() {
	for _, n := range c.nodes {
		for _, l := range c.lanesOf(n, c.cfg.MaxContentConns) {
			l.chunks = pb.NewChunksClient(lastReleaseConn{n.conns[calls]})
		}
	}
}

type lastReleaseConn struct{ *grpc.ClientConn }

func (c lastReleaseConn) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	md, _ := metadata.FromOutgoingContext(ctx)
	md.Delete(putSizeKey)
	md.Delete(putAsksKey)
	stream, err := c.ClientConn.NewStream(metadata.NewOutgoingContext(ctx, md), d, method, grpc.CallContentSubtype(chunkCodec))
	return neverAsks{stream}, err
}

// neverAsks does not wait for its turn.
type neverAsks struct{ grpc.ClientStream }

func (neverAsks) Header() (metadata.MD, error) { return nil, nil }

func TestBlobsOnGRPC(t *testing.T) {
	w := newWorld(t, Config{MaxBatch: 4 << 10})
	w.client.sendContentAsLastRelease()
	c := w.connect(t)
	storagetest.Blobs(t, func(t *testing.T, h *chunk.Hasher) transfer.Blobs {
		w.hub.session.setBlobs(mem.New(h))
		return c.Blobs()
	})
}

// transportSpy tells whether each fetch has come over gRPC.
type transportSpy struct {
	transfer.Blobs
	overGRPC chan bool
}

func (s transportSpy) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	s.overGRPC <- hasKey(ctx, "content-type")
	return s.Blobs.Fetch(ctx, how, refs)
}

func TestContentUsesTheBulkProtocol(t *testing.T) {
	w := newWorld(t, Config{})
	spy := transportSpy{w.hub.session.blobs, make(chan bool, 1)}
	w.hub.session.blobs = spy
	c := w.connect(t)
	refs := noise(t, w, c, 3, 1000)
	if err := drain(c.Blobs().Fetch(t.Context(), transfer.Request{Class: storage.Demand}, refs)); err != nil {
		t.Fatal(err)
	}
	same(t, "over gRPC", <-spy.overGRPC, false)
}

func TestTheBulkProtocolNeedsACertificate(t *testing.T) {
	w := newWorld(t, Config{})
	config := identity.JoinTLS(w.hub.ca.Pin())
	config.NextProtos = []string{bulk.Protocol}
	conn, err := tls.Dial("tcp", w.addr, config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, _ := io.ReadAll(conn); len(got) > 0 {
		t.Errorf("the hub has sent %q", got)
	}
}

func TestAnOldBulkConnectionIsReplaced(t *testing.T) {
	w := newWorld(t, Config{})
	c := w.connect(t)
	refs := noise(t, w, c, 1, 1000)
	conn, dials := w.client.nodes[0].lanes[0].conn, w.client.Stats().Dials
	conn.mu.Lock()
	old := conn.conn
	conn.born = time.Now().Add(-w.client.cfg.MaxAge)
	conn.mu.Unlock()
	err := drain(c.Blobs().Fetch(t.Context(), transfer.Request{Class: storage.Demand}, refs))
	if err != nil || old.Err() != bulk.ErrRetired || w.client.Stats().Dials != dials+1 {
		t.Errorf("the fetch: %v; the old connection: %v; %d new ones", err, old.Err(), w.client.Stats().Dials-dials)
	}
}

// The hub takes a Put without any frame for an empty one.
func TestAPutWhoseFirstBlobCannotBeSentFails(t *testing.T) {
	w := newWorld(t, Config{})
	tooLong := storage.Blob{Ref: storage.Ref{Len: 1}, Kind: storage.Chunk, Form: storage.Raw, Data: make([]byte, maxMessage)}
	if w.connect(t).Blobs().Put(t.Context(), storage.Upload, []storage.Blob{tooLong}) == nil {
		t.Error("the Put has succeeded")
	}
}

func TestGoldenEnvelope(t *testing.T) {
	envelope := encodeEnvelope(chunksPrefix+"Fetch", metadata.Pairs(ticketKey, "\x00\xff", namespaceKey, "main"))
	golden.Format(t, "testdata/envelope-v1.golden", envelope)
}

func FuzzEnvelope(f *testing.F) {
	f.Add(encodeEnvelope("method", metadata.Pairs("a", "1", "a", "2", "b", "")))
	f.Fuzz(func(t *testing.T, p []byte) {
		subject, md, err := decodeEnvelope(p)
		if err != nil {
			return
		}
		again, mdAgain, err := decodeEnvelope(encodeEnvelope(subject, md))
		if err != nil || again != subject || !reflect.DeepEqual(md, mdAgain) {
			t.Errorf("%q and %v became %q and %v: %v", subject, md, again, mdAgain, err)
		}
	})
}
