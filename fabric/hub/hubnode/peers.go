package hubnode

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/identity"
)

// peers reaches the hub's other nodes.
type peers struct {
	mux  *consensus.Mux
	addr string // at which the other nodes dial this one

	spokeAddr string // at which spokes dial this node
	dial      host.Dialer
	contacts  contacts
	joins     joins
}

// advertisedListener reports the address that other nodes dial. Raft tells followers to reach their leader there.
type advertisedListener struct {
	net.Listener
	addr advertisedAddr
}

func (l advertisedListener) Addr() net.Addr { return l.addr }

type advertisedAddr string

func (advertisedAddr) Network() string  { return "tcp" }
func (a advertisedAddr) String() string { return string(a) }

// openPeers listens for the hub's other nodes.
func openPeers(ca *identity.CA, cfg *config.Hub, h host.Host) (*peers, error) {
	addrs, err := advertise(cfg, h.Addrs())
	if err != nil {
		return nil, err
	}
	name, _, err := net.SplitHostPort(addrs.cluster)
	if err != nil {
		return nil, fmt.Errorf("hub.cluster: %w", err)
	}
	conf, err := identity.HubTLS(ca, name)
	if err != nil {
		return nil, err
	}
	l, err := h.Listen(cfg.Cluster)
	if err != nil {
		return nil, fmt.Errorf("hub.cluster: %w", err)
	}
	if !isWildcard(cfg.Cluster) && cfg.ClusterAdvertise == "" {
		addrs.cluster = l.Addr().String()
	}
	l = advertisedListener{l, advertisedAddr(addrs.cluster)}
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		raw, err := h.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		conn := tls.Client(raw, conf)
		if err := conn.HandshakeContext(ctx); err != nil {
			raw.Close()
			return nil, err
		}
		return conn, nil
	}
	return &peers{
		addr: addrs.cluster, spokeAddr: addrs.spokes, mux: consensus.NewMux(tls.NewListener(l, conf), dial),
		dial: dial, contacts: contacts{byAddr: map[string]contact{}},
	}, nil
}
