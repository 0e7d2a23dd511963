package nfs

import (
	"fmt"
	"net/netip"
	"strings"
)

// The programs that portmap knows, beside programNLM and programNSM.
const (
	programPortmap = 100000
	programNFS     = 100003
	programMount   = 100005

	protocolTCP = 6
	protocolUDP = 17
)

// Ports are the TCP ports that portmap names; 0: not served.
type Ports struct {
	NFS   uint16
	Mount uint16
	// Status is the port of the status monitor, which is also served over UDP.
	Status uint16
	// NFS4 is the port of NFS version 4.
	NFS4 uint16
}

// mapping says where one version of a program is served.
type mapping struct{ program, version, protocol, port uint32 }

// network returns rpcbind's name for the mapping's protocol at an address.
func (m mapping) network(a netip.Addr) string {
	name := "tcp"
	if m.protocol == protocolUDP {
		name = "udp"
	}
	if a.Is6() {
		name += "6"
	}
	return name
}

// portmapper is the fixed list of what is served. Nothing can be registered from outside.
type portmapper []mapping

// newPortmapper lists the server's programs, and the portmapper itself on those of its ports that are not 0.
func newPortmapper(p Ports, tcp, udp uint16) (all portmapper) {
	for _, m := range []mapping{
		{programPortmap, 4, protocolTCP, uint32(tcp)}, {programPortmap, 3, protocolTCP, uint32(tcp)},
		{programPortmap, 2, protocolTCP, uint32(tcp)}, {programPortmap, 2, protocolUDP, uint32(udp)},
		{programNFS, 3, protocolTCP, uint32(p.NFS)}, {programMount, 3, protocolTCP, uint32(p.Mount)},
		{programNFS, 4, protocolTCP, uint32(p.NFS4)}, {programNLM, versionNLM, protocolTCP, uint32(p.NFS)},
		{programNSM, versionNSM, protocolTCP, uint32(p.Status)}, {programNSM, versionNSM, protocolUDP, uint32(p.Status)},
	} {
		if m.port != 0 {
			all = append(all, m)
		}
	}
	return all
}

// port returns the port of a program, or 0. Like other portmappers it does so for any version unless exact is
// set: tools learn from the program itself which versions it has.
func (all portmapper) port(program, version, protocol uint32, exact bool) uint32 {
	for _, m := range all {
		if m.program == program && m.protocol == protocol && (m.version == version || !exact) {
			return m.port
		}
	}
	return 0
}

// answer appends the reply to one request (RFC 1833). ok is false if there is nobody to answer. local is the
// address that the client connected to. Versions 3 and 4 need it, so datagrams, which have none, get version 2 only.
func (all portmapper) answer(b, record []byte, local netip.Addr) (reply []byte, ok bool) {
	newest := uint32(2)
	if local.IsValid() {
		newest = 4
	}
	c, err := parseCall(record)
	switch {
	case err != nil:
		return appendRefused(b, c.xid, err)
	case c.program != programPortmap:
		return appendAccepted(b, c.xid, acceptProgUnavail), true
	case c.version < 2 || c.version > newest:
		return appendMismatch(b, c.xid, 2, newest), true
	}
	in, out := dec{p: c.args}, enc{appendAccepted(b, c.xid, acceptSuccess)}
	switch v2 := c.version == 2; {
	case c.procedure == 0: // NULL
	case c.procedure == 3 && v2: // GETPORT
		program, version, protocol, _ := in.u32(), in.u32(), in.u32(), in.u32()
		out.u32(all.port(program, version, protocol, false))
	case c.procedure == 3, c.procedure == 9 && c.version == 4: // GETADDR, GETVERSADDR
		program, version, network, dialed := in.u32(), in.u32(), in.name(), in.name()
		port := all.port(program, version, protocols[network], c.procedure == 9)
		a, ok := hostOfUniversal(dialed)
		switch { // behind NAT, only the client knows the address and port at which it reaches us
		case !ok || a.IsUnspecified():
			out.name(universalAddress(local, port))
		case program == programPortmap && port != 0:
			out.name(dialed)
		default:
			out.name(universalAddress(a, port))
		}
	case c.procedure == 4: // DUMP
		all.dump(&out, v2, local)
	default:
		return appendAccepted(b, c.xid, acceptProcUnavail), true
	}
	if in.bad {
		return appendAccepted(b, c.xid, acceptGarbageArgs), true
	}
	return out.p, true
}

// protocols maps rpcbind's network names. An empty one stands for that of the request.
var protocols = map[string]uint32{"": protocolTCP, "tcp": protocolTCP, "tcp6": protocolTCP, "udp": protocolUDP, "udp6": protocolUDP}

func (all portmapper) dump(out *enc, v2 bool, local netip.Addr) {
	for _, m := range all {
		out.p = appendWords(out.p, 1, m.program, m.version)
		if v2 {
			out.p = appendWords(out.p, m.protocol, m.port)
			continue
		}
		out.name(m.network(local))
		out.name(universalAddress(local, m.port))
		out.name("spokefs")
	}
	out.u32(0)
}

// universalAddress is rpcbind's form of an address and port. It is empty for port 0.
func universalAddress(a netip.Addr, port uint32) string {
	if port == 0 {
		return ""
	}
	return fmt.Sprintf("%s.%d.%d", a.WithZone(""), port>>8, port&0xff)
}

// hostOfUniversal returns the address of a universal address, without its port.
func hostOfUniversal(s string) (netip.Addr, bool) {
	for range 2 {
		s = s[:max(strings.LastIndexByte(s, '.'), 0)]
	}
	a, err := netip.ParseAddr(s)
	return a, err == nil
}
