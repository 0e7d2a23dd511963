package nfs4

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// answered is a request with its reply, and its server.
type answered struct {
	*vfs.Request
	s *Server
}

// runAfterOpen sends operations to a new server, in a compound that has just created a file with some content, and has
// its handle as both the current and the saved one.
func runAfterOpen(t *testing.T, count uint8, ops []byte) answered {
	store := memfs.New(0o777, nil)
	store.Show("p", fabric.RootIno, fabric.Policy{})
	log := slog.New(slog.DiscardHandler)
	cfg := Config{
		MaxIO: 1 << 20, MaxRecord: 2 << 20, MaxList: 64 << 10, Lease: time.Minute, Delegations: "snapshots",
		Clients: 64, Sessions: 4, Slots: 64, Operations: 32, States: 1024,
	}
	locks := lockmgr.New(lockmgr.Config{Grace: time.Minute, Lease: cfg.Lease, Clients: 64, Holders: 1024, Waits: 64}, store, log)
	s := NewServer(cfg, vfs.NewExports(store, nil, log), vfs.NewFiles(64, time.Second), locks, log)
	from := netip.MustParseAddr("127.0.0.1")
	client, _ := s.state.table.Exchange(state4.Identity{Addr: from}, false, 0)
	channel := state4.Channel{Request: 1 << 20, Reply: 1 << 20, CachedReply: 1 << 10, Operations: 32, Slots: 1}
	terms := state4.Terms{Fore: channel, Back: channel}
	session, err := s.state.table.CreateSession(state4.SessionRequest{Addr: from, Client: client.ID, Sequence: 1, Terms: terms}, [16]byte{})
	if err != nil {
		t.Fatal(err)
	}
	s.state.visits[session.Client] = newVisit(session.Client, 2)
	s.state.backs[session] = newBackChannel(session, 2, nil)

	const name = 'p' << 24
	var call xdr.Encoder
	call.Words(1, 0, 2, rpc.ProgramNFS, 4, 1, rpc.AuthSys, 20, 0, 0, 65534, 65534, 0, rpc.AuthNone, 0)
	call.Words(0, 2, 7+uint32(count%16))
	call.Words(uint32(v4.OP_SEQUENCE), 0, 0, 0, 0, 1, 0, 0, 0)
	call.Words(uint32(v4.OP_RECLAIM_COMPLETE), 0)
	call.Words(uint32(v4.OP_PUTROOTFH), uint32(v4.OP_LOOKUP), 1, name)
	call.Words(uint32(v4.OP_OPEN), 0, 3, 0, 0, 0, 0, 1, 0, 0, 0, 0, 1, name)
	call.Words(uint32(v4.OP_WRITE), 1, 0, 0, 0, 0, 0, 0, 4, name)
	call.Words(uint32(v4.OP_SAVEFH))
	return answer(t, s, append(call.Buf, ops...))
}

// answer has a server answer one record.
func answer(t *testing.T, s *Server, record []byte) answered {
	r := answered{s: s}
	all := rpc.Programs{rpc.ProgramNFS: vfs.NewProgram(4, 4, func(ctx context.Context, call *vfs.Request) uint32 {
		r.Request = call
		return s.Answer(ctx, call)
	})}
	server := rpc.NewServer(rpc.Config{MaxRecord: s.cfg.MaxRecord, Memory: 256 << 20}, s.log)
	if !all.Answer(t.Context(), server.NewRequest(netip.MustParseAddr("127.0.0.1")), record) {
		t.Fatal("no answer to a whole call")
	}
	return r
}

// resultsAt is where the results begin in a reply.
const resultsAt = rpc.MarkSize + 24

// decodeReply decodes a reply with go-xdr's codec.
func decodeReply(t *testing.T, r answered) (res v4.Compound4res) {
	reply := bytes.NewReader(slices.Concat(r.Out.Buf[resultsAt:], r.Payload, xdr.Zeros[:xdr.Pad(len(r.Payload))]))
	if _, err := res.ReadFrom(reply); err != nil || reply.Len() > 0 || len(res.Resarray) < 7 {
		t.Fatalf("%d results, %d bytes left, %v: % x", len(res.Resarray), reply.Len(), err, r.Out.Buf)
	}
	return res
}

