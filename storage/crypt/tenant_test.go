package crypt

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

func deleteKeys(t *testing.T, stored storage.Bucket, scope string, version int) {
	for _, k := range must(Keys(t.Context(), stored)) {
		if k.Scope == scope && k.Version == version {
			check(t, stored.Delete(t.Context(), k.object.Key))
		}
	}
}

func TestATenantsObjectsNeedItsKey(t *testing.T) {
	ctx, stored := t.Context(), &mem.Bucket{}
	b := New(stored, masters("1"))
	b.SetTenant("a", 1)
	b.SetTenant("b", 2)
	for _, key := range []string{"a/x", "b/x", "c/x"} {
		check(t, b.Put(ctx, key, text(100)))
	}
	// Neither rotation needs to be told the tenants' scopes.
	check(t, New(stored, masters("1")).RotateTenant(ctx, 1))
	check(t, New(stored, masters("21")).Rewrap(ctx))
	deleteKeys(t, stored, TenantScope(1), 1)
	check(t, New(stored, masters("2")).Unlock(ctx))
	if !bytes.Equal(whole(t, New(stored, masters("2")), "a/x"), text(100)) {
		t.Error("other bytes after the rotations")
	}

	deleteKeys(t, stored, TenantScope(1), 2)
	for key, want := range map[string]error{"a/x": storage.ErrCorrupt, "b/x": nil, "c/x": nil} {
		if _, err := New(stored, masters("2")).Size(ctx, key); !errors.Is(err, want) {
			t.Errorf("%s without the key of tenant 1: %v", key, err)
		}
	}
}

func TestTenantGolden(t *testing.T) {
	const name = "testdata/tenant-v1.json"
	objects, stored := map[string][]byte{}, &mem.Bucket{}
	if os.Getenv("REWRITE") != "" {
		b := New(stored, masters("1"))
		b.SetTenant("a", 7)
		check(t, b.Put(t.Context(), "a/x", text(10)))
		for o := range stored.List(t.Context(), "", "") {
			objects[o.Key] = whole(t, stored, o.Key)
		}
		check(t, os.WriteFile(name, must(json.MarshalIndent(objects, "", " ")), 0o644))
	}
	p, err := os.ReadFile(name)
	check(t, errors.Join(err, json.Unmarshal(p, &objects)))
	for key, body := range objects {
		replace(t, stored, key, body)
	}
	if !bytes.Equal(whole(t, New(stored, masters("1")), "a/x"), text(10)) {
		t.Error("other bytes; a changed format needs a new version")
	}
}
