package nfs

import (
	"context"
	"net"
	"net/netip"

	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
)

// The network status monitor, by which clients and servers tell each other that they have restarted. Its other
// procedures are for a lock manager on the same machine, which here is in the same process.
const (
	programNSM = 100024
	versionNSM = 1

	nsmStat   = 1
	nsmNotify = 6
)

// nsm answers the status monitor's protocol.
func (s *Server) nsm(_ context.Context, r *request) uint32 {
	switch r.proc {
	case 0:
	case nsmStat:
		r.out.p = appendWords(r.out.p, 0, s.locks.State())
	case nsmNotify:
		name, boot := r.in.opaque(maxNetobj), r.in.u32()
		if r.in.bad {
			return acceptGarbageArgs
		}
		s.locks.Rebooted(r.from, string(name), boot)
	default:
		return acceptProcUnavail
	}
	return acceptSuccess
}

// ServeStatus answers the status monitor's protocol over UDP, which is how clients announce a restart, until ctx ends.
// udp must have the port number of the NFS listener.
func (s *Server) ServeStatus(ctx context.Context, udp net.PacketConn) error {
	all := programs{programNSM: {versionNSM, versionNSM, s.nsm}}
	return packets(ctx, udp, func(out, in []byte, from netip.Addr) ([]byte, bool) {
		r := request{s: s, from: from, out: enc{out}}
		if !r.run(ctx, in, all) {
			return nil, false
		}
		return r.out.p[markSize:], true
	})
}

// notifyRestart tells a client's status monitor that the server has restarted. The server is named by the address
// that the client used, which the client can match whatever name it has mounted.
func (s *Server) notifyRestart(ctx context.Context, p lockmgr.Peer, state uint32) error {
	var args enc
	args.name(p.Server.WithZone("").String())
	args.u32(state)
	_, err := s.callClient(ctx, p, rpcCall{program: programNSM, version: versionNSM, procedure: nsmNotify, args: args.p})
	return err
}
