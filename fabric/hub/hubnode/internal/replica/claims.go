package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/storage"
)

// Step is a step of a promotion. Each is an object that is never encrypted.
type Step string

// The steps.
const (
	Possible Step = "standby"   // the hub begins to copy itself; this one is in its own bucket
	Planned  Step = "plan"      // the operator asks the standby for new reports
	Handover Step = "handover"  // the operator asks the hub to seal its groups
	Takeover Step = "takeover"  // the operator asks the standby to go on without the hub
	Claimed  Step = "promotion" // the hub is replaced, for good
	Finished Step = "promoted"  // the standby's data directory is that of a hub; the object has the Outcome
	Saved    Step = "saved"     // the old hub needs no further backup; this one and the next are in its own bucket
	Parked   Step = "parked"    // the old hub has parked at its successor what that one lacked
)

// ErrReplaced means that a standby has claimed the hub's place.
var ErrReplaced = errors.New("a standby was promoted, and has replaced this hub")

// Promotion is a hub's promotion of some number, from 1 on, as one bucket records it.
type Promotion struct {
	Bucket storage.Bucket
	Number uint64
}

// Next returns the promotion that would replace the hub.
func (r Replica) Next() Promotion { return Promotion{r.Stored, r.Promotions + 1} }

// CountPromotions returns how many promotions a bucket records.
func CountPromotions(ctx context.Context, b storage.Bucket) (n uint64, err error) {
	for ; ; n++ {
		if more, err := (Promotion{b, n + 1}).Has(ctx, Claimed); !more {
			return n, err
		}
	}
}

func (p Promotion) key(s Step) string { return fmt.Sprintf("claims/%s-%d", s, p.Number) }

// Has reports whether a step was taken.
func (p Promotion) Has(ctx context.Context, s Step) (bool, error) {
	return exists(ctx, p.Bucket, p.key(s))
}

// In is Has for the result of hubbucket.ReadClaims.
func (p Promotion) In(claims map[string]bool, s Step) bool { return claims[p.key(s)] }

// Record records a step, unless somebody has.
func (p Promotion) Record(ctx context.Context, s Step) error { return p.record(ctx, s, nil) }

// record is Record for a step with details, which follow its first line.
func (p Promotion) record(ctx context.Context, s Step, details []byte) error {
	if err := p.Bucket.Put(ctx, p.key(s), append([]byte(s+"\n"), details...)); !errors.Is(err, storage.ErrExist) {
		return err
	}
	return nil
}

// Cancel takes back a request of the operator.
func (p Promotion) Cancel(ctx context.Context, s Step) error { return p.Bucket.Delete(ctx, p.key(s)) }

// Claim records Claimed for the standby with an ID. It can be repeated, and returns ErrExist if another was first.
func (p Promotion) Claim(ctx context.Context, id string) error {
	return p.Bucket.Put(ctx, p.key(Claimed), []byte(id+"\n"))
}

// Check returns ErrReplaced once the promotion is claimed.
func (p Promotion) Check(ctx context.Context) error {
	claimed, err := p.Has(ctx, Claimed)
	if claimed {
		return ErrReplaced
	}
	return err
}
