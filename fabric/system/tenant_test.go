package system

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestTenantsGolden(t *testing.T) {
	checkAccountsGolden(t, "testdata/tenants-v1.golden")
}

// twoTenants returns a state in which the tenants acme and zeta, and the hub itself as "hub", each have one thing of
// each kind under their name.
func twoTenants(t *testing.T) *accounts {
	a := &accounts{t: t}
	for i, name := range []string{"acme", "zeta", "hub"} {
		tenant := []string{"acme", "zeta", ""}[i]
		if tenant != "" {
			a.apply(fabric.OK, Command{SetTenant: &Tenant{Name: name, Weight: 1}})
		}
		info := namespace.Info{Name: name, ID: uint64(i + 1), History: 1, Chunking: namespace.Chunking{Algorithm: 1}}
		for _, c := range []Command{
			{CreateNamespace: &Namespace{Info: info, Tenant: tenant}}, {SetPortal: &Portal{Name: name, Namespace: name, Path: "/"}},
			{SetUser: &User{Name: name, Tenant: tenant, OIDC: name}}, {SetKey: &Key{Access: name, Secret: "long enough", Tenant: tenant}},
			{SetGroup: &Group{Name: name, Tenant: tenant, OIDC: name, Roles: Roles{{Role: Admin}}}},
			{CreateAPIToken: &APIToken{Hash: name, User: name, Name: name, Expires: 100}},
		} {
			a.apply(fabric.OK, c)
		}
	}
	return a
}

func TestAConfinedCommandChangesNothingOfOthers(t *testing.T) {
	a := twoTenants(t)
	before := string(dump(a))
	for name, tenant := range map[string]string{"zeta": "zeta", "hub": ""} {
		for _, c := range []Command{
			{SetPortal: &Portal{Name: name, Namespace: "acme", Path: "/"}}, {SetPortal: &Portal{Name: "new", Namespace: name, Path: "/"}}, {RemovePortal: name},
			{SetUser: &User{Name: name, Tenant: "acme"}}, {SetUser: &User{Name: "new", Tenant: tenant}}, {RemoveUser: name},
			{SetGroup: &Group{Name: name, Tenant: "acme"}}, {SetGroup: &Group{Name: "new", Tenant: tenant}}, {RemoveGroup: name},
			{SetKey: &Key{Access: name, Secret: "long enough", Tenant: "acme"}}, {SetKey: &Key{Access: "new", Secret: "long enough", Tenant: tenant}}, {RemoveKey: name},
			{SetPassword: &Password{User: name, Hash: "x"}}, {SetSMBPassword: &Password{User: name}},
			{AddSSHKey: &UserKey{name, SSHKey{Fingerprint: "SHA256:x"}}}, {RemoveSSHKey: &UserKey{User: name}},
			{CreateAPIToken: &APIToken{Hash: "new", User: name, Name: "new", Expires: 100}}, {RemoveAPIToken: name},
			{SetTenant: &Tenant{Name: "acme", Weight: 2}}, {RemoveTenant: name}, {SetSpoke: &Spoke{Name: "west"}}, {Raise: 9},
		} {
			c.For = "acme"
			if r := do(t, a, c); r.Code == fabric.OK || string(dump(a)) != before {
				t.Fatalf("%s: %+v", c.Encode(), r)
			}
		}
	}
}

func TestClaimedGroupsCountInOneTenant(t *testing.T) {
	a := twoTenants(t)
	for i, c := range []struct {
		user    string
		claimed []string
		want    string
	}{
		{"oidc:x", []string{"acme"}, "acme admin [admin:acme]"},
		{"oidc:x", []string{"acme", "zeta"}, "  []"},
		{"oidc:x", []string{"acme", "hub"}, "  [admin]"},
		{"acme", []string{"hub", "zeta"}, "acme  []"},
		{"hub", []string{"acme"}, "  []"},
	} {
		hash := fmt.Sprint("session-", i)
		a.apply(fabric.OK, Command{CreateAPIToken: &APIToken{Hash: hash, User: c.user, Name: hash, Groups: c.claimed, Session: true, Expires: 100}})
		if b, _ := Identify(a, hash, 20); fmt.Sprintf("%s %s %v", b.Tenant, b.TenantRole, b.Roles) != c.want {
			t.Errorf("%s in %v is %+v", c.user, c.claimed, b)
		}
	}
}

func TestATenantCannotFillASharedTable(t *testing.T) {
	a := twoTenants(t)
	for i := 1; i < MaxTenantGroups; i++ {
		a.apply(fabric.OK, Command{SetGroup: &Group{Name: fmt.Sprint("g", i), Tenant: "acme"}})
	}
	a.apply(fabric.NoSpace, Command{SetGroup: &Group{Name: "more", Tenant: "acme"}})
	a.apply(fabric.OK, Command{SetGroup: &Group{Name: "g1", Tenant: "acme"}})
	a.apply(fabric.OK, Command{SetGroup: &Group{Name: "more", Tenant: "zeta"}})
}

func TestAHubWithoutTenantsReservesNoNames(t *testing.T) {
	a := &accounts{t: t}
	a.createNamespace("data", 1)
	before := string(dump(a))
	a.apply(fabric.OK, Command{SetPortal: &Portal{Name: "data", Namespace: "data", Path: "/"}})
	if a.apply(fabric.OK, Command{RemovePortal: "data"}); string(dump(a)) != before {
		t.Error("an older node would have another state")
	}
}
