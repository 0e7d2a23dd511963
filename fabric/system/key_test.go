package system

import (
	"reflect"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestTeamsGolden(t *testing.T) {
	checkAccountsGolden(t, "testdata/teams-v1.golden")
}

func TestHomesGolden(t *testing.T) {
	checkAccountsGolden(t, "testdata/homes-v1.golden")
}

func TestAKeyHasNoMoreThanItsOwner(t *testing.T) {
	uid := new(uint32(7))
	for name, c := range map[string]struct {
		owner User
		key   Key
		want  *Key // nil: it is not served
	}{
		"groups":            {User{UID: uid, GIDs: []uint32{1, 2, 3}}, Key{}, &Key{UID: 7, GID: 1, Groups: []uint32{2, 3}}},
		"no group":          {User{UID: uid}, Key{}, &Key{UID: 7, GID: nobody}},
		"read-only":         {User{UID: uid, ReadOnly: true}, Key{}, &Key{UID: 7, GID: nobody, ReadOnly: true}},
		"owner ends first":  {User{UID: uid, Expires: 20}, Key{Expires: 30}, &Key{UID: 7, GID: nobody, Expires: 20}},
		"key ends first":    {User{UID: uid, Expires: 30}, Key{Expires: 20}, &Key{UID: 7, GID: nobody, Expires: 20}},
		"owner's portals":   {User{UID: uid, Portals: []string{"one"}}, Key{}, &Key{UID: 7, GID: nobody, Buckets: []string{"one"}}},
		"portals in common": {User{UID: uid, Portals: []string{"one", "two"}}, Key{Buckets: []string{"two", "six"}}, &Key{UID: 7, GID: nobody, Buckets: []string{"two"}}},
		"none in common":    {User{UID: uid, Portals: []string{"one"}}, Key{Buckets: []string{"two"}}, nil},
		"disabled":          {User{UID: uid, Disabled: true}, Key{}, nil},
		"expired":           {User{UID: uid, Expires: 10}, Key{}, nil},
		"no uid":            {User{}, Key{}, nil},
	} {
		a := &accounts{t: t}
		c.owner.Name = "alice"
		c.key.Access, c.key.Secret, c.key.Owner = "KEY", "a long secret", "alice"
		a.apply(fabric.OK, Command{SetUser: &c.owner})
		a.apply(fabric.OK, Command{SetKey: &c.key})
		var want []Key
		if c.want != nil {
			c.want.Access, c.want.Secret, c.want.Owner = c.key.Access, c.key.Secret, "alice"
			want = []Key{*c.want}
		}
		if got := ServedKeys(a, 10); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestAKeyEndsWithItsOwner(t *testing.T) {
	a := &accounts{t: t}
	alice := Command{SetUser: &User{Name: "alice", UID: new(uint32(7))}}
	a.apply(fabric.OK, alice)
	a.apply(fabric.OK, Command{SetKey: &Key{Access: "KEY", Secret: "a long secret", Owner: "alice"}})
	a.apply(fabric.OK, Command{RemoveUser: "alice"})
	a.apply(fabric.OK, alice)
	if got := ServedKeys(a, 10); len(got) > 0 {
		t.Errorf("a later user of that name has the keys %+v", got)
	}
}

func TestBadOwnersNamesAndUmasksAreRefused(t *testing.T) {
	a := &accounts{t: t}
	a.createNamespace("data", 1)
	a.apply(fabric.OK, Command{SetTenant: &Tenant{Name: "acme", Weight: 1}})
	a.apply(fabric.OK, Command{SetUser: &User{Name: "alice"}})
	a.apply(fabric.NotExist, Command{SetKey: &Key{Access: "KEY", Secret: "a long secret", Owner: "bob"}})
	a.apply(fabric.NotExist, Command{For: "acme", SetKey: &Key{Access: "KEY", Secret: "a long secret", Owner: "alice", Tenant: "acme"}})
	for _, name := range []string{"two\nlines", "\x1b[2J", strings.Repeat("x", MaxKeyName+1)} {
		a.apply(fabric.Invalid, Command{SetKey: &Key{Access: "KEY", Secret: "a long secret", Name: name}})
	}
	for code, umasks := range map[fabric.Code][]string{
		fabric.OK: {"0", "2", "002", "0027", "077"}, fabric.Invalid: {"8", "775", "-2", "u=rwx", "0o2", "00002"},
	} {
		for _, umask := range umasks {
			a.apply(code, Command{SetPortal: &Portal{Name: "team", Namespace: "data", Path: "/", Umask: umask}})
		}
	}
}
