package portmap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// registerEvery is the time between checks of the registrations, which rpcbind may forget when it restarts.
const registerEvery = 5 * time.Second

// The procedures of rpcbind.
const (
	rpcbSet   = 1
	rpcbUnset = 2
	rpcbDump  = 4
)

// registration is an entry of rpcbind's table, without its address.
type registration struct {
	program, version uint32
	network          string
}

// Register keeps the programs, which are served at host, registered with the rpcbind at a Unix socket until ctx ends.
func (all Table) Register(ctx context.Context, socket string, host netip.Addr, log *slog.Logger) {
	want := all.registrations(host)
	for last := ""; ; {
		problem := ""
		if err := withRpcbind(ctx, socket, func(b rpcbind) error { return b.register(want) }); err != nil {
			problem = err.Error()
		}
		if problem != last && problem != "" && ctx.Err() == nil {
			log.Warn("nfs: not fully registered with rpcbind; will retry", "err", problem)
		}
		last = problem
		if !retry.Sleep(ctx, registerEvery) {
			// If rpcbind cannot be reached, the next start replaces what is left.
			withRpcbind(context.WithoutCancel(ctx), socket, func(b rpcbind) error { return b.withdraw(want) })
			return
		}
	}
}

// registrations returns the universal address of each program that is served on a listener.
func (all Table) registrations(host netip.Addr) map[registration]string {
	hosts := []netip.Addr{host}
	if host.IsUnspecified() && host.Is6() { // such a socket accepts IPv4 too
		hosts = append(hosts, netip.IPv4Unspecified())
	}
	addresses := map[registration]string{}
	for _, m := range all {
		for _, h := range hosts {
			addresses[registration{m.program, m.version, m.network(h)}] = universalAddress(h, m.port)
		}
	}
	return addresses
}

// rpcbind is a connection to the system's rpcbind.
type rpcbind struct {
	ctx   context.Context
	conn  net.Conn
	table map[registration]string // as it was at the start
}

func withRpcbind(ctx context.Context, socket string, use func(rpcbind) error) error {
	ctx, cancel := context.WithTimeout(ctx, rpc.CallbackTime)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	b := rpcbind{ctx: ctx, conn: conn, table: map[registration]string{}}
	list, err := b.call(rpcbDump, nil)
	if err != nil {
		return err
	}
	for list.Bool() {
		r := registration{list.Uint32(), list.Uint32(), list.Text()}
		b.table[r] = list.Text()
		list.Text() // the owner
	}
	if list.Bad {
		return rpc.ErrBadReply
	}
	return use(b)
}

func (b rpcbind) call(procedure uint32, args []byte) (*xdr.Decoder, error) {
	return rpc.OutgoingCall{Program: rpc.ProgramPortmap, Version: 3, Procedure: procedure, Args: args}.Exchange(b.ctx, b.conn)
}

func (b rpcbind) change(procedure uint32, r registration, address string) error {
	reply, err := b.call(procedure, rpcbArgs(r.program, r.version, r.network, address))
	if err == nil && !reply.Bool() {
		err = fmt.Errorf("rpcbind refused to change the entry of %s", programNames[r.program])
	}
	return err
}

var programNames = map[uint32]string{
	rpc.ProgramNFS: "nfs", rpc.ProgramMount: "mountd", rpc.ProgramNLM: "nlockmgr", rpc.ProgramNSM: "status",
}

// register adds what is missing, and replaces the entries of a server that is gone.
func (b rpcbind) register(want map[registration]string) error {
	var errs []error
	for _, program := range []uint32{rpc.ProgramNFS, rpc.ProgramMount, rpc.ProgramNLM, rpc.ProgramNSM} {
		if port := b.rival(program, want); port != 0 {
			errs = append(errs, fmt.Errorf("%s belongs to another server, on port %d", programNames[program], port))
			continue
		}
		for r, address := range want {
			old, taken := b.table[r]
			if r.program != program || old == address {
				continue
			}
			if taken {
				b.change(rpcbUnset, r, "") // if it fails, so does SET
			}
			if err := b.change(rpcbSet, r, address); err != nil {
				return err
			}
		}
	}
	return errors.Join(errs...)
}

// rival returns the port of another server that has registered a program and still accepts connections, or 0.
func (b rpcbind) rival(program uint32, want map[registration]string) uint16 {
	for r, address := range want {
		other := b.table[r]
		host, ok := hostOfUniversal(other)
		port := portOfUniversal(other)
		if r.program != program || !ok || port == portOfUniversal(address) || protocols[r.network] != ProtocolTCP {
			continue
		}
		dialer := net.Dialer{Timeout: connectTime}
		if conn, err := dialer.DialContext(b.ctx, "tcp", netip.AddrPortFrom(host, port).String()); err == nil {
			conn.Close()
			return port
		}
	}
	return 0
}

// withdraw removes the entries that are this server's.
func (b rpcbind) withdraw(want map[registration]string) error {
	var errs []error
	for r, address := range want {
		if b.table[r] == address {
			errs = append(errs, b.change(rpcbUnset, r, ""))
		}
	}
	return errors.Join(errs...)
}
