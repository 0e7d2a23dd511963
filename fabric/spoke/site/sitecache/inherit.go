package sitecache

import (
	"context"
	"iter"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

const (
	// seniority is how much earlier a node must have started to count as a former owner. Nodes that start together have
	// nothing for each other.
	seniority = time.Minute
	// inheritTime is how long after its start a node asks former owners. That adds a round trip on the LAN to each cold fetch.
	inheritTime = 24 * time.Hour
)

// FormerOwner implements cache.Site. It returns the highest bidder among the nodes that were there before this one.
func (n namespaceSite) FormerOwner(run cache.Run) cache.Peer {
	s, now := n.site, time.Now()
	if now.Sub(s.started) > inheritTime {
		return nil
	}
	var best *peer
	highest := 0.0
	for _, p := range *s.peers.Load() {
		if s.started.Sub(p.started) < seniority {
			continue
		}
		if bid := p.share.bid(uint64(run)); bid > highest {
			best, highest = p, bid
		}
	}
	if best == nil || best.trouble(now) != nil || !s.Owns(run) {
		return nil
	}
	return formerOwner{best, n.id}
}

// formerOwner is a cache.Peer that fetches nothing from the hub.
type formerOwner namespacePeer

// Fetch implements cache.Peer.
func (p formerOwner) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref, _ []cache.Run) iter.Seq2[storage.Blob, error] {
	return namespacePeer(p).fetch(ctx, opInherit, how, refs, nil)
}
