package system

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
)

// newReach returns a hub with the namespaces red and blue, each with a portal of its name.
func newReach(t *testing.T, version uint32) *accounts {
	a := &accounts{t: t}
	a.apply(fabric.OK, Command{Raise: version})
	for i, name := range []string{"red", "blue"} {
		a.createNamespace(name, uint64(i+1))
		a.apply(fabric.OK, Command{SetPortal: &Portal{Name: name, Namespace: name, Path: "/"}})
	}
	return a
}

// list gives a key and a user, both called name, a list of portals.
func (a *accounts) list(name string, portals ...string) {
	a.apply(fabric.OK, Command{SetKey: &Key{Access: name, Secret: "a long secret", Buckets: portals}})
	a.apply(fabric.OK, Command{SetUser: &User{Name: name, UID: new(uint32(7)), Portals: portals}})
	a.apply(fabric.OK, Command{SetSMBPassword: &Password{User: name, Hash: "0123456789ABCDEF0123456789ABCDEF"}})
}

func (a *accounts) wantList(name string, want ...string) {
	a.t.Helper()
	k, _ := GetKey(a, name)
	if u, _ := GetUser(a, name); !slices.Equal(k.Buckets, want) || !slices.Equal(u.Portals, want) {
		a.t.Errorf("the key %s has %q and the user %q, want %q", name, k.Buckets, u.Portals, want)
	}
}

func TestReachGolden(t *testing.T) { checkAccountsGolden(t, "testdata/reach-v1.golden") }

func TestAccessEndsWithItsPortal(t *testing.T) {
	for name, c := range map[string]Command{
		"removed":            {RemovePortal: "red"},
		"with its namespace": {RemoveNamespace: &Removal{Name: "red", ID: 1, Force: true}},
		"moved":              {SetPortal: &Portal{Name: "red", Namespace: "blue", Path: "/"}},
	} {
		t.Run(name, func(t *testing.T) {
			a := newReach(t, feature.Newest)
			a.list("one", "red")
			a.list("both", "red", "blue", "later")
			a.list("all")
			a.apply(fabric.OK, Command{SetPortal: &Portal{Name: "red", Namespace: "red", Path: "/sub"}})
			a.wantList("one", "red")
			a.apply(fabric.OK, c)
			a.apply(fabric.OK, c)
			a.wantList("one", NoPortal)
			a.wantList("both", "blue", "later")
			a.wantList("all")
			if slices.ContainsFunc(ServedKeys(a, 10), func(k Key) bool { return k.Access == "one" }) {
				t.Error("a key without a portal is served")
			}
		})
	}
}

func TestATenantsRemovalLeavesOthersListsAlone(t *testing.T) {
	a := newReach(t, feature.Newest)
	a.apply(fabric.OK, Command{SetTenant: &Tenant{Name: "acme", Weight: 1}})
	a.apply(fabric.OK, Command{SetKey: &Key{Access: "acme", Secret: "a long secret", Buckets: []string{"red"}, Tenant: "acme"}})
	a.apply(fabric.OK, Command{RemovePortal: "red"})
	if k, _ := GetKey(a, "acme"); !slices.Equal(k.Buckets, []string{"red"}) {
		t.Errorf("the tenant's key has %q", k.Buckets)
	}
}

// A hub node of the last release applies the same commands, and must get the same records.
func TestListsArePrunedOnlyFromTheRaiseOn(t *testing.T) {
	a := newReach(t, feature.Floor)
	a.list("one", "red")
	a.list("more", "red", "blue", "eu-main")
	a.apply(fabric.OK, Command{SetUser: &User{Name: "ann", UID: new(uint32(7)), Roles: Roles{{Viewer, "blue"}}}})
	a.apply(fabric.OK, Command{SetUser: &User{Name: "ann", UID: new(uint32(7))}})
	a.apply(fabric.OK, Command{RemovePortal: "red"})
	a.wantList("one", "red")
	a.wantList("ann")
	a.apply(fabric.OK, Command{Raise: feature.Newest})
	a.wantList("one", NoPortal)
	a.wantList("more", "blue", "eu-main")
}

