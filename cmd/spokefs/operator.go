package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

type portalCmd struct {
	Create portalCreate `cmd:"" help:"Create a portal, or change it."`
	List   portalList   `cmd:"" help:"List the portals."`
	Remove portalRemove `cmd:"" help:"Remove a portal; its files stay in the namespace."`
}

type portalCreate struct {
	target
	Name            string   `arg:"" help:"Also the S3 bucket's name: 3 to 63 of a-z, 0-9 and -."`
	Namespace       string   `help:"Namespace it shows." required:""`
	Path            string   `help:"Subtree it shows." default:"/"`
	ReadOnly        bool     `help:"Refuse every change."`
	Protocols       []string `help:"Protocols that may show it: nfs, fuse, s3. Default: all."`
	Clients         []string `help:"Networks that may mount it over NFS, such as 10.0.0.0/8. Default: loopback only."`
	NoRootSquash    bool     `help:"Let uid 0 of NFS clients be root."`
	PrivilegedPorts bool     `help:"Accept NFS calls only from source ports below 1024, so that ordinary users of a client cannot claim another user ID."`

	Durable keyword       `help:"Where data is when fsync returns. hub: in the bucket. spoke: on that spoke's disk alone; if it is cut off then, the file is held at other sites." enum:"hub,spoke" default:"hub"`
	HoldMax time.Duration `help:"With --durable=spoke: how long a file is held before others go on without its last writes, such as 1h. Default: until the spoke is back."`
	StaleOK time.Duration `name:"stale-ok" help:"For how long a spoke that has lost the hub goes on serving what it has cached, marked as stale, such as 10m. Default: not at all."`

	FailAfter   time.Duration `help:"Let calls at a spoke fail, with EIO or 503, once its lease has been over for so long, such as 1m. Default: FUSE and NFS wait for the hub, S3 for 5s."`
	SyncOnClose bool          `help:"Let close on a FUSE mount wait as fsync does, and report its errors."`
	OrphanHold  time.Duration `help:"Let NFS clients go on reading a file that is removed or replaced, until they pause for so long, such as 60s. Default: they get ESTALE."`

	Prefetch string `placeholder:"MODE" help:"How much spokes fetch ahead: off, frugal, balanced or eager. Default: each spoke's prefetch_mode."`
}

// Run implements the command.
func (c *portalCreate) Run(ctx context.Context) (err error) {
	p := system.Portal{
		Name: c.Name, Namespace: c.Namespace, Path: path.Join("/", c.Path),
		ReadOnly: c.ReadOnly, NoRootSquash: c.NoRootSquash, PrivilegedPorts: c.PrivilegedPorts,
		DurableAtSpoke: c.Durable == "spoke", HoldMax: c.HoldMax, StaleOK: c.StaleOK, FailAfter: c.FailAfter,
		SyncOnClose: c.SyncOnClose, OrphanHold: c.OrphanHold, Prefetch: strings.ToLower(strings.TrimSpace(c.Prefetch)),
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
		return err
	}
	was, err := json.Marshal(old)
	notef("portal %s was replaced, and options not given have their defaults. It was: %s", p.Name, string(was))
	return err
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

type portalList struct{ target }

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
	table(rows)
	return nil
}

type portalRemove struct {
	target
	Name string `arg:""`
}

// Run implements the command.
func (c *portalRemove) Run(ctx context.Context) error { return c.node().RemovePortal(ctx, c.Name) }

type keyCmd struct {
	Create keyCreate `cmd:"" help:"Create an S3 key and print its secret, once."`
	List   keyList   `cmd:"" help:"List the S3 keys, without secrets."`
	Remove keyRemove `cmd:"" help:"Remove an S3 key."`
}

type keyCreate struct {
	target
	UID     uint32   `help:"User that the key's holder is in the files." default:"65534"`
	GID     uint32   `help:"Group." default:"65534"`
	Buckets []string `help:"Portals it may use. Default: all."`
}

// Run implements the command.
func (c *keyCreate) Run(ctx context.Context) error {
	k := newKey()
	k.UID, k.GID, k.Buckets = c.UID, c.GID, trimmed(c.Buckets)
	if err := c.node().SetKey(ctx, k); err != nil {
		return err
	}
	printf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", k.Access, k.Secret)
	return nil
}

// newKey makes a random S3 key.
func newKey() system.Key {
	var p [40]byte
	rand.Read(p[:])
	return system.Key{
		Access: "SPOKE" + strings.ToUpper(hex.EncodeToString(p[:8])),
		Secret: base64.RawURLEncoding.EncodeToString(p[8:]),
	}
}

type keyList struct{ target }

// Run implements the command.
func (c *keyList) Run(ctx context.Context) error {
	ks, err := c.node().Keys(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"KEY", "UID", "GID", "BUCKETS"}}
	for _, k := range ks {
		buckets := "all"
		if len(k.Buckets) > 0 {
			buckets = strings.Join(k.Buckets, ",")
		}
		rows = append(rows, []string{k.Access, fmt.Sprint(k.UID), fmt.Sprint(k.GID), buckets})
	}
	table(rows)
	return nil
}

type keyRemove struct {
	target
	Key string `arg:""`
}

// Run implements the command.
func (c *keyRemove) Run(ctx context.Context) error { return c.node().RemoveKey(ctx, c.Key) }

// tokenFor asks a hub for a join token that lets a spoke work in namespaces, read and write but
// for those after a "ro:".
func tokenFor(ctx context.Context, n *admin.Client, spoke string, namespaces []string, ttl time.Duration, uses int) (string, error) {
	j := admin.Join{Spoke: spoke, TTL: ttl, Uses: uses}
	for _, name := range trimmed(namespaces) {
		name, ro := strings.CutPrefix(name, "ro:")
		j.Grants = append(j.Grants, system.Grant{Namespace: name, ReadOnly: ro})
	}
	return n.Token(ctx, j)
}
