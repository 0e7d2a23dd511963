package spokenode

import (
	"cmp"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/wire"
)

// spokeConfig returns the settings of one namespace, on a machine with so many bytes of memory or 0.
func spokeConfig(cfg config.Spoke, machine int64) spoke.Config {
	inFlight := cfg.Link.InFlight.Bytes
	c := spoke.Config{
		Inodes: cachedInodes(cfg.Memory.Bytes, machine), PrefetchMode: cfg.Mode(),
		ReadAhead: inFlight, Prefetch: inFlight, UploadWindow: inFlight,
	}
	if inFlight == 0 {
		memory := cmp.Or(cfg.Memory.Bytes, machine)
		c.UploadWindow = min(memory/8, maxUploadWindow)
		c.Prefetch = readAheadLimit(memory)
		c.ReadAhead = c.Prefetch
	}
	return c
}

// cachedInodes returns how many inodes a namespace caches, given the setting `memory` and the machine's, each in bytes or 0.
// By default the cache takes about a fiftieth of the machine, since that runs jobs too.
func cachedInodes(setting, machine int64) int {
	if setting > 0 {
		return int(setting / (4 << 10))
	}
	const least, most = 1 << 18, 1 << 22 // an eviction sorts all inodes
	return int(min(max(machine/(64<<10), least), most))
}

// chunkMemory returns cache.Config.Memory, given the same as cachedInodes.
func chunkMemory(setting, machine int64) int64 { return min(cmp.Or(setting/16, machine/64), 4<<30) }

// maxUploadWindow is what the default number of connections can use, in bytes.
const maxUploadWindow = 2 << 30

// readAheadLimit returns the default limit on the bytes being fetched ahead, given the node's memory or 0. Below it
// they follow the link. They go to the cache's disk, but wait in memory while that falls behind.
func readAheadLimit(memory int64) int64 {
	const least, most = 256 << 20, 1 << 30
	if memory == 0 {
		return most
	}
	return min(max(memory/4, least), most)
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
