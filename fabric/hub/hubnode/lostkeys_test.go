package hubnode

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
)

// The running hub has the keys in memory, so nothing else fails until it restarts.
func TestLostKeysAreNoticedAndWrittenBack(t *testing.T) {
	t.Parallel()
	flip := func(path string) error {
		p, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		p[len(p)/2] ^= 1
		return os.WriteFile(path, p, 0o600)
	}
	for how, harm := range map[string]func(string) error{"deleted": os.Remove, "damaged": flip} {
		t.Run(how, func(t *testing.T) {
			ctx := t.Context()
			bucket, master := t.TempDir(), filepath.Join(t.TempDir(), "master")
			must(t, os.WriteFile(master, []byte(strings.Repeat("1", 64)), 0o600))
			cfg := hubOn(t, "path = %q\n[hub.encryption]\nkey_file = %q", bucket, master)
			o := operate(t, cfg)
			o.admin = o.hub.Admin(func(context.Context) error { return nil })
			synced(t, o.cold(), "file", noise(1, 100_000))
			must(t, o.admin.SetTenant(ctx, admin.Tenant{Name: "acme"}))
			must(t, o.admin.CreateNamespaceWith(ctx, admin.NewNamespace{Name: "acme", Tenant: "acme"}))
			must(t, o.admin.Rotate(ctx, admin.Rotation{Tenant: "acme"}))
			must(t, o.admin.Rewrap(ctx))
			expect := func(lost bool) {
				t.Helper()
				_, scrubErr := o.admin.Verify(ctx, admin.ScrubStep{Namespace: "main"})
				found, err := o.admin.Fsck(ctx, admin.Fsck{})
				must(t, err)
				for who, said := range map[string]any{"scrub": scrubErr, "fsck": found, "status": o.hub.Requests().Fault} {
					if strings.Contains(fmt.Sprint(said), "keys/") != lost {
						t.Fatalf("keys are lost: %v; %s says: %v", lost, who, said)
					}
				}
			}
			expect(false)

			keys, _ := filepath.Glob(bucket + "/keys/*/*/*")
			for _, path := range keys {
				must(t, harm(path))
			}
			if how == "deleted" {
				eventually(t, "the hub notices by itself", func() bool { return o.hub.Requests().Fault != "" })
			}
			expect(true)
			_, err := o.admin.Fsck(ctx, admin.Fsck{Repair: true})
			must(t, err)
			expect(false)
			o.stop()
			has(t, operate(t, cfg).cold(), "file", noise(1, 100_000))
		})
	}
}
