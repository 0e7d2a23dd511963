package hubnode

import (
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/wire"
)

// OnLastTraffic has record called with the counters of each spoke node that stops cleanly.
func (nl *nodeLinks) OnLastTraffic(record func(admin.FabricNode)) { nl.lastTraffic.Store(&record) }

// RecordLastTraffic implements wire.TrafficRecorder.
func (g rpcHandler) RecordLastTraffic(p identity.Peer, t wire.LastTraffic) {
	if record := g.h.nodeLinks.lastTraffic.Load(); record != nil && g.h.system.Admitted(p.Spoke) {
		down, up := admin.Flow{Socket: t.Down}, admin.Flow{Socket: t.Up}
		(*record)(admin.FabricNode{Name: p.SessionName(), Up: t.Running, Download: &down, Upload: &up})
	}
}
