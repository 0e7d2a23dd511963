package planner

import (
	"hash/crc32"

	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
)

// maxClients bounds the clients that one data set remembers.
const maxClients = 16

func (s *dataSet) clientNames() (names []string) {
	for _, client := range s.clients {
		name := "local"
		if client.IsValid() {
			name = client.String()
		}
		names = append(names, name)
	}
	return names
}

// processOf returns who makes an access. NFS 3 names nobody, so its clients are told apart by their addresses.
func (s *dataSet) processOf(a *prefetch.Access) uint32 {
	if a.Process != 0 || !a.Client.IsValid() || len(s.clients) < 2 {
		return a.Process
	}
	return follow.WholeClient | crc32.ChecksumIEEE(a.Client.AsSlice())
}
