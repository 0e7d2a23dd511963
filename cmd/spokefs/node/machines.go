package node

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync/atomic"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
)

// machineName returns the name of this node's machine, or "". In a container, the host name is not the machine's.
func machineName() string {
	host, _ := os.Hostname()
	return cmp.Or(os.Getenv("SPOKEFS_MACHINE"), host)
}

// machineNames remembers the host names in the last view of the fabric. The zero value is ready.
type machineNames struct {
	byNode atomic.Pointer[map[string]string] // "" for a node that has failed to answer; one that is awaited is missing
}

// update records a view, and fills in the machines of its nodes that have stopped answering.
func (m *machineNames) update(view *admin.Fabric) {
	known := m.all()
	byNode := map[string]string{}
	for _, nodes := range [][]admin.FabricNode{view.Hubs, view.Spokes} {
		for i := range nodes {
			n := &nodes[i]
			if n.Machine == "" {
				n.Machine = known[n.Name]
			}
			if n.Machine != "" || n.Error != health.ErrAwaited.Error() {
				byNode[n.Name] = n.Machine
			}
		}
	}
	m.byNode.Store(&byNode)
}

func (m *machineNames) all() map[string]string {
	if byNode := m.byNode.Load(); byNode != nil {
		return *byNode
	}
	return nil
}

// machinesByNode implements gateway.Deps.Machines. It asks the nodes only if one has connected since the last view.
func (p *Process) machinesByNode(ctx context.Context) map[string]string {
	known := p.machines.all()
	isNew := func(l hubnode.Link) bool {
		_, asked := known[l.Name]
		return !asked
	}
	if slices.ContainsFunc(p.hub.SpokeLinks(), isNew) {
		p.QuickFabric(ctx) // for the names that it records
	}
	return p.machines.all()
}
