package node

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// tenant creates a tenant, and returns a client of its admin, NAME-admin.
func (f *testFabric) tenant(t admin.Tenant) *api.Client {
	f.t.Helper()
	noError(f.t, f.hubs[0].socket.SetTenant(f.t.Context(), t))
	noError(f.t, f.hubs[0].socket.SetUser(f.t.Context(), admin.User{Name: t.Name + "-admin", Tenant: t.Name, Roles: roles("admin")}))
	return f.client(f.token(t.Name+"-admin", "test"), f.hubs[len(f.hubs)-1])
}

func failsWith(t *testing.T, code fabric.Code, what string, err error) {
	t.Helper()
	if !errors.Is(err, code) {
		t.Errorf("%s: got %v, want %v", what, err, code)
	}
}

func errOf[T any](_ T, err error) error { return err }

func TestATenantStaysWithinItsLimits(t *testing.T) {
	testenv.Long(t)
	const mib = 1 << 20
	f := newFabric(t, 2, withAPI)
	ctx, hub := t.Context(), f.hubs[0].socket
	acme := f.tenant(admin.Tenant{Name: "acme", MaxBytes: 4 * mib, MaxNamespaces: 2})
	if all, err := acme.Namespaces(ctx); err != nil || len(all) > 0 {
		t.Fatalf("a new tenant lists %v, %v", all, err)
	}
	quota := func(namespace string, bytes int64) error {
		return errOf(acme.PutQuota(ctx, namespace, "/", api.QuotaLimits{Bytes: bytes}))
	}
	write := func(name string, bytes int) error {
		return acme.PutFile(ctx, "one", name, strings.NewReader(strings.Repeat("x", bytes)))
	}

	if n := got(acme.PutNamespace(ctx, "one")).must(t); n.Tenant != "acme" {
		t.Errorf("the namespace is %+v", n)
	}
	if q := got(acme.Quotas(ctx, "one")).must(t); len(q) != 1 || q[0].Bytes != 2*mib {
		t.Errorf("a new namespace has the quotas %+v", q)
	}
	got(acme.PutPortal(ctx, api.Portal{Name: "one", Namespace: "one"})).must(t)
	noError(t, write("/fits", 3*mib/2))
	failsWith(t, fabric.Quota, "a write beyond the quota", write("/more", mib))
	noError(t, acme.RemoveTree(ctx, "one", "/more"))

	failsWith(t, fabric.Quota, "a quota above the limit", quota("one", 5*mib))
	failsWith(t, fabric.Quota, "removing the quota", acme.RemoveQuota(ctx, "one", "/"))
	failsWith(t, fabric.Quota, "a quota of files alone", errOf(acme.PutQuota(ctx, "one", "/", api.QuotaLimits{Inodes: 5})))
	noError(t, quota("one", 1))
	harness.Eventually(t, "the node knows the namespace's usage", func() error {
		if now, err := acme.Tenant(ctx, "acme"); now.Bytes != 3*mib/2 {
			return fmt.Errorf("%+v, %v", now, err)
		}
		return nil
	})
	failsWith(t, fabric.Quota, "taking bytes that are still in use", errOf(acme.PutNamespaceWith(ctx, api.NewNamespace{Name: "two", Bytes: 3 * mib})))
	got(acme.PutNamespaceWith(ctx, api.NewNamespace{Name: "two", Bytes: mib})).must(t)
	noError(t, quota("one", 2*mib))
	failsWith(t, fabric.Quota, "a third namespace", errOf(acme.PutNamespaceWith(ctx, api.NewNamespace{Name: "three", Bytes: 1})))
	failsWith(t, fabric.Denied, "raising its own limit", errOf(acme.PutTenant(ctx, api.Tenant{Name: "acme"})))
	failsWith(t, fabric.Quota, "a limit below the quotas", hub.SetTenant(ctx, admin.Tenant{Name: "acme", MaxBytes: mib}))
	if now := got(acme.Tenant(ctx, "acme")).must(t); now.Allotted != 3*mib || len(now.Namespaces) != 2 {
		t.Errorf("the tenant is %+v", now)
	}

	failsWith(t, fabric.NotEmpty, "removing a tenant with namespaces", hub.RemoveTenant(ctx, "acme"))
	for _, name := range []string{"one", "two"} {
		job := got(acme.RemoveNamespaceWithFiles(ctx, name, true)).must(t)
		harness.Eventually(t, "the tenant sees its job end", func() error {
			if j, err := acme.Job(ctx, job.ID); j.State != api.JobDone {
				return fmt.Errorf("%+v, %v", j, err)
			}
			return nil
		})
	}
	noError(t, hub.RemoveTenant(ctx, "acme"))
	failsWith(t, fabric.Denied, "the token of a removed tenant", errOf(acme.Identity(ctx)))
	if page := got(f.tenant(admin.Tenant{Name: "acme"}).Audit(ctx, api.AuditQuery{User: "acme-admin"})).must(t); len(page.Items) > 0 {
		t.Errorf("a new tenant reads the log of an earlier one of its name: %+v", page.Items)
	}
}

