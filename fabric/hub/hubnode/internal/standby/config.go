package standby

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
)

func (c *hubCopy) warnings() []string {
	if len(c.groups) == 0 || c.groups[0].At().Number == 0 {
		return nil
	}
	all := configWarnings(&c.cfg, c.groups[0].At().Leader)
	for _, g := range c.groups {
		for _, source := range g.sources() {
			allows := func(dir string) bool { return strings.HasPrefix(source+"/", strings.TrimRight(dir, "/")+"/") }
			if strings.HasPrefix(source, "/") && !slices.ContainsFunc(c.cfg.ImportDirs, allows) {
				all = append(all, fmt.Sprintf("files imported from %q will be unreadable: the standby's hub.import_dirs lacks it", source))
			}
		}
	}
	return all
}

// configWarnings compares a standby's config with what its hub expects. A difference may be meant, as behind a load balancer.
func configWarnings(own *config.Hub, hub replica.Leader) (all []string) {
	addr := cmp.Or(own.Advertise, own.Listen)
	name, port, _ := net.SplitHostPort(addr)
	wildcard := name == "" || net.ParseIP(name).IsUnspecified()
	if !strings.EqualFold(addr, hub.Standby) && !(wildcard && strings.HasSuffix(hub.Standby, ":"+port)) {
		all = append(all, fmt.Sprintf("spokes will dial %s, the hub's hub.standby.address, but the standby has %s", hub.Standby, addr))
	}
	if own.Lease.Duration != hub.Lease {
		all = append(all, fmt.Sprintf("hub.lease is %v at the hub, but %v at the standby", hub.Lease, own.Lease.Duration))
	}
	return all
}
