package testbed

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/child"
	"github.com/spokefs/spokefs/fabric/admin"
)

// node is a running spokefs process.
type node struct {
	data      string
	admin     *admin.Client
	endpoints map[string]string // protocol to address
	process   *child.Process
	stopping  sync.Once
}

// startNode runs `binary verb... CONFIG` and waits until the node reports that it is ready. The
// configuration and the log are kept beside the data directory.
func startNode(ctx context.Context, binary, data, config string, verb ...string) (*node, error) {
	if err := os.WriteFile(data+".toml", []byte(config), 0o600); err != nil {
		return nil, err
	}
	spec := child.Spec{Name: filepath.Base(data), Args: slices.Concat([]string{binary}, verb, []string{data + ".toml"}), Log: data + ".log"}
	process, endpoints, err := child.StartNode(ctx, spec)
	if err != nil {
		return nil, err
	}
	n := &node{data: data, endpoints: endpoints, process: process}
	n.admin = admin.Dial(n.socket())
	return n, nil
}

func (n *node) socket() string { return filepath.Join(n.data, "admin.sock") }

// Endpoint returns the address of a protocol: host:port for "nfs", and a URL for "s3".
func (n *node) Endpoint(protocol string) string { return n.endpoints[protocol] }

// PID returns the ID of the node's process.
func (n *node) PID() int { return n.process.PID() }

// stop ends the node. Only the first call reports how it ended.
func (n *node) stop() (err error) {
	n.stopping.Do(func() { err = n.process.Explain(n.process.Stop()) })
	return err
}

// Explain adds the node's name and the end of its log to a non-nil error.
func (n *node) Explain(err error) error {
	if err == nil {
		return nil
	}
	return n.process.Explain(fmt.Errorf("%s: %w", filepath.Base(n.data), err))
}
