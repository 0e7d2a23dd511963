package harness

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
)

// settle gives a node its host, and the addresses that it keeps over restarts.
func (n *Node) settle() (err error) {
	if n.host, err = n.spec.Net.host(); err != nil {
		return err
	}
	n.endpoints = map[string]string{}
	for i, protocol := range []string{"hub", "cluster", "nfs", "s3"} {
		if n.host != nil {
			n.endpoints[protocol] = fmt.Sprint(n.host.Addr, ":", 7070+i)
		} else if n.endpoints[protocol], err = FreeAddr(); err != nil {
			return err
		}
	}
	if n.hub && n.spec.Cluster {
		n.cluster = n.endpoints["cluster"]
	}
	return nil
}

// JoinHub starts one more node of the hub, which was started with Spec.Cluster.
func (w *World) JoinHub(ctx context.Context, name string) (*Node, error) {
	token, err := w.Hub.Admin.HubToken(ctx, time.Minute)
	if err != nil {
		return nil, err
	}
	n, err := w.node(name, w.Hub.spec, "hub", "--join", token)
	if err != nil {
		return nil, err
	}
	w.hubs = append(w.hubs, n)
	return n, n.Start(ctx)
}

// Hubs are the hub's nodes.
func (w *World) Hubs() []*Node { return append([]*Node{w.Hub}, w.hubs...) }

// Leader is the node that leads the namespace, and the others. It waits until all that run agree.
func (w *World) Leader(ctx context.Context) (leader *Node, rest []*Node, err error) {
	for {
		if leader, rest := w.agreed(ctx); leader != nil {
			return leader, rest, nil
		}
		if !retry.Sleep(ctx, 50*time.Millisecond) {
			return nil, nil, fmt.Errorf("the hub's nodes do not agree on a leader: %w", ctx.Err())
		}
	}
}

// agreed gives the leader if all that run name it, and all nodes vote.
func (w *World) agreed(ctx context.Context) (leader *Node, rest []*Node) {
	names := map[string]bool{}
	for _, n := range w.Hubs() {
		if !n.Running() {
			continue
		}
		s, err := n.Admin.Status(ctx)
		if err != nil || len(s.Namespaces) == 0 || s.Namespaces[0].Voters < len(w.Hubs()) {
			return nil, nil
		}
		names[s.Namespaces[0].Leader] = true
		if s.Namespaces[0].Leading {
			leader = n
		} else {
			rest = append(rest, n)
		}
	}
	if len(names) != 1 {
		return nil, nil
	}
	return leader, rest
}

// bucket is the folder that the nodes of a hub share, where they have no S3.
func (w *World) bucket() string { return filepath.Join(w.Dir, "bucket") }
