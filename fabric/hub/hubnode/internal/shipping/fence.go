package shipping

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
)

var errReplaced = fmt.Errorf("%w; the last lines of the log say whether the data directory is still needed", replica.ErrReplaced)

// FenceEvery is the time between two looks for a promotion.
var FenceEvery = 2 * time.Second

// ownLookEvery is after how many looks the hub's own bucket is checked even though the standby's has answered.
const ownLookEvery = 30

// fenceTimeout bounds one look at one bucket.
const fenceTimeout = 5 * time.Second

// Fence keeps a hub from serving beside its successor. It learns of one from the standby's bucket, from a spoke, or from
// its own bucket, where it leaves word for the other nodes and for its next start. Once closed, it never opens.
type Fence struct {
	*env
	standby *standbyBucket

	own       atomic.Pointer[promotionProof]
	confirmed atomic.Pointer[fabric.Instant] // no promotion had been claimed by then
	handover  atomic.Bool                    // one was asked for
	sealErr   atomic.Pointer[error]          // of the handover's last attempt
	closed    atomic.Bool                    // to spokes
	replaced  atomic.Bool
	stopping  atomic.Bool // the last of the log is being written to the bucket
}

// promotionProof has the number of promotions that led to a hub, and its proof if that is not 0.
type promotionProof struct {
	number uint64
	proof  string
}

// promotions returns the hub's own, or nil at a node that has joined and has no state yet.
func (f *Fence) promotions() *promotionProof {
	if own := f.own.Load(); own != nil || f.node.Joined && f.node.System.State.Applied() == 0 {
		return own
	}
	own := &promotionProof{number: f.node.System.Promotions()}
	if own.number > 0 {
		own.proof, _ = f.node.CA.PromotionProof(own.number) // it fails only for a key that OpenCA refuses
	}
	f.own.Store(own)
	return own
}

// inOwnBucket returns the promotion that would replace the hub. The node must have its state.
func (f *Fence) inOwnBucket() replica.Promotion {
	return replica.Promotion{Bucket: f.node.Bucket.Owned, Number: f.promotions().number + 1}
}

// inStandbyBucket is inOwnBucket for the standby's bucket.
func (f *Fence) inStandbyBucket() replica.Promotion {
	return replica.Promotion{Bucket: f.standby.stored, Number: f.promotions().number + 1}
}

// open refuses to start a hub that was replaced. A standby's bucket that cannot be reached is no error.
func (f *Fence) open(ctx context.Context) error {
	err := f.checkOwnBucket(ctx)
	if errors.Is(err, replica.ErrReplaced) {
		f.standDown()
	}
	if err != nil {
		return err
	}
	if !f.cfg.Standby.Enabled() {
		return nil
	}
	return f.look(ctx, false)
}

// Watch returns an error once the hub was replaced, and nil when ctx ends or if there is no standby.
func (f *Fence) Watch(ctx context.Context) error {
	for looks := 1; f.cfg.Standby.Enabled() && retry.Sleep(ctx, FenceEvery); looks++ {
		if err := f.look(ctx, looks%ownLookEvery == 0); err != nil {
			return err
		}
	}
	return nil
}

// checkOwnBucket also confirms a hub that has never reached its standby's bucket, since nothing there can replace it. So
// stop_after does not pause a promoted hub whose own standby is in the region that was lost.
func (f *Fence) checkOwnBucket(ctx context.Context) error {
	own, asked := f.promotions(), f.deps.Boot()
	if own == nil {
		return nil
	}
	next := f.inOwnBucket()
	err := next.Check(ctx)
	if errors.Is(err, replica.ErrReplaced) {
		return errReplaced
	}
	if err != nil || f.standby.failures.Load() == 0 {
		return err
	}
	possible, err := next.Has(ctx, replica.Possible)
	if err == nil && !possible {
		f.confirmed.Store(&asked)
	}
	return err
}

// look returns an error only if the hub was replaced. The shippers report a bucket that fails.
//
// A standby claims its promotion in its own bucket first. So the hub's bucket can add nothing while that one answers, unless
// the config now names another. both makes it look there anyway.
func (f *Fence) look(ctx context.Context, both bool) error {
	var claims hubbucket.Claims
	var ownErr error
	farErr := briefly(ctx, func(ctx context.Context) (err error) {
		claims, err = f.checkStandbyBucket(ctx)
		return err
	})
	called := claims != nil && (claims.Asked() || f.inStandbyBucket().In(claims, replica.Handover))
	if !errors.Is(farErr, replica.ErrReplaced) && (both || called || farErr != nil || !f.standby.ours.Load()) {
		ownErr = briefly(ctx, f.checkOwnBucket)
	}
	if errors.Is(errors.Join(farErr, ownErr), replica.ErrReplaced) {
		f.standDown()
		return errReplaced
	}
	if called {
		briefly(ctx, func(ctx context.Context) error { return f.answerOperator(ctx, claims, ownErr) }) // or the next look does
	}
	return f.CheckSeal()
}

func briefly(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()
	return do(ctx)
}

// CheckSeal continues a planned switch that another node or an earlier process has begun.
func (f *Fence) CheckSeal() error {
	switch {
	case !isSealed(f.node.System.State):
	case f.cfg.Standby.Enabled():
		f.beginHandover()
	default:
		return fmt.Errorf("%w, and needs [hub.standby] to finish", systemgroup.ErrHandover)
	}
	return nil
}

