package nfs

import (
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
)

// lockRig is a server with one file, and a client's port mapper and lock manager on one port of the loopback.
type lockRig struct {
	t         *testing.T
	store     *memfs.Store
	file      fabric.Ino
	conn      net.Conn
	callbacks chan call
}

func newLockRig(t *testing.T) *lockRig {
	r := &lockRig{t: t, store: memfs.New(0o777, time.Now), callbacks: make(chan call, 16)}
	fs := r.store.Show("main", fabric.RootIno, fabric.Policy{}).As(fabric.Root())
	a, _, err := fs.Make(t.Context(), fs.Root(), "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
	r.check(err)
	r.file = a.Ino
	client, err := net.Listen("tcp", "127.0.0.1:0")
	r.check(err)
	go r.answerCallbacks(client)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	r.check(err)
	s := New(Config{ClientPortmap: int(portOf(client.Addr()))}, r.store, slog.New(slog.DiscardHandler))
	ended := make(chan error)
	go func() { ended <- s.Serve(t.Context(), l) }()
	r.conn, err = net.Dial("tcp", l.Addr().String())
	r.check(err)
	t.Cleanup(func() { r.check(<-ended); r.conn.Close(); client.Close() })
	return r
}

func (r *lockRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *lockRig) answerCallbacks(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		record, _ := newRecordReader(conn, Config{}).next(nil)
		c, _ := parseCall(record)
		reply := appendAccepted(nil, c.xid, acceptSuccess)
		if c.program == programPortmap {
			sendTo(conn, appendWords(reply, uint32(portOf(l.Addr()))))
		} else {
			sendTo(conn, appendWords(reply, 0, nlmGranted))
			r.callbacks <- c
		}
		conn.Close()
	}
}

// lockCall is a request, with an empty cookie.
type lockCall struct {
	portal           string // default "main"
	process          uint32
	offset, length   uint64
	block, exclusive bool
}

func (r *lockRig) args(proc uint32, c lockCall) []byte {
	if c.portal == "" {
		c.portal = "main"
	}
	p, err := r.store.Portal(c.portal)
	r.check(err)
	h, e := p.Handle(r.file), enc{be(0)}
	if proc == nlmLock || proc == nlmCancel {
		e.boolean(c.block)
	}
	if proc != nlmUnlock {
		e.boolean(c.exclusive)
	}
	e.name("client")
	e.opaque(h[:])
	e.name("owner")
	e.u32(c.process)
	e.u64(c.offset)
	e.u64(c.length)
	if proc == nlmLock {
		e.p = appendWords(e.p, 0, 3)
	}
	return e.p
}

func (r *lockRig) send(proc uint32, args []byte) []byte {
	sendTo(r.conn, append(pmap(programNLM, versionNLM, proc), args...))
	reply, err := newRecordReader(r.conn, Config{}).next(nil)
	r.check(err)
	return reply[24:]
}

// expect returns what follows the status.
func (r *lockRig) expect(proc uint32, c lockCall, want uint32) []byte {
	r.t.Helper()
	results := r.send(proc, r.args(proc, c))
	if got := binary.BigEndian.Uint32(results[4:]); got != want {
		r.t.Fatalf("procedure %d with %+v: status %d, want %d", proc, c, got, want)
	}
	return results[8:]
}

