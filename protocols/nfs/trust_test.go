package nfs

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// between is a connection with chosen addresses.
type between struct {
	net.Conn
	client, server netip.AddrPort
}

func (c between) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.client) }
func (c between) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.server) }

type machineGroups struct{}

func (machineGroups) GroupsOf(_ context.Context, uid uint32) ([]uint32, error) {
	switch uid {
	case 2001:
		return []uint32{100, 200}, nil
	case 2003:
		return nil, errors.New("the directory is down")
	}
	return nil, fabric.NotExist
}

// The outcomes of a mount.
const mountOK, mountDenied, notBelieved = "mounted", "denied", "not believed"

// mountFrom sends MNT with a uid, a gid and further groups, or without credentials, to a server that runs as user 5000.
// On its machine a socket's owner is its port, but for root's 4000 and the closed 4001. Ports from 800 on are open to all.
func mountFrom(t *testing.T, client, path string, ids ...uint32) (outcome, log string) {
	store := memfs.New(0o755, time.Now)
	p := store.Show("data", fabric.RootIno, fabric.Policy{Clients: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}})
	root := p.As(fabric.Root())
	for name, mode := range map[string]uint16{"private": 0o700, "open": 0o755} {
		dir, _, err := root.Make(t.Context(), root.Root(), name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: mode})
		if err == nil {
			_, _, err = root.Make(t.Context(), dir.Ino, "sub", fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	j := newJudge(Config{LocalGroups: machineGroups{}, UnprivilegedClients: []netip.Prefix{netip.MustParsePrefix("10.9.0.0/16")}})
	j.self, j.firstLocalPort = 5000, 800
	j.ownerOf = func(client, _ netip.AddrPort) (uint32, error) {
		switch client.Port() {
		case 4000:
			return 0, nil
		case 4001:
			return 0, errNoSocket
		}
		return uint32(client.Port()), nil
	}
	var logged bytes.Buffer
	s := New(Config{}, store, slog.New(slog.DiscardHandler))
	cfg := s.cfg.rpcConfig()
	cfg.Trust = j.trust
	near, far := net.Pipe()
	conn, served := between{far, netip.MustParseAddrPort(client), netip.MustParseAddrPort("10.0.0.1:2049")}, make(chan struct{})
	go func() {
		defer close(served)
		rpc.NewServer(cfg, slog.New(slog.NewTextHandler(&logged, nil))).Serve(t.Context(), conn, conn.client.Addr(), s.answerer())
	}()
	cred := be(rpc.AuthNone, 0)
	if len(ids) > 0 {
		cred = sys(slices.Concat(be(0, 0, ids[0], ids[1], uint32(len(ids)-2)), be(ids[2:]...)))
	}
	var args xdr.Encoder
	args.Text(path)
	call := slices.Concat(be(1, 0, 2, rpc.ProgramMount, 3, procedureMount), cred, be(0, 0), args.Buf)
	go near.Write(append(be(uint32(len(call))|1<<31), call...))
	reply := make([]byte, 256)
	n, err := near.Read(reply)
	near.Close()
	<-served
	switch reply = reply[:n]; {
	case err != nil:
		t.Fatal(err)
	case bytes.HasSuffix(reply, be(1, 1, 1, 5)):
		return notBelieved, logged.String()
	case binary.BigEndian.Uint32(reply[28:]) != 0:
		return mountDenied, logged.String()
	}
	return mountOK, logged.String()
}

func TestOnlyAClientsRootCanClaimAnyID(t *testing.T) {
	for name, c := range map[string]struct {
		client, path string
		ids          []uint32
		want         string
	}{
		"a remote kernel":                 {"10.0.0.2:1023", "/data/private/sub", []uint32{0, 0}, mountOK},
		"a remote user":                   {"10.0.0.2:2001", "/data", []uint32{2001, 100}, notBelieved},
		"a remote user without IDs":       {"10.0.0.2:2001", "/data", nil, notBelieved},
		"an exempt network":               {"10.9.0.2:2001", "/data", []uint32{7, 7}, mountOK},
		"the local kernel":                {"127.0.0.1:700", "/data/private/sub", []uint32{0, 0}, mountOK},
		"a low port that all may bind":    {"127.0.0.1:900", "/data", []uint32{0, 0}, notBelieved},
		"local root":                      {"127.0.0.1:4000", "/data", []uint32{7, 7}, mountOK},
		"the server's user":               {"127.0.0.1:5000", "/data", []uint32{0, 0}, mountOK},
		"a socket that is closed":         {"127.0.0.1:4001", "/data", []uint32{0, 0}, notBelieved},
		"a user's own IDs":                {"127.0.0.1:2001", "/data/open/sub", []uint32{2001, 100, 200}, mountOK},
		"at the machine's address":        {"10.0.0.1:2001", "/data", []uint32{2001, 100}, mountOK},
		"a user without IDs":              {"127.0.0.1:2001", "/data", nil, mountOK},
		"past a private directory":        {"127.0.0.1:2001", "/data/private/sub", []uint32{2001, 100}, mountDenied},
		"another user":                    {"127.0.0.1:2001", "/data", []uint32{2002, 100}, notBelieved},
		"root":                            {"127.0.0.1:2001", "/data", []uint32{0, 100}, notBelieved},
		"another group":                   {"127.0.0.1:2001", "/data", []uint32{2001, 300}, notBelieved},
		"another further group":           {"127.0.0.1:2001", "/data", []uint32{2001, 100, 300}, notBelieved},
		"a user without an account":       {"127.0.0.1:2002", "/data", []uint32{2002, 2002}, mountOK},
		"and in a group":                  {"127.0.0.1:2002", "/data", []uint32{2002, 100}, notBelieved},
		"a user whose groups are unknown": {"127.0.0.1:2003", "/data", []uint32{2003, 2003}, notBelieved},
	} {
		got, log := mountFrom(t, c.client, c.path, c.ids...)
		if got != c.want || strings.Contains(log, "spoke.nfs.unprivileged_clients") != (c.want == notBelieved) {
			t.Errorf("%s: %s, want %s; the log has %q", name, got, c.want, log)
		}
	}
}

func TestASocketHasAnOwnerOnlyWhileItIsOpen(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	client, server := plainAddr(c.LocalAddr().(*net.TCPAddr).AddrPort()), plainAddr(l.Addr().(*net.TCPAddr).AddrPort())
	if uid, err := socketOwner(client, server); err != nil || int(uid) != os.Geteuid() {
		t.Errorf("an open socket has the owner %d: %v", uid, err)
	}
	c.Close()
	if uid, err := socketOwner(client, server); err != errNoSocket {
		t.Errorf("a closed socket has the owner %d: %v", uid, err)
	}
}
