package wanlimit

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// PrefetchShare is the part of the daily budget at which prefetch stops. The rest is left for clients' reads.
const PrefetchShare = 0.8

var (
	// ErrPrefetchStopped refuses a prefetch. It counts as unavailable, so a reader who waited for that prefetch fetches
	// the data itself.
	ErrPrefetchStopped = fmt.Errorf("prefetch has used its share of spoke.limits.daily_egress, and resumes at 00:00 UTC: %w",
		storage.ErrUnavailable)
	// ErrBudgetSpent refuses a read.
	ErrBudgetSpent = fmt.Errorf("spoke.limits.daily_egress is used up until 00:00 UTC: %w", fabric.Quota)
)

// Stage says what the daily budget has stopped.
type Stage int

// The stages, in the order in which a day goes through them.
const (
	Open Stage = iota
	PrefetchStopped
	ReadsStopped
)

func stageAt(used, limit int64) Stage {
	switch {
	case limit == 0 || float64(used) < PrefetchShare*float64(limit):
		return Open
	case used < limit:
		return PrefetchStopped
	}
	return ReadsStopped
}

// Usage is what a node has received from its hub on one day.
type Usage struct {
	Day   time.Time // its start, in UTC
	Bytes int64
}

const day = 24 * time.Hour

// at returns the usage at a later time. A clock that is set back over midnight does not start yesterday again.
func (u Usage) at(now time.Time) Usage {
	today := now.UTC().Truncate(day)
	if today.Equal(u.Day) || today.Add(day).Equal(u.Day) {
		return u
	}
	return Usage{Day: today}
}

// usageFormat is the stored form of a Usage (docs/internals/formats/egress.md).
const usageFormat = "spokefs egress 1\n%s %d\n"

// Encode returns the stored form.
func (u Usage) Encode() []byte {
	return fmt.Appendf(nil, usageFormat, u.Day.Format(time.DateOnly), u.Bytes)
}

// DecodeUsage reads what Encode wrote.
func DecodeUsage(p []byte) (u Usage, err error) {
	var date string
	if _, err = fmt.Sscanf(string(p), usageFormat, &date, &u.Bytes); err == nil {
		u.Day, err = time.Parse(time.DateOnly, date)
	}
	if err != nil || u.Bytes < 0 || string(u.Encode()) != string(p) {
		return Usage{}, fmt.Errorf("malformed egress record %.60q", p)
	}
	return u, nil
}

// budget counts the bytes of the current day.
type budget struct {
	now func() time.Time

	mu       sync.Mutex // guards the fields below
	limit    int64
	usage    Usage
	reserved int64 // by fetches in progress
}

func (b *budget) setLimit(limit int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = limit
}

func (b *budget) charge(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.usage = b.usage.at(b.now())
	b.usage.Bytes += n
}

func (b *budget) snapshot() (limit int64, usage Usage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.usage = b.usage.at(b.now())
	return b.limit, b.usage
}

// reserve admits a fetch of up to n bytes, which must be released afterwards. Prefetch counts what is on its way too,
// or a wide window would use up the readers' share before the first byte arrived.
func (b *budget) reserve(how transfer.Request, n int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.usage = b.usage.at(b.now())
	switch {
	case how.Essential:
	case how.Class != storage.Demand && stageAt(b.usage.Bytes+b.reserved, b.limit) != Open:
		return ErrPrefetchStopped
	case stageAt(b.usage.Bytes, b.limit) == ReadsStopped:
		return ErrBudgetSpent
	}
	b.reserved += n
	return nil
}

func (b *budget) release(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reserved -= n
}

type essentialKey struct{}

// Essential marks an operation whose reads the budget must not refuse, because written data cannot be published without them.
// The cache sets transfer.Request.Essential for the fetches that those reads cause.
func Essential(ctx context.Context) context.Context {
	return context.WithValue(ctx, essentialKey{}, true)
}

// IsEssential reports whether ctx comes from Essential.
func IsEssential(ctx context.Context) bool { return ctx.Value(essentialKey{}) != nil }
