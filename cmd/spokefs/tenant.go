package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
)

type tenantCmd struct {
	Create tenantCreate `cmd:"" help:"Create a tenant."`
	Update tenantUpdate `cmd:"" help:"Change a tenant's limits or weight. What is not given stays."`
	List   tenantList   `cmd:"" help:"List the tenants, with their limits and usage."`
	Rotate tenantRotate `cmd:"" help:"Give a tenant a new encryption key, and each of its namespaces a new data key."`
	Remove tenantRemove `cmd:"" help:"Remove a tenant that has no namespace, with its users, groups and S3 keys."`
}

// tenantOption is the flag that puts something new into a tenant.
type tenantOption struct {
	Tenant string `placeholder:"NAME" help:"The tenant that owns it, which cannot be changed later. Default: your own, if you have one."`
}

// withTenants adds a column with the tenant of each item to a table, unless none has a tenant.
func withTenants[T any](rows [][]string, items []T, tenant func(T) string) [][]string {
	return withColumn(rows, "TENANT", items, tenant)
}

// withColumn adds a column to the table of items, unless it would be empty.
func withColumn[T any](rows [][]string, title string, items []T, cell func(T) string) [][]string {
	if slices.ContainsFunc(items, func(item T) bool { return cell(item) != "" }) {
		rows[0] = append(rows[0], title)
		for i, item := range items {
			rows[i+1] = append(rows[i+1], cmp.Or(cell(item), "-"))
		}
	}
	return rows
}

func printTenantShares(all []admin.TenantShare) {
	for _, t := range all {
		who := "tenant " + t.Name
		if t.Name == "" {
			who = "no tenant"
		}
		printf("  %s: %s, and a guaranteed share of %.0f %%\n", who, size(t.CacheBytes), 100*t.Share)
	}
}

// managesAccounts reports whether somebody is an admin of the hub or of a tenant.
func managesAccounts(who admin.Identity) bool {
	return who.Roles.Allow(system.Admin, "") || who.TenantRole == system.Admin
}

// inTenant reports whether the command runs as a tenant's user.
func (t *target) inTenant(ctx context.Context) bool {
	who, _ := t.identity(ctx)
	return who.Tenant != ""
}

// tenantFlags are the settings of a tenant. A flag that is not given is nil.
type tenantFlags struct {
	target
	output
	Name       string       `arg:"" help:"3 to 63 characters from a-z, 0-9 and -."`
	Bytes      *config.Size `placeholder:"SIZE" help:"Limit the sum of its namespaces' quotas, such as 10TiB; 0 for no limit."`
	Namespaces *int         `placeholder:"N" help:"Limit the number of its namespaces; 0 for no limit."`
	Weight     *int         `placeholder:"N" help:"Its share of a spoke's cache and link, relative to the other tenants there: 1 to 10000. Default: 100."`
}

func (f *tenantFlags) set(ctx context.Context, create bool) error {
	if f.Weight != nil && *f.Weight == 0 {
		return fmt.Errorf("--weight must be from 1 to %d, got 0", system.MaxWeight)
	}
	n, t := f.node(), admin.Tenant{Name: f.Name}
	all, err := n.Tenants(ctx)
	switch i := slices.IndexFunc(all, func(t admin.Tenant) bool { return t.Name == f.Name }); {
	case err != nil:
		return err
	case create && i >= 0:
		return fmt.Errorf("tenant %s exists; see 'spokefs tenant update --help'", f.Name)
	case !create && i < 0:
		return fmt.Errorf("no tenant is called %q", f.Name)
	case !create:
		t = all[i]
	}
	if f.Bytes != nil {
		t.MaxBytes = f.Bytes.Bytes
	}
	t.MaxNamespaces = *cmp.Or(f.Namespaces, &t.MaxNamespaces)
	t.Weight = *cmp.Or(f.Weight, &t.Weight)
	return f.done(n.SetTenant(ctx, t))
}

type (
	tenantCreate struct{ tenantFlags }
	tenantUpdate struct{ tenantFlags }
)

// Help is shown by --help.
func (tenantCreate) Help() string {
	return `Give the tenant an administrator, who can then create its namespaces, users and keys:

  spokefs tenant create acme --bytes 10TiB --namespaces 5
  spokefs user create ann --tenant acme --role admin --password`
}

// Run implements the command.
func (c *tenantCreate) Run(ctx context.Context) error { return c.set(ctx, true) }

// Run implements the command.
func (c *tenantUpdate) Run(ctx context.Context) error { return c.set(ctx, false) }

type tenantList struct {
	target
	output
}

// Run implements the command.
func (c *tenantList) Run(ctx context.Context) error {
	all, err := c.node().Tenants(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"TENANT", "NAMESPACES", "USED", "QUOTAS", "LIMIT", "WEIGHT"}}
	for _, t := range all {
		namespaces, limit := fmt.Sprint(len(t.Namespaces)), "none"
		if t.MaxNamespaces > 0 {
			namespaces += fmt.Sprint(" of ", t.MaxNamespaces)
		}
		if t.MaxBytes > 0 {
			limit = size(t.MaxBytes)
		}
		rows = append(rows, []string{t.Name, namespaces, size(t.Bytes), size(t.Allotted), limit, fmt.Sprint(t.Weight)})
	}
	return c.show(all, func() { table(rows) })
}

type tenantRotate struct {
	target
	output
	Name string `arg:"" help:"The tenant."`
}

// Help is shown by --help.
func (tenantRotate) Help() string {
	return `The new key also wraps the tenant's older data keys. No file content is rewritten; for that, run
'spokefs hub rotate NAMESPACE --rewrite'. The hub's bucket must be encrypted.`
}

// Run implements the command.
func (c *tenantRotate) Run(ctx context.Context) error {
	return c.done(c.node().Rotate(ctx, admin.Rotation{Tenant: c.Name}))
}

type tenantRemove struct {
	target
	output
	Name string `arg:"" help:"The tenant."`
}

// Run implements the command.
func (c *tenantRemove) Run(ctx context.Context) error {
	return c.done(c.node().RemoveTenant(ctx, c.Name))
}
