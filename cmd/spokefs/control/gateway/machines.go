package gateway

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

// Machines returns host names by the names of nodes. A spoke node reports its own, so it proves nothing.
func (g *Gateway) Machines(ctx context.Context) map[string]string { return g.deps.Machines(ctx) }

// linkTo is Hub.LinkTo, and also accepts SPOKE/MACHINE. It looks only within the spoke, for which the caller was authorized.
func (g *Gateway) linkTo(ctx context.Context, target string) (*hubnode.Link, error) {
	link, err := g.deps.Hub.LinkTo(target)
	spoke, machine, _ := strings.Cut(target, "/")
	if machine == "" || !errors.Is(err, fabric.Unavailable) {
		return link, err
	}
	machines := g.Machines(ctx)
	var nodes []string
	for _, l := range g.deps.Hub.SpokeLinks() {
		if l.Spoke == spoke && strings.EqualFold(machines[l.Name], machine) {
			nodes = append(nodes, l.Name)
		}
	}
	switch len(nodes) {
	case 0:
		return nil, err
	case 1:
		return g.deps.Hub.LinkTo(nodes[0])
	}
	return nil, &fabric.Error{Op: fmt.Sprintf("node %.140q", target), Code: fabric.Invalid,
		Err: fmt.Errorf("several nodes have that host name; name one of %s", strings.Join(nodes, ", "))}
}
