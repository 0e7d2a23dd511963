package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
)

type namespaceCmd struct {
	Create namespaceCreate `cmd:"" help:"Create an empty namespace, and a portal of the same name that exports all of it."`
	List   namespaceList   `cmd:"" help:"List the namespaces."`
	Remove namespaceRemove `cmd:"" help:"Remove a namespace with all of its files and snapshots."`
}

type namespaceCreate struct {
	target
	output
	Name      string      `arg:"" help:"3 to 63 characters from a-z, 0-9 and -."`
	Owner     string      `help:"Owner of the root directory, as names or IDs. Default: root." placeholder:"USER[:GROUP]"`
	Mode      string      `help:"Permissions of the root directory. Default: 755 with --owner, otherwise 1777, which lets every user create files, as in /tmp." placeholder:"OCTAL"`
	ChunkSize config.Size `help:"Mean size of its chunks: a power of two from 16KiB to 1MiB. Larger ones need a smaller index, and make edits and random reads move more bytes. Default: 64KiB." placeholder:"SIZE"`
	tenantOption
	Bytes config.Size `help:"The quota of a tenant's namespace. Default: if the tenant has a limit, an equal part for each namespace that it may have." placeholder:"SIZE"`
}

// openRoot is the mode of a root directory in which every user may create files.
const openRoot = 0o1777

// Run implements the command.
func (c *namespaceCreate) Run(ctx context.Context) (err error) {
	root := admin.Access{Portal: c.Name, Path: "/", Mode: openRoot}
	if c.Owner != "" {
		root.Mode = 0o755
		if root.UID, root.GID, err = parseOwner(c.Owner); err != nil {
			return err
		}
	}
	if c.Mode != "" {
		if root.Mode, err = parseMode(c.Mode); err != nil {
			return err
		}
	}
	n := c.node()
	if old, err := portalNamed(ctx, n, c.Name); err != nil {
		return err
	} else if old != nil && old.Namespace != c.Name {
		return fmt.Errorf("portal %s already exports namespace %s: remove it or choose another name", c.Name, old.Namespace)
	}
	if err := n.CreateNamespaceWith(ctx,
		admin.NewNamespace{Name: c.Name, ChunkSize: c.ChunkSize.Bytes, Tenant: c.Tenant, Bytes: c.Bytes.Bytes}); err != nil {
		return err
	}
	if err := n.SetPortal(ctx, system.Portal{Name: c.Name, Namespace: c.Name, Path: "/"}); err != nil {
		return fmt.Errorf("the namespace was created, but not its portal; see 'spokefs portal create --help': %w", err)
	}
	if err := n.SetAccess(ctx, root); err != nil {
		return fmt.Errorf("the namespace was created, but only root can write to it until you run chown or chmod on a mount: %w", err)
	}
	if err := n.SetSchedule(ctx, admin.DefaultSchedule(c.Name)); err != nil {
		return fmt.Errorf("the namespace was created, but takes no snapshots; see 'spokefs snapshot schedule --help': %w", err)
	}
	notef("created namespace and portal %s; its root directory has owner %d:%d and mode %o", c.Name, root.UID, root.GID, root.Mode)
	notef("NFS mounts are allowed from the spoke's own machine, with root squashed; see 'spokefs portal update --help'")
	noteDefaultSchedule(c.Name)
	return c.done(nil)
}

func noteDefaultSchedule(namespace string) {
	notef("%s keeps hourly snapshots for a day, so whoever could read a removed file still can, in .snapshot; "+
		"'spokefs snapshot schedule %[1]s --never' turns that off", namespace)
}

type namespaceList struct {
	target
	output
}

// Run implements the command.
func (c *namespaceList) Run(ctx context.Context) error {
	s, err := c.node().Status(ctx)
	if err != nil {
		return err
	}
	if s.Role == "standby" {
		return errors.New("this node is a standby: run the command at the hub")
	}
	addUsage(ctx, c.node(), &s)
	rows := [][]string{{"NAMESPACE", "ID", "BYTES", "FILES"}}
	for _, n := range s.Namespaces {
		rows = append(rows, append([]string{n.Name, fmt.Sprintf("%#x", n.ID)}, usageCells(n.Usage)...))
	}
	tenants, list := namespaceTenants(ctx, c.node()), each(s.Namespaces, namespaceJSON)
	for i, n := range s.Namespaces {
		if tenant := tenants[n.Name]; tenant != "" {
			list[i]["tenant"] = tenant
		}
	}
	err = c.show(list, func() {
		table(withTenants(rows, s.Namespaces, func(n admin.Namespace) string { return tenants[n.Name] }))
	})
	for _, problem := range s.Problems { // the list may be incomplete
		notef("%s", problem)
	}
	return err
}

// namespaceTenants returns the tenant of each namespace. It is empty at a spoke, and at a hub that has no quorum.
func namespaceTenants(ctx context.Context, n *admin.Client) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	all, _ := n.Namespaces(ctx)
	tenants := map[string]string{}
	for _, info := range all {
		tenants[info.Name] = info.Tenant
	}
	return tenants
}
