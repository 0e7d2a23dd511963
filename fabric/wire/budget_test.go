package wire

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/fabric"
)

// queue runs Puts against a budget, and records the order in which they get their memory.
type queue struct {
	t       *testing.T
	budget  *uploadBudget
	granted chan grantedPut
}

type grantedPut struct {
	name   string
	memory *reservation
}

func newQueue(t *testing.T, limit int64) *queue {
	return &queue{t, newUploadBudget(limit, 0), make(chan grantedPut, 100)}
}

// A name is a site's letter and a node's digit.
func keysOf(name string) (uploadSite, sessionKey) {
	return uploadSite{spoke: name[:1]}, sessionKey{id: fabric.SessionID{name[0], name[1]}}
}

func (q *queue) take(name string, size int64) (*reservation, error) {
	site, session := keysOf(name)
	return q.budget.take(site, session, size)
}

func (q *queue) await(ctx context.Context, size int64, names ...string) {
	for _, name := range names {
		go func() {
			site, session := keysOf(name)
			if r, _, err := q.budget.await(ctx, site, session, size); err == nil {
				q.granted <- grantedPut{name, r}
			}
		}()
		synctest.Wait()
	}
}

// drain ends the Puts in the order of their grants, and checks that nothing is left.
func (q *queue) drain(want ...string) {
	q.t.Helper()
	var got []string
	for synctest.Wait(); len(q.granted) > 0; synctest.Wait() {
		p := <-q.granted
		got = append(got, p.name)
		p.memory.release()
	}
	if !slices.Equal(got, want) {
		q.t.Errorf("granted to %v, want %v", got, want)
	}
	if b := q.budget; b.used != 0 || len(b.sites)+len(b.sessions)+len(b.waiting) != 0 {
		q.t.Errorf("%d bytes, %d sites, %d sessions and %d waiters are left", b.used, len(b.sites), len(b.sessions), len(b.waiting))
	}
}

func TestSessionsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, 10)
		q.await(t.Context(), 10, "a0", "a1", "a1", "a1", "a2", "a2", "a3")
		q.drain("a0", "a1", "a2", "a3", "a1", "a2", "a1")
	})
}

func TestALargeSiteDoesNotCrowdOutASmallOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, 20)
		q.await(t.Context(), 10, "a1", "a2", "a3", "a4", "a5", "a6", "b1", "b1")
		q.drain("a1", "a2", "b1", "a3", "b1", "a4", "a5", "a6")
	})
}

func TestAPutThatGivesUpLetsTheNextOneIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, 10)
		ctx, giveUp := context.WithCancel(t.Context())
		q.await(t.Context(), 6, "a1")
		q.await(ctx, 6, "a2")
		q.await(t.Context(), 1, "a3")
		if _, err := q.take("b1", 1); !isBusy(err) || len(q.granted) != 1 {
			t.Errorf("a waiting Put was overtaken: %v, %d granted", err, len(q.granted))
		}
		giveUp()
		if synctest.Wait(); len(q.granted) != 2 {
			t.Errorf("%d granted, want 2", len(q.granted))
		}
		q.await(t.Context(), 1000, "a4") // more than there is
		q.drain("a1", "a3", "a4")
	})
}

func TestTheLastQuarterIsForSessionsWithNothing(t *testing.T) {
	q := newQueue(t, 100)
	first, err := q.take("a1", 70)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := q.take("a1", 10); !errors.Is(err, errBusy) {
		t.Errorf("more for the same session: %v", err)
	}
	if _, err := q.take("a2", 30); err != nil {
		t.Errorf("another session: %v", err)
	}
	if err := first.resize(71); !errors.Is(err, errBusy) || q.budget.used != 100 {
		t.Errorf("growing beyond the limit: %v, %d used", err, q.budget.used)
	}
}

func TestASessionAtItsOwnLimitHoldsUpNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, 100)
		q.budget.perSession = 20
		q.await(t.Context(), 10, "a1", "a1", "a1")
		if _, err := q.take("a1", 1); !errors.Is(err, errBusy) || q.budget.used != 20 {
			t.Errorf("more for the same session: %v, %d used", err, q.budget.used)
		}
		other, err := q.take("a2", 30)
		if err != nil {
			t.Fatalf("another session's only Put: %v", err)
		}
		other.release()
		q.await(t.Context(), 10, "b1")
		q.drain("a1", "a1", "b1", "a1")
	})
}
