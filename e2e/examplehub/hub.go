// Package examplehub runs a throwaway hub, so that the examples of the client packages can run.
package examplehub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// Hub says how to reach the hub as its admin.
type Hub struct {
	Socket, URL, Token, Fingerprint string
	Stop                            func()
}

// Start starts a hub with the namespace and portal "main". It panics if that fails.
func Start() Hub {
	ctx := context.Background()
	dir := must(testenv.MakeSocketDir())
	address := must(harness.FreeAddr())
	text := fmt.Appendf(nil, "[hub]\ndata = %q\nlisten = \"127.0.0.1:0\"\napi.listen = %q\n", dir, address)
	process := must(node.Start(ctx, must(config.Parse("example", text)), "example", slog.New(slog.DiscardHandler)))
	h := Hub{Socket: dir + "/admin.sock", URL: "https://" + address}
	h.Stop = func() { check(errors.Join(process.Close(ctx), os.RemoveAll(dir))) }
	c := admin.Dial(h.Socket)
	check(c.CreateNamespace(ctx, "main"))
	check(c.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/"}))
	check(c.SetUser(ctx, admin.User{Name: "example", Roles: system.Roles{{Role: system.Admin}}}))
	h.Token = must(c.CreateAPIToken(ctx, admin.TokenRequest{User: "example", Name: "example", TTL: time.Hour})).Secret
	for _, e := range must(c.Status(ctx)).Endpoints {
		if e.Protocol == "api" {
			h.Fingerprint = e.Note
		}
	}
	return h
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
