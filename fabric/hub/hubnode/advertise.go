package hubnode

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/spokefs/spokefs/fabric/config"
)

// addresses are those at which others dial a hub node. Neither has a wildcard host.
type addresses struct {
	spokes  string // "" if it is ambiguous, which a hub of one node tolerates until a token is requested
	cluster string // "" for a hub of one node
}

// advertise derives a node's addresses from its configuration and the addresses of its machine. The error explains
// an address that is ambiguous.
func advertise(c *config.Hub, machine []netip.Addr) (a addresses, err error) {
	if c.Cluster != "" {
		if a.cluster, err = replaceWildcard(cmp.Or(c.ClusterAdvertise, c.Cluster), machine); err != nil {
			return a, fmt.Errorf("hub.cluster = %q: %w: set it to the one that the other nodes dial", c.Cluster, err)
		}
		host, _, _ := net.SplitHostPort(a.cluster)
		if ip, err := netip.ParseAddr(host); err == nil && slices.Contains(machine, ip) {
			machine = []netip.Addr{ip}
		}
	}
	addr := cmp.Or(c.Advertise, c.Listen)
	if a.spokes, err = replaceWildcard(addr, machine); err != nil {
		return a, fmt.Errorf("spokes cannot dial %q: %w: set hub.advertise to the one that they should dial", addr, err)
	}
	return a, nil
}

func isWildcard(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
}

// replaceWildcard replaces a wildcard host by the machine's only address, preferring IPv4.
func replaceWildcard(addr string, machine []netip.Addr) (string, error) {
	if !isWildcard(addr) {
		return addr, nil
	}
	_, port, _ := net.SplitHostPort(addr)
	if v4 := slices.DeleteFunc(slices.Clone(machine), netip.Addr.Is6); len(v4) > 0 {
		machine = v4
	}
	switch len(machine) {
	case 0:
		return net.JoinHostPort("127.0.0.1", port), nil
	case 1:
		return net.JoinHostPort(machine[0].String(), port), nil
	}
	return "", fmt.Errorf("it is a wildcard, and this machine has the addresses %v", machine)
}