func TestATenantsAdminCannotWidenTheirRights(t *testing.T) {
	f := newFabric(t, 1, withAPI)
	ctx, hub := t.Context(), f.hubs[0].socket
	failsWith(t, fabric.NotExist, "a mistyped tenant", hub.SetUser(ctx, admin.User{Name: "ann", Tenant: "acme"}))
	acme, zeta := f.tenant(admin.Tenant{Name: "acme"}), f.tenant(admin.Tenant{Name: "zeta"})
	f.namespace("shared")
	noError(t, hub.SetGroup(ctx, admin.UserGroup{Name: "operators", Roles: roles("admin"), OIDC: "ops"}))
	got(acme.PutNamespace(ctx, "own")).must(t)
	got(zeta.PutNamespace(ctx, "theirs")).must(t)

	for what, u := range map[string]api.User{
		"another tenant": {Tenant: "zeta"}, "the hub's group": {Groups: []string{"operators"}},
		"a role in the hub's namespace": {Roles: roles("viewer:shared")}, "a role in another tenant": {Roles: roles("viewer:theirs")},
	} {
		u.Name = "acme-admin"
		failsWith(t, fabric.NotExist, what, errOf(acme.PutUser(ctx, u)))
	}
	failsWith(t, fabric.Denied, "a user's OIDC name", errOf(acme.PutUser(ctx, api.User{Name: "bob", OIDC: "root@example.org"})))
	failsWith(t, fabric.Denied, "a group's OIDC name", errOf(acme.PutGroup(ctx, api.Group{Name: "all", OIDC: "ops"})))
	failsWith(t, fabric.Exist, "another tenant's user", errOf(acme.PutUser(ctx, api.User{Name: "zeta-admin"})))
	failsWith(t, fabric.Exist, "another tenant's namespace", errOf(acme.PutNamespace(ctx, "theirs")))
	failsWith(t, fabric.Exist, "moving a user out of the tenant", hub.SetUser(ctx, admin.User{Name: "acme-admin", Roles: roles("admin")}))

	got(acme.PutGroup(ctx, api.Group{Name: "bosses", Roles: roles("admin")})).must(t)
	got(acme.PutUser(ctx, api.User{Name: "bob", Groups: []string{"bosses"}})).must(t)
	for narrowed, tenantRole := range map[string]system.Role{"": system.Admin, "admin": system.Admin, "admin:own": ""} {
		token := got(acme.CreateToken(ctx, "bob", api.TokenRequest{Name: fmt.Sprint("t", len(narrowed)), Roles: roles(narrowed)})).must(t)
		bob := f.client(token.Secret, f.hubs[0])
		if who := got(bob.Identity(ctx)).must(t); who.Tenant != "acme" || who.TenantRole != tenantRole || !slices.Equal(who.Roles, roles("admin:own")) {
			t.Errorf("a token with the roles %q is %+v", narrowed, who)
		}
		if _, err := bob.Users(ctx); (err == nil) != (tenantRole != "") {
			t.Errorf("a token with the roles %q lists users: %v", narrowed, err)
		}
	}

	got(zeta.PutPortal(ctx, api.Portal{Name: "reports", Namespace: "theirs"})).must(t)
	noError(t, zeta.RemovePortal(ctx, "reports"))
	failsWith(t, fabric.Exist, "a name that another tenant has had", errOf(acme.PutPortal(ctx, api.Portal{Name: "reports", Namespace: "own"})))
	got(zeta.PutPortal(ctx, api.Portal{Name: "reports", Namespace: "theirs"})).must(t)

	for name, c := range map[string]*api.Client{"ann": acme, "zoe": zeta} {
		got(c.PutUser(ctx, api.User{Name: name, UID: new(uint32(1000))})).must(t)
	}
	got(acme.CreateSMBPassword(ctx, "ann")).must(t)
	failsWith(t, fabric.Exist, "another tenant's uid in Samba", errOf(zeta.CreateSMBPassword(ctx, "zoe")))
}

