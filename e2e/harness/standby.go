package harness

import (
	"context"
	"fmt"
)

// AddStandby starts a standby with its bucket in store, and restarts the hub so that it copies itself there by way of
// endpoint.
func (w *World) AddStandby(ctx context.Context, store *MinIO, endpoint string) (*Node, error) {
	n, err := w.node("standby", Spec{Store: store, Lease: w.Hub.spec.Lease}, "hub", "standby")
	if err != nil {
		return nil, err
	}
	w.standby = n
	if err := n.configure(); err != nil {
		return nil, err
	}
	if err := n.start(func(string) {}); err != nil {
		return nil, err
	}
	w.Hub.spec.Config += fmt.Sprintf("\n[hub.standby]\naddress = %q\n"+
		"[hub.standby.bucket]\nkind = \"s3\"\nendpoint = %q\nbucket = %q\ncredentials = %q\n",
		n.Endpoint("hub"), endpoint, store.Bucket, n.file("secret"))
	if err := w.Hub.Stop(); err != nil {
		return nil, err
	}
	return n, w.Hub.Start(ctx)
}

// ConfigFile returns the path of the node's config file.
func (n *Node) ConfigFile() string { return n.file("toml") }
