// Package hubtest gives the tests of the admin API a hub in their own process. The hub listens on no port.
package hubtest

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/machine"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/system"
)

// Hub has the namespaces "red" and "blue", each with a portal of its name.
type Hub struct {
	*hubnode.Hub
	Ops hubnode.Admin
	// Tokens are those of "root", an admin of the hub; "rita", an admin of red; and "vera", a viewer of red.
	Tokens map[string]string
}

// Open returns a hub that is closed when the test ends.
func Open(t *testing.T) *Hub {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	cfg, err := config.Parse("test", fmt.Appendf(nil, "[hub]\ndata = %q\nbucket.path = %q\n", t.TempDir(), t.TempDir()))
	must(err)
	node, err := hubnode.Open(ctx, *cfg.Hub, hubnode.Deps{Host: machine.Host(slog.New(slog.DiscardHandler))})
	must(err)
	t.Cleanup(func() { must(node.Close()) })
	h := &Hub{Hub: node, Ops: node.Admin(func(context.Context) error { return nil }), Tokens: map[string]string{}}
	for _, name := range []string{"red", "blue"} {
		must(h.CreateNamespace(ctx, name))
		must(h.Ops.SetPortal(ctx, system.Portal{Name: name, Namespace: name, Path: "/"}))
	}
	for user, role := range map[string]system.RoleBinding{
		"root": {Role: system.Admin}, "rita": {Role: system.Admin, Namespace: "red"}, "vera": {Role: system.Viewer, Namespace: "red"},
	} {
		must(h.Ops.SetUser(ctx, admin.User{Name: user, Roles: system.Roles{role}}))
		token, err := h.Ops.CreateAPIToken(ctx, admin.TokenRequest{User: user, Name: "test", TTL: time.Hour})
		must(err)
		h.Tokens[user] = token.Secret
	}
	return h
}
