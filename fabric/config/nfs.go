package config

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// NFS configures the NFS front end.
type NFS struct {
	// Listen is the address for NFS, MOUNT and locks. Default: NFS is off.
	Listen string `toml:"listen" type:"address"`
	// Portmap is the address of a port mapper of the spoke's own, TCP and UDP, for a machine without rpcbind. NFS 3 clients
	// need one of the two on port 111 to take locks, and to mount without port options. Default: off.
	Portmap string `toml:"portmap" type:"address"`
	// Rpcbind says whether to register with the system's rpcbind: "on", "off" or "auto". "auto" registers if listen has
	// port 2049 on an address other than loopback, and portmap is not set. Default: "auto".
	Rpcbind string `toml:"rpcbind"`
	// Groups says where a caller's supplementary groups come from: "client" takes the 16 at most that a call carries,
	// and "server" looks the user up on this machine. Default: "client".
	Groups string `toml:"groups"`
	// UnprivilegedClients are the networks, such as "10.0.0.0/8", whose user IDs are believed from any source port. Every user
	// there can then act as any other. Default: none.
	UnprivilegedClients []netip.Prefix `toml:"unprivileged_clients" type:"list of networks"`
	// LockGrace is how long clients have to reclaim their locks after a restart. Default: 45s.
	LockGrace Duration `toml:"lock_grace"`
	// MaxVersion is 4 to serve NFS 3, 4.1 and 4.2, or 3 to serve only NFS 3. Default: 4.
	MaxVersion int `toml:"max_version"`
	// Lease is how long a silent NFS 4 client keeps its locks. Default: 45s.
	Lease Duration `toml:"lease"`
	// Delegations says which files NFS 4 clients may open from their caches without asking: "off", those in "snapshots",
	// also those of "read-only" portals, or "all". Every value but "off" includes the portals that have --delegations.
	// Default: "snapshots".
	Delegations string `toml:"delegations"`
}

func (c NFS) validate() error {
	errs := []error{checkAddress("spoke.nfs.listen", c.Listen, false), checkAddress("spoke.nfs.portmap", c.Portmap, false)}
	if !slices.Contains([]string{"", "auto", "on", "off"}, c.Rpcbind) {
		errs = append(errs, fmt.Errorf(`spoke.nfs.rpcbind must be "on", "off" or "auto", not %q`, c.Rpcbind))
	}
	if !slices.Contains([]string{"", "client", "server"}, c.Groups) {
		errs = append(errs, fmt.Errorf(`spoke.nfs.groups must be "client" or "server", not %q`, c.Groups))
	}
	if d := c.LockGrace.Duration; d != 0 && (d < time.Second || d > 10*time.Minute) {
		errs = append(errs, fmt.Errorf("spoke.nfs.lock_grace must be between 1s and 10m, not %v", d))
	}
	if !slices.Contains([]int{0, 3, 4}, c.MaxVersion) {
		errs = append(errs, fmt.Errorf("spoke.nfs.max_version must be 3 or 4, not %d", c.MaxVersion))
	}
	if d := c.Lease.Duration; d != 0 && (d < 10*time.Second || d > 10*time.Minute) {
		errs = append(errs, fmt.Errorf("spoke.nfs.lease must be between 10s and 10m, not %v", d))
	}
	if !slices.Contains([]string{"", "off", "snapshots", "read-only", "all"}, c.Delegations) {
		errs = append(errs, fmt.Errorf(`spoke.nfs.delegations must be "off", "snapshots", "read-only" or "all", not %q`, c.Delegations))
	}
	return errors.Join(errs...)
}