func TestRolesLimitAUserWithoutAList(t *testing.T) {
	a := newReach(t, feature.Newest)
	a.apply(fabric.OK, Command{SetGroup: &Group{Name: "team", Roles: Roles{{Viewer, "blue"}}}})
	for name, c := range map[string]struct {
		user User
		want []string
	}{
		"no role":       {User{}, nil},
		"one":           {User{Roles: Roles{{Admin, "red"}, {Viewer, "red"}}}, []string{"red"}},
		"and a group's": {User{Roles: Roles{{Admin, "red"}}, Groups: []string{"team"}}, []string{"blue", "red"}},
		"whole hub":     {User{Roles: Roles{{Admin, "red"}, {Viewer, ""}}}, nil},
		"a list":        {User{Roles: Roles{{Admin, "red"}}, Portals: []string{"blue"}}, nil},
	} {
		c.user.UID = new(uint32(7))
		if got := RoleNamespaces(a, &c.user); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestLosingTheLastRoleNeverMeansAllPortals(t *testing.T) {
	uid := new(uint32(7))
	for name, c := range map[string]Command{
		"leaving the group": {SetUser: &User{Name: "ann", UID: uid}},
		"group changed":     {SetGroup: &Group{Name: "team"}},
		"group removed":     {RemoveGroup: "team"},
		"namespace removed": {RemoveNamespace: &Removal{Name: "red", ID: 1, Force: true}},
	} {
		a := newReach(t, feature.Newest)
		a.apply(fabric.OK, Command{SetGroup: &Group{Name: "team", Roles: Roles{{Viewer, "red"}}}})
		a.apply(fabric.OK, Command{SetUser: &User{Name: "ann", UID: uid, Groups: []string{"team"}}})
		a.apply(fabric.OK, Command{SetUser: &User{Name: "bob", UID: uid, Groups: []string{"team"}, Roles: Roles{{Viewer, "blue"}}}})
		a.apply(fabric.OK, c)
		ann, _ := GetUser(a, "ann")
		if bob, _ := GetUser(a, "bob"); !slices.Equal(ann.Portals, []string{NoPortal}) || bob.Portals != nil {
			t.Errorf("%s: ann has %q, and bob, who has another role, %q", name, ann.Portals, bob.Portals)
		}
	}
}

func TestASpokeGetsOnlyTheSecretsThatOpenItsPortals(t *testing.T) {
	a := newReach(t, feature.Newest)
	mounts := Portal{Name: "mounts-only", Namespace: "red", Path: "/", Protocols: []string{"fuse"}}
	a.apply(fabric.OK, Command{SetPortal: &mounts})
	a.list("all")
	a.list("here", "red", "blue")
	a.list("elsewhere", "blue")
	a.list("other-protocol", "mounts-only")
	a.list("attached", "eu-main")
	for _, namespace := range []string{"red", "blue"} {
		name := "role-" + namespace
		a.list(name)
		a.apply(fabric.OK, Command{SetUser: &User{Name: name, UID: new(uint32(7)), Roles: Roles{{Viewer, namespace}}}})
		a.apply(fabric.OK, Command{SetKey: &Key{Access: name, Secret: "a long secret", Owner: name}})
	}
	red, _ := GetPortal(a, "red")
	site := Site{Grants: []Grant{{Namespace: "red"}}, Portals: []Portal{red, mounts}}
	site.AddTenants(a, "west", 10)
	var keys, hashes []string
	for _, k := range site.Keys {
		keys = append(keys, k.Access)
	}
	for _, u := range site.Users {
		if u.NTHash != "" {
			hashes = append(hashes, u.Name)
		}
	}
	if want := []string{"all", "attached", "here", "role-red"}; !slices.Equal(keys, want) || !slices.Equal(hashes, want) {
		t.Errorf("the spoke gets the keys %q and the hashes of %q, want %q", keys, hashes, want)
	}
}
