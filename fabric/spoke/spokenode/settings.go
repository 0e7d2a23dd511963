package spokenode

import (
	"cmp"

	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/wire"
)

// spokeShares returns the node's budget on a machine with so many bytes of memory or 0, with the shares that settings override.
func spokeShares(cfg config.Spoke, machine int64) budget.Shares {
	shares := budget.Divide(cmp.Or(cfg.Memory.Bytes, machine))
	shares.Sending = max(shares.Sending, 2*cfg.Link.InFlight.Bytes)
	shares.Fetching = max(shares.Fetching, cfg.Link.InFlight.Bytes)
	if cfg.Memory.Bytes > 0 || machine == 0 { // a setting counts no memory of jobs
		shares.Chunks = min(cfg.Memory.Bytes/16, 4<<30)
	}
	return shares
}

// The most that one namespace uses by default, in bytes. Below that, its windows follow the link.
const (
	maxUploadWindow = 2 << 30 // what the default number of connections can use
	maxFetchWindow  = 2 << 30
)

// spokeConfig returns the settings of one namespace, given the same as spokeShares.
func spokeConfig(cfg config.Spoke, machine int64) spoke.Config {
	shares, inFlight := spokeShares(cfg, machine), cfg.Link.InFlight.Bytes
	ahead := cmp.Or(inFlight, min(shares.Fetching, maxFetchWindow))
	return spoke.Config{
		Inodes: cachedInodes(cfg.Memory.Bytes, machine), PrefetchMode: cfg.Mode(),
		ReadAhead: ahead, Prefetch: ahead, UploadWindow: cmp.Or(inFlight, min(shares.Sending/2, maxUploadWindow)),
	}
}

// cachedInodes returns how many inodes a namespace caches, given the setting `memory` and the machine's, each in bytes or 0.
// By default the cache takes about a fiftieth of a large machine, since that runs jobs too.
func cachedInodes(setting, machine int64) int {
	const least, most = 1 << 18, 1 << 22 // an eviction sorts all inodes
	if setting > 0 || machine > 0 && machine < least*(4<<10) {
		return int(cmp.Or(setting, machine) / (4 << 10))
	}
	return int(min(max(machine/(64<<10), least), most))
}

// keepFreeOf returns journal.Config.KeepFree. A limit that the operator has set is never exceeded, and neither is the one by
// which another node sizes its copy.
func keepFreeOf(cfg config.Spoke) int64 {
	switch {
	case cfg.Journal.Bytes != 0 || cfg.Peer.CopyJournal:
		return 0
	case len(cfg.CacheDirs) > 0:
		return cfg.JournalQuota()
	}
	return cfg.JournalQuota() + cfg.Cache.Bytes/3 // with less, the cache would evict
}

// wireConfig returns the settings of the connections to the hub.
func wireConfig(cfg config.Spoke, dial host.Dialer) wire.Config {
	link := cfg.Link
	c := wire.Config{
		Speaks: cfg.Versions(), Dialer: dial, Window: int32(link.Window.Bytes), SocketWindow: int32(link.Window.Bytes),
		ContentConns: link.MinConnections, MaxContentConns: link.MaxConnections,
	}
	if cfg.Wan != "" {
		c.SocketWindow = c.WithDefaults().Window // a simulated link holds its bytes outside the sockets
	}
	return c
}
