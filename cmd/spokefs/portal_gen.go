// Code generated from cmd/spokefs/control/portalopts by 'make generate'. DO NOT EDIT.

package main

import (
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric/system"
)

// portalOptions are the flags of a portal. Each has the name of its field in the REST type.
type portalOptions struct {
	Path            string        `name:"path" help:"The subtree to export." default:"/"`
	ReadOnly        bool          `name:"read-only" help:"Allow no changes."`
	Protocols       []string      `name:"protocols" help:"Protocols that may serve it: nfs, fuse, s3, smb, sftp, ftp, http, or all, which is the default."`
	Clients         []string      `name:"clients" help:"Addresses or networks that may mount it over NFS, such as 10.0.0.5 or 10.0.0.0/8. Default: loopback only." clears:"create update"`
	NoRootSquash    bool          `name:"no-root-squash" help:"Treat user ID 0 of NFS clients as root."`
	PrivilegedPorts bool          `name:"privileged-ports" help:"Accept NFS calls only from source ports below 1024, also from a spoke's own machine and its unprivileged_clients."`
	SquashUID       uint32        `name:"squash-uid" help:"The user that root becomes. Default: 65534." placeholder:"ID"`
	SquashGID       uint32        `name:"squash-gid" help:"The group that root becomes. Default: 65534." placeholder:"ID"`
	Durable         keyword       `name:"durable" help:"Where data is when fsync returns. hub: in the bucket. spoke: only on that spoke's disk; if the spoke then becomes unreachable, other sites cannot use the file." enum:"hub,spoke" default:"hub"`
	HoldMax         time.Duration `name:"hold-max" help:"With --durable=spoke: release a held file after this long, without its last writes, such as 1h. Default: hold it until the spoke is back."`
	StaleOK         time.Duration `name:"stale-ok" help:"Let a spoke that has lost the hub serve possibly stale cached data for this long, such as 10m. Default: never."`
	SyncOnClose     bool          `name:"sync-on-close" help:"Make close on a FUSE mount wait and report errors as fsync does."`
	OrphanHold      time.Duration `name:"orphan-hold" help:"Let NFS clients keep reading a removed or replaced file until they pause for this long, such as 60s. Default: they get ESTALE."`
	FailAfter       time.Duration `name:"fail-after" help:"Fail requests (EIO, or 503 for S3) this long after the spoke's lease expires, such as 1m. By default FUSE and NFS block until the hub is back, and S3 fails after 5s."`
	Prefetch        string        `name:"prefetch" help:"How much spokes fetch ahead: off, frugal, balanced or eager. Default: each spoke's prefetch_mode." clears:"update" placeholder:"MODE"`
	Audit           bool          `name:"audit" help:"Record who opens, changes, deletes or is refused which path, at every site. 'spokefs accesses' shows it."`
	Delegations     bool          `name:"delegations" help:"Let NFS 4 clients open live files from their caches without asking. Not for databases."`
	Umask           string        `name:"umask" help:"Replace the clients' umask for what they create, in every protocol. With 002 or 007, a file's group can edit it. Default: each client's own, or 022." clears:"update" placeholder:"OCTAL"`
	Snapshot        string        `name:"snapshot" help:"Show the subtree as it is in this snapshot, read-only. Best for a data set that many nodes read. Default: the live tree." clears:"update" placeholder:"NAME"`
}

func portalJSON(p system.Portal) object {
	return object{
		"name":             p.Name,
		"namespace":        p.Namespace,
		"path":             p.Path,
		"read_only":        p.ReadOnly,
		"protocols":        orEmpty(p.Protocols),
		"clients":          orEmpty(p.Clients),
		"no_root_squash":   p.NoRootSquash,
		"privileged_ports": p.PrivilegedPorts,
		"squash_uid":       p.SquashUID,
		"squash_gid":       p.SquashGID,
		"durable":          map[bool]string{false: "hub", true: "spoke"}[p.DurableAtSpoke],
		"hold_max_ns":      p.HoldMax,
		"stale_ok_ns":      p.StaleOK,
		"sync_on_close":    p.SyncOnClose,
		"orphan_hold_ns":   p.OrphanHold,
		"fail_after_ns":    p.FailAfter,
		"prefetch":         p.Prefetch,
		"audit":            p.Audit,
		"delegations":      p.Delegations,
		"umask":            p.Umask,
		"snapshot":         p.Snapshot,
	}
}

// portalModes returns the options that 'portal list' shows after "rw" or "ro".
func portalModes(p system.Portal) (modes []string) {
	if p.PrivilegedPorts {
		modes = append(modes, "privileged-ports")
	}
	if p.DurableAtSpoke {
		modes = append(modes, "durable=spoke")
	}
	if p.HoldMax != 0 {
		modes = append(modes, fmt.Sprint("hold-max=", p.HoldMax))
	}
	if p.StaleOK != 0 {
		modes = append(modes, fmt.Sprint("stale-ok=", p.StaleOK))
	}
	if p.SyncOnClose {
		modes = append(modes, "sync-on-close")
	}
	if p.OrphanHold != 0 {
		modes = append(modes, fmt.Sprint("orphan-hold=", p.OrphanHold))
	}
	if p.FailAfter != 0 {
		modes = append(modes, fmt.Sprint("fail-after=", p.FailAfter))
	}
	if p.Prefetch != "" {
		modes = append(modes, fmt.Sprint("prefetch=", p.Prefetch))
	}
	if p.Audit {
		modes = append(modes, "audit")
	}
	if p.Delegations {
		modes = append(modes, "delegations")
	}
	if p.Umask != "" {
		modes = append(modes, fmt.Sprint("umask=", p.Umask))
	}
	if p.Snapshot != "" {
		modes = append(modes, fmt.Sprint("snapshot=", p.Snapshot))
	}
	return modes
}
