package jobs

import (
	"log/slog"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

type group struct {
	id    uint32
	age   time.Duration
	ended bool
}

func (g *group) ID() uint32         { return g.id }
func (g *group) Runs() bool         { return !g.ended }
func (g *group) Age() time.Duration { return g.age }

func newTable(t *testing.T, now *fabric.Instant) *Table {
	e := env.New(func() fabric.Instant { return *now }, time.Now, slog.New(slog.DiscardHandler))
	t.Cleanup(e.Wait)
	return New(e)
}

func TestWhomALossStops(t *testing.T) {
	const lossy, other fabric.Ino = 2, 3
	for name, c := range map[string]struct {
		uid     uint32
		age     time.Duration // a minute after the loss
		dir     fabric.Ino
		stopped bool
	}{
		"a rank that has written nothing yet": {1, time.Hour, lossy, true},
		"the job's successor":                 {1, time.Second, lossy, false},
		"a job in another directory":          {1, time.Hour, other, false},
		"another user":                        {2, time.Hour, lossy, false},
	} {
		now := fabric.Instant(2 * time.Hour)
		table := newTable(t, &now)
		table.Lose(1, []fabric.Ino{lossy})
		now = now.Add(time.Minute)
		j := table.Of(&group{id: 7, age: c.age}, order.Writer{UID: c.uid})
		if err := table.Enter(j, c.dir); (err != nil) != c.stopped {
			t.Errorf("%s: %v", name, err)
		}
		if err := table.Enter(j, other); (err != nil) != c.stopped {
			t.Errorf("%s, in another directory afterwards: %v", name, err)
		}
	}
}

func TestANewGroupWithAStoppedOnesNumberStartsClean(t *testing.T) {
	now := fabric.Instant(time.Hour)
	table, first := newTable(t, &now), &group{id: 7}
	table.Stop(table.Of(first, order.Writer{}))
	table.ForgetEnded()
	if table.Of(first, order.Writer{}).Err() == nil {
		t.Fatal("a job that still runs was forgotten")
	}
	first.ended = true
	now = now.Add(time.Second)
	table.ForgetEnded()
	if err := table.Of(&group{id: 7}, order.Writer{}).Err(); err != nil {
		t.Error(err)
	}
}
