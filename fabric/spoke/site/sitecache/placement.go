package sitecache

import (
	"math"

	"github.com/zeebo/xxh3"
)

// share is a node's claim on the site's cache.
type share struct {
	seed   uint64  // a hash of the node's name
	weight float64 // its cache size; 0 for a node that only asks
}

func shareOf(name string, bytes int64) share { return share{xxh3.HashString(name), float64(bytes)} }

// mark identifies a share, and is 0 for a node that owns nothing.
func (s share) mark() uint64 { return (s.seed | 1) * uint64(s.weight) }

// bid is the node's score for a run, and the highest bid owns it. This is weighted rendezvous hashing: each node wins in
// proportion to its weight, and when one comes or goes, no run moves between two others. All nodes of a site must
// compute the same, so the formula is part of the protocol.
func (s share) bid(run uint64) float64 {
	z := s.seed ^ run
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	uniform := (float64((z^z>>31)>>12) + 0.5) / (1 << 52)
	return -s.weight / math.Log(uniform)
}

// PeerBytes implements cache.Site with the sum of the other nodes' shares.
func (n namespaceSite) PeerBytes() (bytes int64) {
	for _, p := range *n.site.peers.Load() {
		bytes += int64(p.share.weight)
	}
	return bytes
}