func TestLockStatuses(t *testing.T) {
	r := newLockRig(t)
	r.store.Show("frozen", fabric.RootIno, fabric.Policy{ReadOnly: true})
	r.store.Show("closed", fabric.RootIno, fabric.Policy{Clients: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}})
	r.expect(nlmLock, lockCall{process: 1, offset: 5, length: 10, exclusive: true}, nlmGranted)
	r.expect(nlmLock, lockCall{process: 2, offset: 14}, nlmDenied)
	r.expect(nlmLock, lockCall{process: 2, offset: 15}, nlmGranted)
	if got, want := r.expect(nlmTest, lockCall{process: 3}, nlmDenied), be(1, 1, 0, 0, 5, 0, 10); string(got) != string(want) {
		t.Errorf("the holder is % x, want % x", got, want)
	}
	r.expect(nlmLock, lockCall{process: 2, offset: 1 << 63, length: 1<<63 + 1}, nlmTooBig)
	r.expect(nlmLock, lockCall{portal: "frozen", exclusive: true}, nlmReadOnly)
	r.expect(nlmLock, lockCall{portal: "frozen"}, nlmDenied)
	r.expect(nlmTest, lockCall{portal: "frozen"}, nlmDenied)
	r.expect(nlmLock, lockCall{portal: "frozen", process: 5, length: 2}, nlmGranted)
	r.expect(nlmLock, lockCall{process: 3, length: 1, exclusive: true}, nlmDenied)
	r.expect(nlmUnlock, lockCall{portal: "frozen", process: 5}, nlmGranted)
	r.expect(nlmLock, lockCall{process: 3, length: 1, exclusive: true}, nlmGranted)
	r.expect(nlmLock, lockCall{portal: "closed", length: 1}, nlmFailed)
	r.expect(nlmUnlock, lockCall{portal: "closed", process: 1}, nlmFailed)

	p, _ := r.store.Portal("main")
	_, err := p.As(fabric.Root()).SetAttr(t.Context(), r.file, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600})
	r.check(err)
	r.expect(nlmLock, lockCall{process: 4, length: 1}, nlmFailed)
	r.expect(nlmUnlock, lockCall{process: 1}, nlmGranted) // a holder can always let go
}

func TestBlockedLockIsGrantedByACallback(t *testing.T) {
	r := newLockRig(t)
	waiter := lockCall{process: 2, block: true, exclusive: true}
	r.expect(nlmLock, lockCall{process: 1}, nlmGranted)
	r.expect(nlmLock, waiter, nlmBlocked)
	r.expect(nlmUnlock, lockCall{process: 1}, nlmGranted)
	if c := <-r.callbacks; c.procedure != nlmGrantedCall || string(c.args) != string(r.args(nlmTest, waiter)) {
		t.Errorf("callback %+v", c)
	}
	r.expect(nlmCancel, waiter, nlmDenied) // too late
	r.expect(nlmTest, lockCall{process: 1}, nlmDenied)
}

func TestLockMessagesAreAnsweredByMessages(t *testing.T) {
	r := newLockRig(t)
	for process, want := range []uint32{nlmGranted, nlmDenied} {
		r.send(nlmMessage+nlmLock, r.args(nlmLock, lockCall{process: uint32(process), exclusive: true}))
		if c := <-r.callbacks; c.procedure != nlmResult+nlmLock || string(c.args) != string(be(0, want)) {
			t.Errorf("result message %+v, want status %d", c, want)
		}
	}
}

func TestOnlySharesThatDenyNothingAreGranted(t *testing.T) {
	r := newLockRig(t)
	for deny, want := range []uint32{nlmGranted, nlmNoLocks} {
		if got := r.send(nlmShare, be(0, 0, 0, 0, uint32(deny), 1, 0)); string(got) != string(be(0, want, 0)) {
			t.Errorf("deny mode %d: % x", deny, got)
		}
	}
}

func TestTruncatedLockCallsAreRefused(t *testing.T) {
	r := newLockRig(t)
	args := r.args(nlmLock, lockCall{process: 1, exclusive: true})
	for n := 0; n < len(args); n += 4 {
		if results := r.send(nlmLock, args[:n]); len(results) != 0 {
			t.Errorf("%d bytes of arguments: % x", n, results)
		}
	}
	r.expect(nlmTest, lockCall{process: 2, exclusive: true}, nlmGranted)
}

type groupFunc func(context.Context, uint32) ([]uint32, error)

func (f groupFunc) GroupsOf(ctx context.Context, uid uint32) ([]uint32, error) { return f(ctx, uid) }

func TestFailedGroupLookupsAreRepeated(t *testing.T) {
	results := []error{context.DeadlineExceeded, nil}
	c := newGroupCache(groupFunc(func(context.Context, uint32) ([]uint32, error) {
		err := results[0]
		results = results[1:]
		return []uint32{7}, err
	}), slog.New(slog.DiscardHandler))
	if _, err := c.of(t.Context(), 1); fabric.CodeOf(err) != fabric.Unavailable {
		t.Errorf("a failed lookup: %v", err)
	}
	for range 2 { // the second comes from the cache
		if groups, err := c.of(t.Context(), 1); err != nil || len(groups) != 1 {
			t.Errorf("%v, %v", groups, err)
		}
	}
}
