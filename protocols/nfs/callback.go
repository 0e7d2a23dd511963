package nfs

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
)

// callbackTime bounds a call to a client or to rpcbind, with the lookup of its port.
const callbackTime = 10 * time.Second

// connectTime bounds connecting to a client, whose firewall may drop the packets.
const connectTime = 3 * time.Second

// maxReply is the longest reply that is accepted, bytes. It has room for rpcbind's table.
const maxReply = 64 << 10

var errBadReply = errors.New("malformed RPC reply")

// rpcCall is a call that the server makes.
type rpcCall struct {
	program, version, procedure uint32
	args                        []byte
	oneWay                      bool // there may be no reply
}

// exchange sends the call on a connection, and returns its results.
func (c rpcCall) exchange(ctx context.Context, conn net.Conn) (*dec, error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	xid := rand.Uint32()
	p := append(appendWords(nil, 0, xid, 0, 2, c.program, c.version, c.procedure, authNone, 0, authNone, 0), c.args...)
	binary.BigEndian.PutUint32(p, uint32(len(p)-markSize)|1<<31)
	if _, err := conn.Write(p); err != nil || c.oneWay {
		return nil, err
	}
	record, err := newRecordReader(conn, Config{MaxRecord: maxReply}).next(nil)
	if err != nil {
		return nil, err
	}
	reply, err := parseReply(record, xid)
	if err != nil {
		return nil, fmt.Errorf("procedure %d of program %d: %w", c.procedure, c.program, err)
	}
	return reply, nil
}

// parseReply returns the results in the reply to a call.
func parseReply(record []byte, xid uint32) (*dec, error) {
	reply := &dec{p: record}
	if reply.u32() != xid || reply.u32() != 1 {
		return nil, errBadReply
	}
	denied := reply.u32() != 0
	reply.u32()
	reply.opaque(maxAuthBody)
	if state := reply.u32(); denied || reply.bad || state != acceptSuccess {
		return nil, errors.New("the call was refused")
	}
	return reply, nil
}

// callClient makes a call to a client, at the TCP port that its port mapper names.
func (s *Server) callClient(ctx context.Context, p lockmgr.Peer, c rpcCall) (*dec, error) {
	ctx, cancel := context.WithTimeout(ctx, callbackTime)
	defer cancel()
	port, err := s.clientPort(ctx, p, c.program, c.version)
	if err != nil {
		return nil, fmt.Errorf("asking the client's port mapper: %w", err)
	}
	return callPort(ctx, p, port, c)
}

func (s *Server) clientPort(ctx context.Context, p lockmgr.Peer, program, version uint32) (port uint16, err error) {
	const lookUp = 3 // GETPORT in version 2, which is for IPv4 only, and GETADDR in version 3
	c := rpcCall{program: programPortmap, version: 2, procedure: lookUp, args: appendWords(nil, program, version, protocolTCP, 0)}
	if p.Addr.Is6() {
		c.version, c.args = 3, rpcbArgs(program, version, "tcp6", "")
	}
	reply, err := callPort(ctx, p, uint16(s.cfg.ClientPortmap), c)
	switch {
	case err != nil:
		return 0, err
	case p.Addr.Is6():
		port = portOfUniversal(reply.name())
	default:
		port = uint16(reply.u32())
	}
	if port == 0 {
		return 0, fmt.Errorf("program %d is not registered", program)
	}
	return port, nil
}

// callPort calls from the address that the client uses for the server, by which it recognizes the caller.
func callPort(ctx context.Context, p lockmgr.Peer, port uint16, c rpcCall) (*dec, error) {
	dialer := net.Dialer{Timeout: connectTime}
	if p.Server.IsValid() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(p.Server, 0))
	}
	conn, err := dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(p.Addr, port).String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if !c.oneWay {
		conn.(*net.TCPConn).SetLinger(0) // a busy lock would otherwise use up the ports in TIME_WAIT
	}
	return c.exchange(ctx, conn)
}

// rpcbArgs encodes the argument of rpcbind's SET, UNSET and GETADDR.
func rpcbArgs(program, version uint32, network, address string) []byte {
	e := enc{appendWords(nil, program, version)}
	e.name(network)
	e.name(address)
	e.name("spokefs")
	return e.p
}

// portOfUniversal returns the port of a universal address, or 0.
func portOfUniversal(s string) uint16 {
	parts := strings.Split(s, ".")
	if len(parts) < 3 {
		return 0
	}
	high, errHigh := strconv.ParseUint(parts[len(parts)-2], 10, 8)
	low, errLow := strconv.ParseUint(parts[len(parts)-1], 10, 8)
	if errHigh != nil || errLow != nil {
		return 0
	}
	return uint16(high<<8 | low)
}
