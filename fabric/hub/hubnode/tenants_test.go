package hubnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// The tenant's key is replaced while the hub runs. A restore needs the newest one, and no other.
func TestATenantsKeySurvivesRotationAndRestore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ctx, bucket, file := t.Context(), filepath.Join(t.TempDir(), "bucket"), filepath.Join(t.TempDir(), "master")
	must(t, os.WriteFile(file, []byte(strings.Repeat("1", 64)), 0o600))
	cfg := hubOn(t, "path = %q\n[hub.encryption]\nkey_file = %q", bucket, file)
	h, err := Open(ctx, cfg, Deps{Host: thisMachine})
	must(t, err)
	a := h.Admin(func(context.Context) error { return nil })
	must(t, errors.Join(a.SetTenant(ctx, admin.Tenant{Name: "acme"}), a.SetTenant(ctx, admin.Tenant{Name: "zeta"})))
	must(t, errors.Join(a.CreateNamespaceWith(ctx, admin.NewNamespace{Name: "main", Tenant: "acme"}), h.Close()))

	o := operate(t, cfg)
	fs, acme, zeta := o.cold(), admin.ForTenant(ctx, "acme"), admin.ForTenant(ctx, "zeta")
	synced(t, fs, "before", noise(1, 200_000))
	_, err = o.admin.Backup(ctx)
	must(t, err)
	must(t, o.admin.Rotate(acme, admin.Rotation{}))
	synced(t, fs, "after", noise(2, 200_000))
	if err := o.admin.Rotate(zeta, admin.Rotation{Tenant: "acme"}); !errors.Is(err, fabric.NotExist) {
		t.Errorf("another tenant rotates the key: %v", err)
	}
	keys, err := o.admin.DataKeys(acme)
	var got []string
	for _, k := range keys {
		got = append(got, fmt.Sprint(k.Scope[:4], " ", k.Tenant, " ", k.Version, " ", k.TenantKey))
	}
	if want := "main acme 1 2, main acme 2 2, tena acme 1 0, tena acme 2 0"; strings.Join(got, ", ") != want || err != nil {
		t.Errorf("the tenant has the keys %q, %v", got, err)
	}
	if keys, err := o.admin.DataKeys(zeta); len(keys) > 0 || err != nil {
		t.Errorf("another tenant sees the keys %+v, %v", keys, err)
	}
	_, err = o.admin.Backup(ctx)
	must(t, err)
	o.stop()

	versions, _ := filepath.Glob(filepath.Join(bucket, "keys/tenant.*/*"))
	aside := filepath.Join(t.TempDir(), "key")
	must(t, errors.Join(os.RemoveAll(versions[0]), os.Rename(versions[1], aside)))
	cfg.Data = t.TempDir()
	if _, err := Restore(ctx, cfg, "", thisMachine); err == nil || !strings.Contains(err.Error(), "keys/tenant.") {
		t.Errorf("restore without the tenant's key: %v", err)
	}
	must(t, os.Rename(aside, versions[1]))
	_, err = Restore(ctx, cfg, "", thisMachine)
	must(t, err)
	fs = operate(t, cfg).cold()
	has(t, fs, "before", noise(1, 200_000))
	has(t, fs, "after", noise(2, 200_000))
}

// A restore gives no removed tenant its access back, and no change to a name that has changed hands since the backup.
func TestTenantsSurviveARestore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	tokens, admins := map[string]string{}, system.Roles{{Role: system.Admin}}
	for _, name := range []string{"kept", "gone"} {
		must(t, h.SetTenant(ctx, admin.Tenant{Name: name}))
		must(t, h.CreateNamespaceWith(ctx, admin.NewNamespace{Name: name, Tenant: name}))
		must(t, h.SetUser(ctx, admin.User{Name: name, Tenant: name, Roles: admins}))
		must(t, h.SetKey(ctx, system.Key{Access: name, Secret: "long enough", Tenant: name}))
		token, err := h.CreateAPIToken(ctx, admin.TokenRequest{User: name, Name: "test", TTL: time.Hour})
		must(t, err)
		tokens[name] = token.Secret
	}
	must(t, h.SetKey(ctx, system.Key{Access: "moved", Secret: "long enough"}))
	backup, err := h.Backup(ctx)
	must(t, err)

	kept := admin.ForTenant(ctx, "kept")
	must(t, h.SetUser(kept, admin.User{Name: "kept", Roles: system.Roles{{Role: system.Viewer}}}))
	_, err = h.RemoveNamespace(ctx, admin.NamespaceRemoval{Name: "gone"})
	must(t, errors.Join(err, h.RemoveTenant(ctx, "gone"), h.RemoveKey(ctx, "moved")))
	for uid := range uint32(2) {
		must(t, h.SetKey(kept, system.Key{Access: "moved", Secret: "long enough", UID: uid}))
	}
	h.stop()
	h.cfg.Hub.Data = t.TempDir()
	_, err = Restore(ctx, *h.cfg.Hub, backup, thisMachine)
	must(t, err)
	h.start(t)

	for name, want := range map[string]string{"kept": "kept [viewer:kept] true", "gone": " [] false"} {
		if who, ok := h.hub.Identify(tokens[name]); fmt.Sprintf("%s %v %v", who.Tenant, who.Roles, ok) != want {
			t.Errorf("%s: %+v, %v", name, who, ok)
		}
	}
	if keys, err := h.Keys(ctx); len(keys) != 1 || keys[0].Tenant != "kept" || h.hub.NamespaceTenant("gone") != "gone" {
		t.Errorf("keys: %+v, %v", keys, err)
	}
}
