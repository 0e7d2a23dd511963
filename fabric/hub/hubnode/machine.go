package hubnode

import (
	"cmp"

	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/percore"
)

// These limits follow the machine's memory, which is given in bytes, or is 0 if it is unknown.

const fullPack = 16 << 20

// hubShares returns the process's budget, with the shares that settings override.
func hubShares(link config.HubLink, machine int64) budget.Shares {
	shares := budget.Divide(machine)
	shares.Uploads = cmp.Or(link.UploadMemory.Bytes, max(shares.Uploads, 2*sessionMemory(link)))
	shares.Packs = max(shares.Packs, int64(packWriters(link, machine)+1)*fullPack)
	return shares
}

// sessionMemory returns wire.Config.SessionMemory. By default only the memory for all uploads limits a session.
func sessionMemory(link config.HubLink) int64 { return int64(link.Uploads) * fullPack }

// packWriters returns how many packs a namespace writes at once. One connection to S3 takes about 45 MB/s, so by default that
// is what the memory allows. Some connections are left for reads.
func packWriters(link config.HubLink, machine int64) int {
	writers := (link.Uploads + 1) / 2
	if writers == 0 {
		writers = min(budget.Divide(machine).PackWriters(), percore.BucketConnections()*3/4)
	}
	return max(writers, int(link.UploadMemory.Bytes/(128<<20)))
}

// packReaders returns how many GETs one fetch has in progress, and how many packs a namespace preloads at once.
func packReaders(machine int64) int { return int(min(max(machine/(8<<30), 8), 64)) }
