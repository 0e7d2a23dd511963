package session

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

const (
	// recheckBatch is how many inodes one call asks for. It is small enough not to delay the calls that clients wait for.
	recheckBatch = 256
	// recheckIdle is after how long without any use of the cache the rest is forgotten.
	recheckIdle = 10 * time.Minute
)

// BeginTerm implements meta.Handler. It tells the hub that nothing of earlier terms is in use, and then asks for the old rights
// again. See "New leaders" in docs/internals/coherence.md.
func (h handler) BeginTerm(term *meta.Term) {
	k, ss := h.k, h.ss
	k.Log.Info("hub leader changed; checking cached metadata", "term", term.Number)
	k.Observers.InvalidateAll(ss.Ctx)
	term.Cleared()
	k.renew(ss) // other nodes wait for it; if it fails, the next renewal confirms the term
	k.recheck(ss, term)
}

// recheck asks for the rights that were held before a term, until that term ends. It pauses while the cache is not being
// used, so that idle nodes cost a new leader nothing.
func (k *Keeper) recheck(ss *remote.Session, term *meta.Term) {
	defer term.End()
	uses := term.Uses()
	for batch := range slices.Chunk(term.Unchecked(), recheckBatch) {
		if !k.awaitCacheUse(ss.Ctx, term, uses) {
			return
		}
		wants, ok := term.Wants(batch)
		if !ok {
			return
		}
		states, err := k.Hub.Resolver().AcquireAll(ss.Ctx, wants)
		if err == nil && len(wants) > 0 { // after an error, such as a held file, clients ask for what they need
			term.Check(wants, states)
			uses = term.Uses()
		}
	}
}

// awaitCacheUse reports whether the cache's count of uses moves on within recheckIdle.
func (k *Keeper) awaitCacheUse(ctx context.Context, term *meta.Term, uses uint64) bool {
	var pause time.Duration
	for until := k.Now().Add(recheckIdle); k.Now() < until; {
		if term.Uses() != uses {
			return true
		}
		if !env.Backoff(ctx, &pause) {
			break
		}
	}
	return false
}
