package main

import (
	"log/slog"
	"os"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/system"
)

func TestUpKeepsWhatTheOperatorChanged(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "up") // short, for the admin socket
	must(err)
	defer os.RemoveAll(dir)
	c, ctx := &upCmd{Data: dir}, t.Context()
	cfg := &node.HubConfig{Data: c.hubData(), Listen: "127.0.0.1:0"}
	hub, err := node.Start(ctx, node.Config{Hub: cfg.WithDefaults()}, "test", slog.New(slog.DiscardHandler))
	must(err)
	defer hub.Close(ctx)
	must(prepare(ctx, hub, c.spokeData()))
	removed, err := c.key(ctx, hub)
	must(err)
	must(hub.RemoveKey(ctx, removed.Access))
	must(hub.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/", ReadOnly: true}))

	must(prepare(ctx, hub, c.spokeData()))
	if portals, err := hub.Portals(ctx); err != nil || !portals[0].ReadOnly {
		t.Errorf("portals: %+v, %v", portals, err)
	}
	if key, err := c.key(ctx, hub); err != nil || key.Access == removed.Access {
		t.Errorf("the removed key is back: %v", err)
	}
}
