// Package backups saves a hub's metadata to its bucket, and keeps a hub that has gone back in time from destroying what the
// later hub has left. Package storage/backup has the format, and package restore reads it back.
package backups

import (
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/disk"
)

// Node is the hub node that a Scheduler and a Guard work for. They use it only once it has opened its bucket and its system group.
type Node struct {
	Config config.Backup
	Host   host.Host
	Dir    disk.Dir // the data directory
	Jobs   *jobs.Runner

	Bucket     *hubbucket.Layers
	System     *systemgroup.Group
	Namespaces *serving.Set
}

// restored reports whether the namespace has begun a history that no operator has confirmed.
func restored(n *serving.Namespace) bool {
	v, done := n.State.View()
	defer done()
	return namespace.Restored(v) != 0
}

func clockOf(n *serving.Namespace) namespace.Clock {
	v, done := n.State.View()
	defer done()
	return namespace.GetClock(v)
}
