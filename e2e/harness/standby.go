package harness

import (
	"context"
	"fmt"
)

// AddStandby starts a standby with its bucket in store, in a region or else on the loopback. It restarts the hub's nodes
// so that they copy there by way of endpoint.
func (w *World) AddStandby(ctx context.Context, in *Region, store *MinIO, endpoint string) (n *Node, err error) {
	spec := Spec{Store: store, Lease: w.Hub.spec.Lease}
	if in != nil {
		n, err = in.node(w, "standby", spec, "hub", "standby")
	} else {
		n, err = w.node("standby", spec, "hub", "standby")
	}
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
	for _, hub := range w.Hubs() {
		hub.spec.Config += fmt.Sprintf("\n[hub.standby]\naddress = %q\n"+
			"[hub.standby.bucket]\nkind = \"s3\"\nendpoint = %q\nbucket = %q\ncredentials = %q\n",
			n.Endpoint("hub"), endpoint, store.Bucket, n.file("secret"))
		if err := hub.Stop(); err != nil {
			return nil, err
		}
		if err := hub.Start(ctx); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// ConfigFile returns the path of the node's config file.
func (n *Node) ConfigFile() string { return n.file("toml") }
