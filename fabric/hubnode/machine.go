package hubnode

import (
	"cmp"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/wire"
)

// These limits follow the machine's memory, which is given in bytes, or is 0 if it is unknown.

// uploadMemory returns wire.Config.UploadMemory.
func uploadMemory(link config.HubLink, machine int64) int64 {
	if link.UploadMemory.Bytes > 0 {
		return link.UploadMemory.Bytes
	}
	const most = 2 << 30 // has room for a Put on each of a node's connections
	least := wire.Config{MaxPuts: link.Uploads}.WithDefaults().UploadMemory
	return max(least, min(machine/8, most))
}

// sessionUploads returns wire.Config.MaxPuts. By default, one session can keep all of a namespace's pack writers busy.
func sessionUploads(link config.HubLink, machine int64) int {
	return cmp.Or(link.Uploads, int(min(max(machine/(4<<30), 16), 64)))
}

// packWriters returns how many packs a namespace writes at once. One connection to S3 carries about 90 MB/s.
func packWriters(link config.HubLink, machine int64) int {
	writers := (link.Uploads + 1) / 2
	if writers == 0 {
		writers = int(min(max(machine/(8<<30), 8), 64))
	}
	return max(writers, int(link.UploadMemory.Bytes/(128<<20)))
}

// packReadAhead returns pack.Config.Ahead, which suffices for 4 to 32 streams. Only a namespace that is being read uses it.
func packReadAhead(machine int64) int { return int(min(max(machine/64, 128<<20), 1<<30)) }