// checkStandbyBucket returns no claims with an error, and at a node that has no state yet.
func (f *Fence) checkStandbyBucket(ctx context.Context) (claims hubbucket.Claims, _ error) {
	own, asked := f.promotions(), f.deps.Boot()
	if own == nil {
		return nil, nil
	}
	err := f.standby.checkOwner(ctx)
	if err == nil || errors.Is(err, storage.ErrNotExist) {
		claims, err = hubbucket.ReadClaims(ctx, f.standby.stored)
	}
	if f.inStandbyBucket().In(claims, replica.Claimed) {
		err = replica.ErrReplaced
	}
	if err != nil {
		f.standby.failures.Add(1)
		return nil, err
	}
	f.standby.failures.Store(0)
	f.confirmed.Store(&asked)
	return claims, nil
}

// answerOperator answers an operator who asks whether the hub runs, or wants it to hand over. ownErr is how the hub's own
// bucket has just failed. Without that bucket a handover could not end, so the hub goes on serving what it can.
func (f *Fence) answerOperator(ctx context.Context, claims hubbucket.Claims, ownErr error) error {
	if f.node.System.Log.Leader().ID == "" { // a minority cannot hand over
		return nil
	}
	var obstacle error
	if ownErr != nil {
		obstacle = fmt.Errorf("it cannot reach its own bucket: %w", ownErr)
	} else if last := f.sealErr.Load(); last != nil {
		obstacle = *last
	} else {
		obstacle = f.node.Bucket.Rollbacks.Unconfirmed()
	}
	if claims.Asked() {
		hubbucket.Answer(ctx, f.standby.stored, obstacle)
	}
	if !f.inStandbyBucket().In(claims, replica.Handover) || obstacle != nil {
		return nil
	}
	err := f.node.Bucket.Rollbacks.Refresh(ctx) // another node may just have found one, and would never ship its seal
	if err == nil && f.node.Bucket.Rollbacks.Unconfirmed() == nil {
		f.beginHandover()
	}
	return err
}

func (f *Fence) beginHandover() {
	if !f.handover.Swap(true) {
		f.node.Fail(systemgroup.ErrHandover)
	}
}

// standDown stops serving at once, and ends the node.
func (f *Fence) standDown() {
	f.closed.Store(true)
	if f.replaced.Swap(true) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), fenceTimeout)
	defer cancel()
	if err := f.inOwnBucket().Record(ctx, replica.Claimed); err != nil {
		f.slog.Warn("cannot record in the hub's bucket that it was replaced", "err", err)
	}
	f.node.Fail(errReplaced)
}

// paused reports whether hub.standby.stop_after has passed since the node last knew that it was not replaced.
func (f *Fence) paused() bool {
	limit, confirmed := f.cfg.Standby.StopAfter.Duration, f.confirmed.Load()
	return limit > 0 && (confirmed == nil || f.deps.Boot().Sub(*confirmed) >= limit)
}

// isLater reports whether a proof is that of a promotion after the hub's own.
func (f *Fence) isLater(presented string) bool {
	own := f.promotions()
	if own == nil || presented <= own.proof {
		return false
	}
	digits, _, _ := strings.Cut(presented, "-")
	number, _ := strconv.ParseUint(digits, 16, 64)
	want, err := f.node.CA.PromotionProof(number)
	return err == nil && number > own.number && subtle.ConstantTimeCompare([]byte(presented), []byte(want)) == 1
}

// Replaced reports whether the node has learned that a standby has taken its hub's place.
func (f *Fence) Replaced() bool { return f.replaced.Load() }

// Proof implements wire.Fence.
func (f *Fence) Proof() string {
	if own := f.promotions(); own != nil {
		return own.proof
	}
	return ""
}

// CheckProof implements wire.Fence.
func (f *Fence) CheckProof(presented string) error {
	if f.isLater(presented) {
		f.standDown()
	}
	if f.closed.Load() || f.paused() {
		return wire.ErrNotServing
	}
	return nil
}

// fencedLog is a namespace's log that commits no change and confirms no lease while the hub is paused, sealed, replaced or stopping.
type fencedLog struct {
	hub.Log
	fence *Fence
	state hub.State
}

// Guard puts a namespace's log behind the fence.
func (f *Fence) Guard(log hub.Log, state hub.State) hub.Log { return fencedLog{log, f, state} }

// refusedPause keeps callers that retry at once from spinning.
const refusedPause = 100 * time.Millisecond

// admit waits while the hub is paused, as if its disk were slow.
func (l fencedLog) admit(ctx context.Context) error {
	for l.fence.paused() && !l.fence.replaced.Load() {
		if !retry.Sleep(ctx, refusedPause) {
			return fabric.Unavailable
		}
	}
	if l.fence.replaced.Load() || l.fence.stopping.Load() {
		return refuse(ctx)
	}
	return nil
}

func refuse(ctx context.Context) error {
	retry.Sleep(ctx, refusedPause)
	return fabric.Unavailable
}

// Propose implements hub.Log.
func (l fencedLog) Propose(ctx context.Context, cmd []byte) ([]byte, error) {
	if err := l.admit(ctx); err != nil {
		return nil, err
	}
	result, err := l.Log.Propose(ctx, cmd)
	afterSeal := len(result) == 0
	if err == nil && (afterSeal || l.fence.stopping.Load()) { // the bucket may not get it, so the spoke must keep it
		return nil, refuse(ctx)
	}
	return result, err
}

// Barrier implements hub.Log.
func (l fencedLog) Barrier(ctx context.Context) error {
	if err := l.admit(ctx); err != nil {
		return err
	}
	if err := l.Log.Barrier(ctx); err != nil || !isSealed(l.state) {
		return err
	}
	return refuse(ctx)
}
