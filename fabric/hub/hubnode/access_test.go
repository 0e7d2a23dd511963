package hubnode

import (
	"errors"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestRestoreKeepsNarrowedAccess(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	must(t, n.CreateNamespace(ctx, "two"))
	for _, name := range []string{"removed", "moved"} {
		must(t, n.SetPortal(ctx, system.Portal{Name: name, Namespace: "two", Path: "/"}))
	}
	n.admit(t, "west", "main")
	n.admit(t, "west", "two")
	name, err := n.Backup(ctx)
	must(t, err)

	must(t, n.CreateNamespace(ctx, "later"))
	n.admit(t, "west", "later")
	narrow := system.Grant{Namespace: "main", ReadOnly: true, Protocols: []string{"nfs"}}
	readOnly := system.Portal{Name: "main", Namespace: "main", Path: "/", ReadOnly: true}
	must(t, errors.Join(
		n.SetGrant(ctx, admin.Grant{Spoke: "west", Grant: narrow}),
		n.SetGrant(ctx, admin.Grant{Spoke: "west", Grant: system.Grant{Namespace: "two"}, Withdraw: true}),
		n.SetPortal(ctx, readOnly),
		n.SetPortal(ctx, system.Portal{Name: "moved", Namespace: "later", Path: "/"}),
		n.RemovePortal(ctx, "removed"),
	))
	n.stop()
	must(t, os.RemoveAll(n.cfg.Hub.Data))
	_, err = Restore(ctx, *n.cfg.Hub, name, thisMachine)
	must(t, err)
	n.start(t)
	if spokes, err := n.Spokes(ctx); err != nil || !reflect.DeepEqual(spokes, []system.Spoke{{Name: "west", Grants: []system.Grant{narrow}}}) {
		t.Errorf("spokes: %+v, %v", spokes, err)
	}
	if portals, err := n.Portals(ctx); err != nil || !reflect.DeepEqual(portals, []system.Portal{readOnly}) {
		t.Errorf("portals: %+v, %v", portals, err)
	}
}

func TestRestoreGivesNoKeyBackWhoseOwnerHasLostIt(t *testing.T) {
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	addUser := func(name string) { must(t, n.SetUser(ctx, admin.User{Name: name, UID: new(uint32(1000))})) }
	setKey := func(access, owner string) {
		must(t, n.SetKey(ctx, system.Key{Access: access, Secret: "a long secret", Owner: owner}))
	}
	addUser("leaves")
	addUser("stays")
	setKey("REMOVED", "leaves")
	setKey("MOVED", "stays")
	setKey("KEPT", "stays")
	name, err := n.Backup(ctx)
	must(t, err)

	must(t, n.RemoveUser(ctx, "leaves"))
	addUser("later")
	setKey("MOVED", "later")
	n.stop()
	must(t, os.RemoveAll(n.cfg.Hub.Data))
	_, err = Restore(ctx, *n.cfg.Hub, name, thisMachine)
	must(t, err)
	n.start(t)
	if keys, err := n.Keys(ctx); err != nil || len(keys) != 1 || keys[0].Access != "KEPT" {
		t.Errorf("keys: %+v, %v", keys, err)
	}
}

func TestRestoreGivesNoPortalBackToAKeyOrUser(t *testing.T) {
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	setRole := func(namespace string) {
		roles := system.Roles{{Role: system.Viewer, Namespace: namespace}}
		must(t, n.SetUser(ctx, admin.User{Name: "ann", UID: new(uint32(7)), Roles: roles}))
	}
	must(t, n.CreateNamespace(ctx, "early"))
	must(t, n.SetPortal(ctx, system.Portal{Name: "view", Namespace: "early", Path: "/"}))
	must(t, n.SetKey(ctx, system.Key{Access: "KEY", Secret: "a long secret", Buckets: []string{"view"}}))
	setRole("early")
	name, err := n.Backup(ctx)
	must(t, err)

	must(t, n.RemovePortal(ctx, "view"))
	must(t, n.CreateNamespace(ctx, "late"))
	setRole("late") // which the backup lacks
	n.stop()
	must(t, os.RemoveAll(n.cfg.Hub.Data))
	_, err = Restore(ctx, *n.cfg.Hub, name, thisMachine)
	must(t, err)
	n.start(t)
	none := []string{system.NoPortal}
	if keys, err := n.Keys(ctx); err != nil || len(keys) != 1 || !slices.Equal(keys[0].Buckets, none) {
		t.Errorf("keys: %+v, %v", keys, err)
	}
	if users, err := n.Users(ctx); err != nil || len(users) != 1 || !slices.Equal(users[0].Portals, none) {
		t.Errorf("users: %+v, %v", users, err)
	}
}
