package nfs

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"
	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// outageSite is a server at a spoke whose link to the hub can be cut. It runs in a bubble.
type outageSite struct {
	*local.Link
	t      *testing.T
	server *Server
	root   fabric.Handle
	other  fabric.FS // at another spoke
}

const outageRTT = 100 * time.Millisecond

func newOutageSite(t *testing.T) *outageSite {
	h := local.NewHub(t)
	node, link := h.Far("a", spoke.Config{}, outageRTT)
	other, _ := h.Far("b", spoke.Config{}, outageRTT)
	s := &outageSite{
		Link: link, t: t, server: New(Config{}, node.Site, slog.New(slog.DiscardHandler)),
		root: node.Portal("main").Handle(fabric.RootIno), other: other.Portal("main").As(fabric.Root()),
	}
	_, denied := s.other.SetAttr(t.Context(), fabric.RootIno, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o777})
	_, _, err := s.other.Make(t.Context(), fabric.RootIno, "f", fabric.NodeSpec{Type: fabric.TypeFifo})
	if err := errors.Join(denied, err); err != nil {
		t.Fatal(err)
	}
	return s
}

// send sends a call on a new connection, and waits for some time. It returns nil if no reply comes.
func (s *outageSite) send(call []byte, patience time.Duration) (results []byte) {
	client, server := net.Pipe()
	defer client.Close()
	go s.server.rpc.Serve(s.t.Context(), server, netip.MustParseAddr("127.0.0.1"), s.server.answerer())
	sendTo(client, call)
	client.SetReadDeadline(time.Now().Add(patience))
	reply, err := rpc.NewRecordReader(client, 1<<20, 1).Next(nil)
	if err != nil {
		return nil
	}
	return reply[24:]
}

// removal returns the call that removes "f". For version 4 it opens a session first.
func (s *outageSite) removal(version int) []byte {
	var dir, name xdr.Encoder
	dir.Opaque(s.root[:])
	name.Text("f")
	if version == 3 {
		return callOf(1, rpc.ProgramNFS, 12, dir.Buf, name.Buf)
	}
	return s.inSession(dir.Buf, slices.Concat(be(uint32(nfsv4.OP_REMOVE)), name.Buf))
}

// inSession opens a session of version 4, and returns the call that carries out one operation on a handle.
func (s *outageSite) inSession(handle, op []byte) []byte {
	var name xdr.Encoder
	name.Text("f")
	compound := func(count uint32, ops ...[]byte) []byte {
		return slices.Concat(be(9, 0, 2, rpc.ProgramNFS, 4, 1), sys(be(0, 0, 65534, 65534, 0)), be(0, 0, 0, 1, count), slices.Concat(ops...))
	}
	const firstResult = 20
	client := s.send(compound(1, be(uint32(nfsv4.OP_EXCHANGE_ID), 0, 0), name.Buf, be(0, 0, 0)), time.Second)[firstResult:][:12]
	channel := be(0, 4096, 4096, 4096, 8, 1, 0)
	created := s.send(compound(1, be(uint32(nfsv4.OP_CREATE_SESSION)), client, be(0), channel, channel, be(0, 0)), time.Second)
	return compound(3, be(uint32(nfsv4.OP_SEQUENCE)), created[firstResult:][:16], be(1, 0, 0, 1),
		be(uint32(nfsv4.OP_PUTFH)), handle, op)
}

func (s *outageSite) removed() bool {
	_, err := s.other.Lookup(s.t.Context(), fabric.RootIno, "f")
	return fabric.CodeOf(err) == fabric.NotExist
}

