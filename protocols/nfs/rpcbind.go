package nfs

import (
	"context"
	"net"
	"net/netip"
	"sync"
)

// ServePortmap answers portmap and rpcbind lookups on tcp and udp, either of which may be nil, until ctx
// ends. mount.nfs without port options asks it for NFS, MOUNT, NLM and NSM, which are all on nfsPort.
// Nothing can be registered with it.
func (s *Server) ServePortmap(ctx context.Context, tcp net.Listener, udp net.PacketConn, nfsPort int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var tcpPort, udpPort uint16
	if tcp != nil {
		tcpPort = portOf(tcp.Addr())
	}
	if udp != nil {
		udpPort = portOf(udp.LocalAddr())
	}
	p := newPortmapper(s.onePort(nfsPort), tcpPort, udpPort)
	var errTCP, errUDP error
	var done sync.WaitGroup
	if tcp != nil {
		done.Go(func() {
			defer cancel()
			errTCP = s.listen(ctx, tcp, func(_ context.Context, r *request, record []byte) bool {
				reply, ok := p.answer(append(r.out.p[:0], zeros[:markSize]...), record, addrOf(r.conn.net.LocalAddr()))
				r.out.p = reply
				return ok
			})
		})
	}
	if udp != nil {
		done.Go(func() {
			defer cancel()
			errUDP = packets(ctx, udp, func(out, in []byte, _ netip.Addr) ([]byte, bool) { return p.answer(out, in, netip.Addr{}) })
		})
	}
	done.Wait()
	if errTCP != nil {
		return errTCP
	}
	return errUDP
}

func (s *Server) onePort(port int) Ports {
	p := Ports{NFS: uint16(port), Mount: uint16(port), Status: uint16(port)}
	if s.cfg.MaxVersion >= 4 {
		p.NFS4 = p.NFS
	}
	return p
}

func portOf(a net.Addr) uint16 {
	p, _ := netip.ParseAddrPort(a.String())
	return p.Port()
}

// packets answers datagrams, one after the other: the answers need no I/O.
func packets(ctx context.Context, udp net.PacketConn, answer func(out, in []byte, from netip.Addr) ([]byte, bool)) error {
	stop := context.AfterFunc(ctx, func() { udp.Close() })
	defer stop()
	defer udp.Close()
	in := make([]byte, 2048)
	out := make([]byte, 0, 256)
	for {
		n, from, err := udp.ReadFrom(in)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		if reply, ok := answer(out, in[:n], addrOf(from)); ok {
			udp.WriteTo(reply, from) // a lost answer is asked for again
		}
	}
}
