package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

type portalCmd struct {
	Create portalCreate `cmd:"" help:"Create a portal, or replace its options."`
	List   portalList   `cmd:"" help:"List the portals."`
	Remove portalRemove `cmd:"" help:"Remove a portal; its files stay in the namespace."`
}

type portalCreate struct {
	target
	output
	Name            string   `arg:"" help:"Also the name of its S3 bucket: 3 to 63 characters from a-z, 0-9 and -."`
	Namespace       string   `help:"The namespace to export." required:""`
	Path            string   `help:"The subtree to export." default:"/"`
	ReadOnly        bool     `help:"Allow no changes."`
	Protocols       []string `help:"Protocols that may serve it: nfs, fuse, s3, smb, sftp, ftp, http. Default: all."`
	Clients         []string `help:"Addresses or networks that may mount it over NFS, such as 10.0.0.5 or 10.0.0.0/8. Default: loopback only."`
	NoRootSquash    bool     `help:"Treat user ID 0 of NFS clients as root."`
	PrivilegedPorts bool     `help:"Accept NFS calls only from source ports below 1024, so that ordinary users of a client cannot claim another user ID."`

	Durable keyword       `help:"Where data is when fsync returns. hub: in the bucket. spoke: only on that spoke's disk; if the spoke then becomes unreachable, other sites cannot use the file." enum:"hub,spoke" default:"hub"`
	HoldMax time.Duration `help:"With --durable=spoke: release a held file after this long, without its last writes, such as 1h. Default: hold it until the spoke is back."`
	StaleOK time.Duration `name:"stale-ok" help:"Let a spoke that has lost the hub serve possibly stale cached data for this long, such as 10m. Default: never."`

	FailAfter   time.Duration `help:"Fail requests (EIO, or 503 for S3) this long after the spoke's lease expires, such as 1m. By default FUSE and NFS block until the hub is back, and S3 fails after 5s."`
	SyncOnClose bool          `help:"Make close on a FUSE mount wait and report errors as fsync does."`
	OrphanHold  time.Duration `help:"Let NFS clients keep reading a removed or replaced file until they pause for this long, such as 60s. Default: they get ESTALE."`

	Prefetch string `placeholder:"MODE" help:"How much spokes fetch ahead: off, frugal, balanced or eager. Default: each spoke's prefetch_mode."`
	Audit    bool   `help:"Record who opens, changes, deletes or is refused which path, at every site. 'spokefs accesses' shows it."`
}

// Run implements the command.
func (c *portalCreate) Run(ctx context.Context) (err error) {
	p := system.Portal{
		Name: c.Name, Namespace: c.Namespace, Path: path.Join("/", c.Path),
		ReadOnly: c.ReadOnly, NoRootSquash: c.NoRootSquash, PrivilegedPorts: c.PrivilegedPorts,
		DurableAtSpoke: c.Durable == "spoke", HoldMax: c.HoldMax, StaleOK: c.StaleOK, FailAfter: c.FailAfter,
		SyncOnClose: c.SyncOnClose, OrphanHold: c.OrphanHold, Prefetch: strings.ToLower(strings.TrimSpace(c.Prefetch)), Audit: c.Audit,
	}
	if p.Protocols, err = parseProtocols(c.Protocols); err != nil {
		return err
	}
	if p.Clients, err = parseClients(c.Clients); err != nil {
		return err
	}
	old, err := portalNamed(ctx, c.node(), p.Name)
	if err != nil {
		return err
	}
	if err := c.node().SetPortal(ctx, p); err != nil || old == nil {
		return c.done(err)
	}
	was, err := json.Marshal(old)
	notef("portal %s was replaced, and options not given have their defaults. It was: %s", p.Name, string(was))
	return c.done(err)
}

// portalNamed returns a portal, or nil if there is none of that name.
func portalNamed(ctx context.Context, n *admin.Client, name string) (*system.Portal, error) {
	all, err := n.Portals(ctx)
	for i := range all {
		if all[i].Name == name {
			return &all[i], nil
		}
	}
	return nil, err
}

type portalList struct {
	target
	output
}

// Run implements the command.
func (c *portalList) Run(ctx context.Context) error {
	ps, err := c.node().Portals(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"PORTAL", "NAMESPACE", "PATH", "MODE", "PROTOCOLS", "NFS CLIENTS"}}
	for _, p := range ps {
		mode, protocols := "rw", "all"
		if p.ReadOnly {
			mode = "ro"
		}
		if p.DurableAtSpoke {
			mode += ",durable=spoke"
		}
		if p.HoldMax > 0 {
			mode += ",hold-max=" + p.HoldMax.String()
		}
		if p.StaleOK > 0 {
			mode += ",stale-ok=" + p.StaleOK.String()
		}
		if p.FailAfter > 0 {
			mode += ",fail-after=" + p.FailAfter.String()
		}
		if p.Prefetch != "" {
			mode += ",prefetch=" + p.Prefetch
		}
		if p.Audit {
			mode += ",audit"
		}
		if p.PrivilegedPorts {
			mode += ",privileged-ports"
		}
		if p.SyncOnClose {
			mode += ",sync-on-close"
		}
		if p.OrphanHold > 0 {
			mode += ",orphan-hold=" + p.OrphanHold.String()
		}
		if len(p.Protocols) > 0 {
			protocols = strings.Join(p.Protocols, ",")
		}
		clients := cmp.Or(strings.ReplaceAll(strings.Trim(fmt.Sprint(p.Clients), "[]"), " ", ","), "loopback")
		rows = append(rows, []string{p.Name, p.Namespace, p.Path, mode, protocols, clients})
	}
	return c.show(each(ps, portalJSON), func() { table(rows) })
}

type portalRemove struct {
	target
	output
	Name string `arg:"" help:"The portal's name."`
}

// Run implements the command.
func (c *portalRemove) Run(ctx context.Context) error {
	return c.done(c.node().RemovePortal(ctx, c.Name))
}
