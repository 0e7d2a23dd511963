package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spoke/site/nfspeers"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/protocols/nfs"
	"github.com/spokefs/spokefs/storage/disk"
)

// startNFS serves NFS, MOUNT and locks on one port, and makes that port known as configured.
func (p *Process) startNFS(spoke config.Spoke) error {
	cfg, f := spoke.NFS, p.frontEnds
	locks := &lockNode{node: p.spoke}
	if cfg.Listen == "" {
		f.run("NFS", locks.releaseAbandoned)
		return nil
	}
	l, status, err := listenTCPAndUDP(cfg.Listen)
	if err != nil {
		return fmt.Errorf("nfs: %w", err)
	}
	server := nfs.Config{
		Meter: f.meter, RootNode: rootNode{p.spoke}, LockNode: locks, ClientHub: clientHub{p.spoke}, LockGrace: cfg.LockGrace.Duration,
		MaxVersion: cfg.MaxVersion, Lease: cfg.Lease.Duration, Delegations: cfg.Delegations, Memory: budget.Divide(Host(p.log).Memory).NFS,
		LocalGroups: systemGroups{}, UnprivilegedClients: cfg.UnprivilegedClients,
	}
	if cfg.Groups == "server" {
		server.Groups = systemGroups{}
	}
	if p.remote != nil && p.remote.Peers() != nil {
		p.nfs.peers = nfspeers.New(p.remote.Peers(), nfsNode{p.remote, &p.nfs}, f.log)
		server.Siblings = p.nfs.peers
	}
	s := nfs.New(server, f.mountable, f.log)
	p.nfs.server = s
	if p.nfs.peers != nil {
		forwarded := p.nfs.peers.Serve(s.GiveOrphans)
		f.run("NFS for other nodes", func(ctx context.Context) error { return s.ServeForwarded(ctx, forwarded) })
	}
	f.run("NFS", func(ctx context.Context) error { return s.Serve(ctx, l) })
	f.run("NFS status monitor", func(ctx context.Context) error { return s.ServeStatus(ctx, status) })
	note := "NFS v3, v4.1, v4.2 and MOUNT" // the console looks for "v4"
	if cfg.MaxVersion == 3 {
		note = "NFS v3 and MOUNT"
	}
	f.addEndpoint(admin.Endpoint{Protocol: "nfs", Address: l.Addr().String(), Note: note})
	addr := l.Addr().(*net.TCPAddr).AddrPort()
	if usesRpcbind(cfg, addr) {
		f.run("rpcbind", func(ctx context.Context) error { s.Register(ctx, nfs.RpcbindSocket, addr); return nil })
	}
	if cfg.Portmap == "" {
		return nil
	}
	tcp, udp, err := listenTCPAndUDP(cfg.Portmap)
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf(`portmap: %w; if this machine runs rpcbind, replace spoke.nfs.portmap by rpcbind = "on"`, err)
	}
	if err != nil {
		return fmt.Errorf("portmap: %w", err)
	}
	f.run("portmap", func(ctx context.Context) error { return s.ServePortmap(ctx, tcp, udp, int(addr.Port())) })
	f.addEndpoint(admin.Endpoint{Protocol: "portmap", Address: tcp.Addr().String()})
	return nil
}

// rootsFile, in the data directory, lists the handles of the portals' roots that NFS clients have used.
const rootsFile = "nfs-roots"

// rootNode is the RootNode of nfs.Config.
type rootNode struct{ node *spokenode.Node }

func (n rootNode) DirOf(portal string) string  { return n.node.Site.DirOf(portal) }
func (n rootNode) LoadRoots() ([]byte, error)  { return disk.ReadFile(n.node.Dir(), rootsFile) }
func (n rootNode) SaveRoots(list []byte) error { return disk.WriteFile(n.node.Dir(), rootsFile, list) }

// staleMounts describes the portals whose NFS clients have lost the directory that they mounted.
func (n *nfsFront) staleMounts() (problems []string) {
	if n.server == nil {
		return nil
	}
	stale := n.server.StaleMounts()
	for _, portal := range slices.Sorted(maps.Keys(stale)) {
		problems = append(problems, fmt.Sprintf("NFS mounts of portal %s fail at %v (%d clients in all), because their directory "+
			"was removed: restore it, and if they still fail, mount it again there", portal, stale[portal][0], len(stale[portal])))
	}
	return problems
}

// usesRpcbind reports whether a server on an address registers with the system's rpcbind. By default only the one that
// is evidently the machine's NFS server does.
func usesRpcbind(cfg config.NFS, addr netip.AddrPort) bool {
	if cfg.Rpcbind == "on" || cfg.Rpcbind == "off" {
		return cfg.Rpcbind == "on"
	}
	return cfg.Portmap == "" && addr.Port() == 2049 && !addr.Addr().Unmap().IsLoopback()
}

// listenTCPAndUDP listens on the same port for both. For port 0 it finds one that is free for both.
func listenTCPAndUDP(addr string) (net.Listener, net.PacketConn, error) {
	_, port, _ := net.SplitHostPort(addr)
	for attempt := 1; ; attempt++ {
		tcp, err := net.Listen("tcp", addr)
		if err != nil {
			return nil, nil, err
		}
		udp, err := net.ListenPacket("udp", tcp.Addr().String())
		if err == nil {
			return tcp, udp, nil
		}
		tcp.Close()
		if port != "0" || attempt == 16 {
			return nil, nil, err
		}
	}
}
