package node

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// stopPatience is how long a stopping node waits without progress.
	stopPatience = time.Minute
	// leastProgress is how many bytes it must send in that time. Renewals alone send far fewer.
	leastProgress = 256 << 10
)

// stopContext returns the context of Close, which ends once publishing makes no progress.
func (p *Process) stopContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if p.hub != nil && p.hub.Replaced() { // nothing can be published any more
		return context.WithTimeout(ctx, time.Second)
	}
	if p.remote == nil {
		return context.WithTimeout(ctx, stopPatience)
	}
	hubs := append(p.spoke.FurtherHubs(), p.remote)
	spokes := p.spoke.Namespaces()
	return whileGrowing(ctx, func() (sent int64) {
		if sendsInVain(spokes) {
			return 0
		}
		for _, hub := range hubs {
			sent += hub.Link().Up.Socket
		}
		return sent
	})
}

// sendsInVain reports whether the uploads of all namespaces with unpublished changes keep failing. Their bytes are no progress.
func sendsInVain(spokes map[string]*spoke.Spoke) (inVain bool) {
	for _, s := range spokes {
		if s.Status().Dirty == 0 {
			continue
		}
		if s.Counts().UploadsFailing < stopPatience/2 {
			return false
		}
		inVain = true
	}
	return inVain
}

// shortenIfKept offers the mounts to the keeper, and returns the context for the rest of a stop. Kept mounts wait for a
// successor, which publishes what is left, so the stop then ends after stopPatience.
func shortenIfKept(ctx context.Context, leaveToKeeper func(context.Context) bool) (context.Context, context.CancelFunc) {
	brief, cancel := context.WithTimeout(ctx, stopPatience)
	if leaveToKeeper(brief) {
		return brief, cancel
	}
	return ctx, cancel
}

// whileGrowing returns a context that ends once sent has grown by less than leastProgress in stopPatience.
func whileGrowing(ctx context.Context, sent func() int64) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	before := sent()
	go func() {
		defer cancel()
		for {
			if !retry.Sleep(ctx, stopPatience) {
				return
			}
			now := sent()
			if now-before < leastProgress {
				return
			}
			before = now
		}
	}()
	return ctx, cancel
}
