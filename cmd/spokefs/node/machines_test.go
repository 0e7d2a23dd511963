package node

import (
	"os"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestNodesGoByTheirMachinesNames(t *testing.T) {
	f, ctx := newFabric(t, 2, ""), t.Context()
	f.namespace("data")
	f.spoke("east", "data")
	f.spoke("west", "data")
	hub := f.hubs[0].socket
	machine := got(os.Hostname()).must(t)
	if s := got(hub.At("west/" + machine).Status(ctx)).must(t); !strings.HasPrefix(s.Node, "west/") {
		t.Errorf("the call reached %s", s.Node)
	}
	wantCode(t, "another machine", got(hub.At("west/not-"+machine).Status(ctx)).err, fabric.Unavailable)

	got(hub.Fabric(ctx)).must(t)
	f.hubs[1].stop()
	if stopped := got(hub.Fabric(ctx)).must(t).Hubs[1]; stopped.Error == "" || stopped.Machine != machine {
		t.Errorf("the stopped node is %+v", stopped)
	}
}