func TestATenantPinsOnlyWithinItsShare(t *testing.T) {
	f := newFabric(t, 1, "[spoke]\ncache = '64MiB'\ndata = '"+t.TempDir()+"'\n")
	ctx, hub := t.Context(), f.hubs[0].socket
	for name, weight := range map[string]int{"small": 1, "large": 63} {
		noError(t, hub.SetTenant(ctx, admin.Tenant{Name: name, Weight: weight}))
		noError(t, hub.CreateNamespaceWith(ctx, admin.NewNamespace{Name: name, Tenant: name}))
		noError(t, hub.SetPortal(ctx, system.Portal{Name: name, Namespace: name, Path: "/"}))
	}
	for _, pin := range []struct {
		portal, path string
		bytes        int64
		want         string
	}{{"large", "/a", 2 << 20, admin.WarmDone}, {"small", "/a", 500 << 10, admin.WarmDone}, {"small", "/b", 500 << 10, admin.WarmFailed}} {
		noError(t, hub.Write(ctx, pin.portal, pin.path, io.LimitReader(rand.Reader, pin.bytes)))
		id := got(hub.Warm(ctx, admin.WarmRequest{Portal: pin.portal, Path: pin.path, Pin: true})).must(t).ID
		harness.Eventually(t, fmt.Sprintf("%+v", pin), func() error {
			jobs, err := hub.WarmJobs(ctx)
			if !slices.ContainsFunc(jobs, func(j admin.WarmJob) bool { return j.ID == id && j.State == pin.want }) {
				return fmt.Errorf("%+v, %v", jobs, err)
			}
			return nil
		})
	}
}

func TestASpokeKnowsOnlyItsTenants(t *testing.T) {
	f := newFabric(t, 1, "")
	ctx, hub := t.Context(), f.hubs[0].socket
	secrets := map[string]string{}
	for _, tenant := range []string{"acme", "zeta", ""} {
		name := "of-" + tenant + "x"
		if tenant != "" {
			noError(t, hub.SetTenant(ctx, admin.Tenant{Name: tenant}))
		}
		noError(t, hub.CreateNamespaceWith(ctx, admin.NewNamespace{Name: name, Tenant: tenant}))
		noError(t, hub.SetUser(ctx, admin.User{Name: name, Tenant: tenant, UID: new(uint32(1000))}))
		noError(t, hub.SetKey(ctx, system.Key{Access: name, Secret: "long enough", Tenant: tenant}))
		secrets[name] = got(hub.CreateAPIToken(ctx, admin.TokenRequest{User: name, Name: "test", TTL: time.Hour})).must(t).Secret
	}
	site := f.spoke("west", "of-acmex").spoke.Announced()
	if text := string(got(json.Marshal(site)).must(t)); strings.Contains(text, "zeta") || strings.Contains(text, "of-x") {
		t.Errorf("the spoke was told %s", text)
	}
	if len(site.Tenants) != 1 || len(site.Tenants[0].Keys) != 1 || len(site.Tenants[0].Users) != 1 {
		t.Errorf("the spoke has the tenants %+v", site.Tenants)
	}
	if len(site.Keys)+len(site.NarrowedKeys)+len(site.Users) > 0 {
		t.Errorf("an older spoke would serve these without their tenant: %+v", site)
	}
	for name, secret := range secrets {
		if _, err := f.hubs[0].hub.CheckFileUser(ctx, "west", login.Request{User: name, Secret: secret}); (err == nil) != (name == "of-acmex") {
			t.Errorf("the spoke checks a token of %s: %v", name, err)
		}
	}
}

func TestATenantCanConnect(t *testing.T) {
	f := newFabric(t, 1, withAPI+"[spoke]\ndata = '"+t.TempDir()+"'\n[spoke.s3]\nlisten = '127.0.0.1:0'\n")
	ctx, hub := t.Context(), f.hubs[0].socket
	acme := f.tenant(admin.Tenant{Name: "acme"})
	noError(t, hub.CreateNamespaceWith(ctx, admin.NewNamespace{Name: "scans", Tenant: "acme"}))
	noError(t, hub.SetPortal(ctx, system.Portal{Name: "scans", Namespace: "scans", Path: "/"}))
	if all := got(acme.Status(ctx)).must(t).Endpoints; len(all) != 1 || all[0].Protocol != "s3" {
		t.Errorf("the tenant sees the endpoints %+v", all)
	}
	key := system.Key{Access: "AKIAEXAMPLE000000001", Secret: "a secret that is long enough", Buckets: []string{"scans"}}
	failsWith(t, fabric.Invalid, "a key outside the bucket's tenant", hub.SetKey(ctx, key))
	key.Tenant = "acme"
	noError(t, hub.SetKey(ctx, key))
}
