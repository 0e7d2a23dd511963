package hubnode

import (
	"cmp"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/base/budget"
)

// These limits follow the machine's memory, which is given in bytes, or is 0 if it is unknown.

const fullPack = 16 << 20

// hubShares returns the process's budget, with the shares that settings override.
func hubShares(link config.HubLink, machine int64) budget.Shares {
	shares := budget.Divide(machine)
	shares.Uploads = cmp.Or(link.UploadMemory.Bytes, max(shares.Uploads, 2*int64(link.Uploads)*fullPack))
	shares.Packs = max(shares.Packs, int64(packWriters(link, machine)+1)*fullPack)
	return shares
}

// sessionUploads returns wire.Config.MaxPuts. By default, one session can keep all of a namespace's pack writers busy.
func sessionUploads(link config.HubLink, machine int64) int {
	return cmp.Or(link.Uploads, int(min(max(machine/(4<<30), 16), 64)))
}

// packWriters returns how many packs a namespace writes at once. One connection to S3 carries about 90 MB/s. By default
// a namespace leaves about half of the share to the others.
func packWriters(link config.HubLink, machine int64) int {
	writers := (link.Uploads + 1) / 2
	if writers == 0 {
		writers = int(min(max(machine/(8<<30), 8), 64, budget.Divide(machine).Packs/2/fullPack))
	}
	return max(writers, int(link.UploadMemory.Bytes/(128<<20)))
}