// FuzzCompound gives the operations any bytes. The reply must be well-formed, and the end of the lease must free everything.
func FuzzCompound(f *testing.F) {
	for op := range uint32(len(operations) + 1) {
		f.Add(uint8(1), be(op))
		f.Add(uint8(1), append(be(op), make([]byte, 120)...))
		f.Add(uint8(2), append(be(op, 1, 0, 0, 0, 0, 0, 0, 2), make([]byte, 60)...))
		f.Add(uint8(2), append(be(uint32(v4.OP_PUTROOTFH), op, 1, 'p'<<24), make([]byte, 100)...))
	}
	f.Add(uint8(1), be(uint32(v4.OP_LOCK), 2, 0, 0, 0, 0, 9, 1, 0, 1, 0, 0, 0, 0, 0, 0, 0))
	f.Add(uint8(1), be(uint32(v4.OP_GETATTR), 3, 0xffffffff, 0xffbeffff, 0xffffffff))
	f.Fuzz(func(t *testing.T, count uint8, ops []byte) {
		r := runAfterOpen(t, count, ops)
		if v4.Nfsstat4(binary.BigEndian.Uint32(r.Out.Buf[resultsAt:])) == v4.NFS4ERR_SERVERFAULT {
			t.Errorf("an internal error: %v", r.Err)
		}
		mayHave := func(op v4.NfsOpnum4) bool { return bytes.Contains(ops, be(uint32(op))) }
		if !slices.ContainsFunc([]v4.NfsOpnum4{opGetXattr, opSetXattr, opListXattrs, opRemoveXattr}, mayHave) { // unknown to go-xdr
			decodeReply(t, r)
		}
		cs := r.s.state
		cs.lock().Advance(time.Hour)
		cs.unlock()
		if n := len(cs.opens) + len(cs.backs) + len(cs.loans); n > 0 {
			t.Errorf("%d things outlive their client", n)
		}
	})
}

func TestPostponedReadOfVersion4(t *testing.T) {
	const name = 'p' << 24
	var call xdr.Encoder // a READ after a change is never postponed, so it needs a compound of its own
	call.Words(2, 0, 2, rpc.ProgramNFS, 4, 1, rpc.AuthSys, 20, 0, 0, 65534, 65534, 0, rpc.AuthNone, 0)
	call.Words(0, 2, 8)
	call.Words(uint32(v4.OP_SEQUENCE), 0, 0, 0, 0, 2, 0, 0, 0)
	call.Words(uint32(v4.OP_PUTROOTFH), uint32(v4.OP_LOOKUP), 1, name, uint32(v4.OP_LOOKUP), 1, name)
	call.Words(uint32(v4.OP_GETFH), uint32(v4.OP_SAVEFH), uint32(v4.OP_RESTOREFH))
	call.Words(uint32(v4.OP_READ), 0, 0, 0, 0, 0, 0, 100)
	r := answer(t, runAfterOpen(t, 0, nil).s, call.Buf)
	if res := decodeReply(t, r); res.Status != v4.NFS4_OK {
		t.Fatal(status(res.Status))
	}
	r.DropData()
	r.Postpone(r.Request.Request)
	res := decodeReply(t, r)
	if read := res.Resarray[7].(*v4.NfsResop4_OP_READ).Opread; res.Status != v4.NFS4ERR_DELAY || read.GetStatus() != res.Status {
		t.Errorf("the compound has %v, and its READ %v", status(res.Status), status(read.GetStatus()))
	}
}

// Mounted clients keep the root's handle over an upgrade.
func TestRootHandleGolden(t *testing.T) {
	text, err := os.ReadFile("../../testdata/root-handle-v1.golden")
	if err != nil {
		t.Fatal(err)
	}
	golden, err := hex.AppendDecode(nil, bytes.TrimSpace(text))
	if err != nil {
		t.Fatal(err)
	}
	var ops xdr.Encoder
	ops.Words(uint32(v4.OP_PUTROOTFH), uint32(v4.OP_GETFH), uint32(v4.OP_PUTFH))
	ops.Opaque(golden)
	ops.Uint32(uint32(v4.OP_LOOKUP))
	ops.Text("p")
	res := decodeReply(t, runAfterOpen(t, 4, ops.Buf))
	if res.Status != v4.NFS4_OK {
		t.Fatalf("the golden handle leads to no portal: %v", status(res.Status))
	}
	if got := res.Resarray[8].(*v4.NfsResop4_OP_GETFH).Opgetfh.(*v4.Getfh4res_NFS4_OK).Resok4.Object; !bytes.Equal(got, golden) {
		t.Errorf("the root's handle is now %x", got)
	}
}

func TestWhichFilesAreDelegable(t *testing.T) {
	live, past := fabric.Ino(10), fabric.Ino(10).In(1)
	scopes := []string{"off", "snapshots", "read-only", "all"}
	for _, c := range []struct {
		policy fabric.Policy
		ino    fabric.Ino
		under  []string
	}{
		{fabric.Policy{}, past, scopes[1:]},
		{fabric.Policy{Delegations: true}, live, scopes[1:]},
		{fabric.Policy{ReadOnly: true}, live, scopes[2:]},
		{fabric.Policy{}, live, scopes[3:]},
		{fabric.Policy{Delegations: true, Audit: true}, past, nil},
	} {
		for _, scope := range scopes {
			if got := delegable(scope, &c.policy, c.ino); got != slices.Contains(c.under, scope) {
				t.Errorf("under %q, got %v for %+v", scope, got, c)
			}
		}
	}
}

func be(vs ...uint32) []byte { return xdr.AppendWords(nil, vs...) }
