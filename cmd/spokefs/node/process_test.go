package node

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAdminSocket(t *testing.T) {
	ctx := t.Context()
	dir := testenv.SocketDir(t)
	cfg := &config.Hub{Data: dir, Listen: "127.0.0.1:0"}
	p, err := Start(ctx, config.Config{Hub: cfg.WithDefaults()}, "test", slog.New(slog.DiscardHandler))
	must(t, err)
	defer p.Close(ctx)
	client := admin.Dial(dir + "/admin.sock")
	must(t, client.CreateNamespace(ctx, "main"))
	must(t, client.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/", Protocols: []string{"nfs"}}))
	if err := client.Mount(ctx, admin.Mount{Portal: "main", Dir: t.TempDir()}); !errors.Is(err, fabric.Denied) {
		t.Errorf("a FUSE mount of a portal for NFS: %v", err)
	}
	if _, err := client.Outcome(ctx, "main.00.1.1.1.make"); !errors.Is(err, fabric.Invalid) {
		t.Errorf("half an operation ID: %v", err)
	}
	if _, err := new(Process).Portals(ctx); !errors.Is(err, fabric.Unsupported) {
		t.Errorf("a hub's command at a spoke: %v", err)
	}
}
