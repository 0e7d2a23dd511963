package main

import (
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/fabric/system"
)

// portalOptions are the flags of a portal. Each has the name of its field in system.Portal, except Durable.
type portalOptions struct {
	Path            string   `help:"The subtree to export." default:"/"`
	Snapshot        string   `placeholder:"NAME" help:"Show the subtree as it is in this snapshot, read-only. Best for a data set that many nodes read. Default: the live tree."`
	ReadOnly        bool     `help:"Allow no changes."`
	Protocols       []string `help:"Protocols that may serve it: nfs, fuse, s3, smb, sftp, ftp, http. Default: all."`
	Clients         []string `help:"Addresses or networks that may mount it over NFS, such as 10.0.0.5 or 10.0.0.0/8. Default: loopback only."`
	NoRootSquash    bool     `help:"Treat user ID 0 of NFS clients as root."`
	SquashUID       uint32   `name:"squash-uid" placeholder:"ID" help:"The user that root becomes. Default: 65534."`
	SquashGID       uint32   `name:"squash-gid" placeholder:"ID" help:"The group that root becomes. Default: 65534."`
	PrivilegedPorts bool     `help:"Accept NFS calls only from source ports below 1024, so that ordinary users of a client cannot claim another user ID."`

	Durable keyword       `help:"Where data is when fsync returns. hub: in the bucket. spoke: only on that spoke's disk; if the spoke then becomes unreachable, other sites cannot use the file." enum:"hub,spoke" default:"hub"`
	HoldMax time.Duration `help:"With --durable=spoke: release a held file after this long, without its last writes, such as 1h. Default: hold it until the spoke is back."`
	StaleOK time.Duration `name:"stale-ok" help:"Let a spoke that has lost the hub serve possibly stale cached data for this long, such as 10m. Default: never."`

	FailAfter   time.Duration `help:"Fail requests (EIO, or 503 for S3) this long after the spoke's lease expires, such as 1m. By default FUSE and NFS block until the hub is back, and S3 fails after 5s."`
	SyncOnClose bool          `help:"Make close on a FUSE mount wait and report errors as fsync does."`
	OrphanHold  time.Duration `help:"Let NFS clients keep reading a removed or replaced file until they pause for this long, such as 60s. Default: they get ESTALE."`
	Delegations bool          `help:"Let NFS 4 clients open live files from their caches without asking. Not for databases."`

	Prefetch string `placeholder:"MODE" help:"How much spokes fetch ahead: off, frugal, balanced or eager. Default: each spoke's prefetch_mode."`
	Audit    bool   `help:"Record who opens, changes, deletes or is refused which path, at every site. 'spokefs accesses' shows it."`
	Umask    string `placeholder:"OCTAL" help:"Replace the clients' umask for what they create, in every protocol. With 002 or 007, a file's group can edit it. Default: each client's own, or 022."`
}

// apply sets the options of a portal: all of them, or with a command line only those that it has.
func (o *portalOptions) apply(p *system.Portal, line *kong.Context) error {
	protocols, err := parseProtocols(o.Protocols)
	if err != nil {
		return err
	}
	clients, err := parseClients(o.Clients)
	if err != nil {
		return err
	}
	parsed := map[string]any{
		"Path": path.Join("/", o.Path), "Protocols": protocols, "Clients": clients,
		"DurableAtSpoke": o.Durable == "spoke", "Prefetch": strings.ToLower(strings.TrimSpace(o.Prefetch)),
	}
	for field, value := range reflect.ValueOf(o).Elem().Fields() {
		if line != nil && !isGiven(line, value) {
			continue
		}
		name := strings.Replace(field.Name, "Durable", "DurableAtSpoke", 1)
		if v, ok := parsed[name]; ok {
			value = reflect.ValueOf(v)
		}
		reflect.ValueOf(p).Elem().FieldByName(name).Set(value)
		if name == "Snapshot" { // the hub looks the name up again
			p.SnapshotRoot, p.SnapshotTaken = 0, 0
		}
	}
	return nil
}

// isGiven reports whether the command line has the flag that is stored in a field.
func isGiven(line *kong.Context, field reflect.Value) bool {
	return slices.ContainsFunc(line.Path, func(p *kong.Path) bool {
		return p.Flag != nil && p.Flag.Target.Addr().Interface() == field.Addr().Interface()
	})
}