// A change that has not reached the hub waits for its retransmission. Either way the client sees one success, and no error.
func TestAChangeDuringAnOutage(t *testing.T) {
	const before, after = outageRTT / 4, 3 * outageRTT / 4 // the hub gets the change
	for name, c := range map[string]struct{ cut, patience, outage time.Duration }{
		"the client hangs up":                     {before, time.Second, 3 * time.Second},
		"the client is silent":                    {before, time.Hour, time.Minute},
		"the reply is lost, the client hangs up":  {after, time.Second, 3 * time.Second},
		"the reply is lost, the client is silent": {after, time.Hour, time.Minute},
	} {
		for _, version := range []int{3, 4} {
			t.Run(fmt.Sprint(name, "/", version), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newOutageSite(t)
					call := s.removal(version)
					time.AfterFunc(c.cut, s.Sever)
					time.AfterFunc(c.outage, s.Heal)
					if results := s.send(call, c.patience); results != nil && !bytes.HasPrefix(results, be(0)) {
						t.Errorf("the client gets the error % x", results[:4])
					}
					time.Sleep(10 * time.Second)
					if s.removed() != (c.cut == after) {
						t.Errorf("before the retransmission, removed is %v", s.removed())
					}
					for range 2 {
						if results := s.send(call, time.Minute); !bytes.HasPrefix(results, be(0)) || !s.removed() {
							t.Errorf("a retransmission gets % x, and removed is %v", results, s.removed())
						}
					}
				})
			})
		}
	}
}

// A balancer has reset the connection while the change was on its way to the hub.
func TestRetransmissionWaitsForItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOutageSite(t)
		call := s.removal(4)
		if s.send(call, outageRTT/4) != nil {
			t.Fatal("the change has not waited for the hub")
		}
		if results := s.send(call, time.Second); !bytes.HasPrefix(results, be(0)) || !s.removed() {
			t.Errorf("the retransmission gets % x, and removed is %v", results, s.removed())
		}
	})
}

// The server's open file has seen writes parked. A later write must be repeated at worst, and must not fail.
func TestParkedWritesFailNoLaterWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOutageSite(t)
		defer s.server.files.CloseAll()
		a, _, _ := s.other.Make(t.Context(), fabric.RootIno, "log", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
		portal, _ := s.server.exports.Portals.Portal("main")
		handle := portal.Handle(a.Ino)
		write := func(how uint32) nfsv3.Nfsstat3 {
			var args xdr.Encoder
			args.Opaque(handle[:])
			args.Words(0, 0, 1, how)
			args.Text("x")
			return nfsv3.Nfsstat3(binary.BigEndian.Uint32(s.send(callOf(1, rpc.ProgramNFS, 7, args.Buf), time.Minute)))
		}
		write(vfs.Unstable)
		s.Sever()
		if _, err := s.other.SetAttr(t.Context(), a.Ino, fabric.SetAttr{Set: fabric.SetSize, Size: 9}); err != nil {
			t.Fatal(err)
		}
		s.Heal()
		time.Sleep(time.Minute)
		if first, second := write(vfs.FileSync), write(vfs.FileSync); first != nfsv3.NFS3ERR_JUKEBOX || second != nfsv3.NFS3_OK {
			t.Errorf("the write got %d, and its repetition %d", first, second)
		}
	})
}

// A client's connection is reset while the hub moves its lock to the new node.
func TestInterruptedReclaimKeepsTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		arrive := func(name string) (*lockmgr.Manager, lockmgr.Request) {
			node, _ := h.Far(name, spoke.Config{}, outageRTT)
			claim, err := node.Site.SpokeOf("main").ClaimClient(t.Context(), fabric.SiteClient{Arrived: time.Now(), Grace: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			r := lockmgr.Request{Claim: claim.Number(), Portal: node.Portal("main"), Ino: fabric.RootIno, Exclusive: true}
			return New(Config{}, node.Site, slog.New(slog.DiscardHandler)).locks, r
		}
		first, r := arrive("west/a")
		if err := first.Lock(t.Context(), r, nil); err != nil {
			t.Fatal(err)
		}
		second, r := arrive("west/b")
		brief, cancel := context.WithTimeout(t.Context(), 3*outageRTT/2)
		defer cancel()
		if second.Reclaim(brief, r) == nil {
			t.Fatal("the reclaim was not interrupted")
		}
		time.Sleep(time.Second)
		if err := second.Reclaim(t.Context(), r); err != nil {
			t.Errorf("its repetition: %v", err)
		}
	})
}
