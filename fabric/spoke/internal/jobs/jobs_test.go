package jobs

import (
	"log/slog"
	"slices"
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
	above []uint32 // nil if they are unknown
}

func (g *group) ID() uint32         { return g.id }
func (g *group) Runs() bool         { return !g.ended }
func (g *group) Age() time.Duration { return g.age }

func (g *group) Ancestors() ([]uint32, bool) { return g.above, g.above != nil }

func newTable(t *testing.T, now *fabric.Instant) *Table {
	e := env.New(func() fabric.Instant { return *now }, time.Now, slog.New(slog.DiscardHandler))
	t.Cleanup(e.Wait)
	return New(e)
}

const parent, lossy, elsewhere fabric.Ino = 2, 3, 4

func TestWhoSharesALoss(t *testing.T) {
	const loss = fabric.Instant(100 * time.Hour)
	for name, c := range map[string]struct {
		uid       uint32
		dir       fabric.Ino
		after     time.Duration // its change, from the loss
		successor bool          // it has begun after the loss
		ownDir    bool          // the loser has made its directory
		sibling   bool          // it has changed another subdirectory of the parent
		writing   time.Duration // for how long the loser has written its file
		shares    bool
	}{
		"a rank":                              {dir: lossy, after: -time.Minute, shares: true},
		"a rank that has written nothing yet": {dir: lossy, after: time.Minute, shares: true},
		"a rank of a long save":               {dir: lossy, after: -time.Hour, writing: time.Hour, shares: true},
		"a rank above the loser's directory":  {dir: parent, after: time.Minute, ownDir: true, shares: true},
		"a rank with a directory of its own":  {dir: parent, after: time.Minute, sibling: true, shares: true},
		"such a rank with an early marker":    {dir: parent, after: -time.Second, writing: time.Minute, sibling: true, shares: true},
		"a job with a log in the parent":      {dir: parent, after: -time.Minute, sibling: true},
		"a job beside the lost directory":     {dir: elsewhere, after: time.Minute, sibling: true},
		"a job in the parent directory":       {dir: parent, after: -time.Minute},
		"a job in another directory":          {dir: elsewhere, after: time.Minute},
		"a job that was there long before":    {dir: lossy, after: -time.Hour},
		"a job that comes long after":         {dir: lossy, after: time.Hour},
		"the job's successor":                 {dir: lossy, after: time.Minute, successor: true},
		"another user":                        {uid: 2, dir: lossy, after: time.Minute},
	} {
		now := loss.Add(-c.writing)
		table := newTable(t, &now)
		loser := table.Of(&group{id: 6}, order.Writer{})
		if c.ownDir {
			table.Made(loser, lossy)
		}
		table.Enter(loser, lossy)
		lose := func() {
			now = loss
			table.Lose(Change{Job: loser, Dir: lossy, Parent: parent, At: loss})
		}
		if c.after > 0 {
			lose()
		}
		now = loss.Add(c.after)
		g := &group{id: 7, age: 10 * time.Hour}
		if c.successor {
			g.age = time.Second
		}
		j := table.Of(g, order.Writer{UID: c.uid})
		if c.sibling {
			table.Enter(j, elsewhere)
			table.NoteParent(j, elsewhere, parent)
		}
		table.Enter(j, c.dir)
		if c.after < 0 {
			lose()
		}
		if err := table.Enter(j, elsewhere); (err != nil) != c.shares || j.WriteErr() != nil || loser.WriteErr() == nil {
			t.Errorf("%s: a change gets %v, a write %v, and the loser's write %v", name, err, j.WriteErr(), loser.WriteErr())
		}
	}
}

// stoppedPair returns a table in which the groups 6 and 7 have lost a change and share its save.
func stoppedPair(t *testing.T, now *fabric.Instant) (table *Table, job func(id uint32) *Job) {
	table = newTable(t, now)
	job = func(id uint32) *Job { return table.Of(&group{id: id}, order.Writer{}) }
	table.Enter(job(7), lossy)
	table.Stop(table.Of(&group{id: 5, ended: true}, order.Writer{}))
	table.Lose(Change{Job: job(6), Dir: lossy, Parent: parent, At: *now})
	return table, job
}

func TestALossEndsOnceItsJobsHaveGivenTheSaveUp(t *testing.T) {
	now := fabric.Instant(time.Hour)
	table, job := stoppedPair(t, &now)
	for _, pause := range []time.Duration{time.Hour, givenUpAfter - 1, givenUpAfter - 1} {
		now = now.Add(pause)
		got := table.Stopped()
		if !slices.Equal(got, []Stopped{{Group: 6}, {Group: 7, Shares: true}}) || table.Enter(job(6), lossy) == nil || table.Enter(job(7), parent) == nil {
			t.Fatalf("after a pause of %v, the save goes on; stopped: %v", pause, got)
		}
	}
	now = now.Add(givenUpAfter)
	if got := table.Stopped(); got != nil || table.Enter(job(6), lossy) != nil || table.Enter(job(7), lossy) != nil {
		t.Errorf("the jobs have given up, and cannot save again; stopped: %v", got)
	}
}

func TestALossEndsForAJobThatNeverPauses(t *testing.T) {
	now := fabric.Instant(time.Hour)
	table, job := stoppedPair(t, &now)
	began := now
	for table.Enter(job(6), lossy) != nil && now.Sub(began) < time.Hour {
		now = now.Add(time.Second)
	}
	if took := now.Sub(began); took != saveMargin {
		t.Errorf("the job can save again after %v", took)
	}
}

func TestALossOutlastsAnErrorElsewhere(t *testing.T) {
	now := fabric.Instant(time.Hour)
	table, job := stoppedPair(t, &now)
	inFlight := job(6)
	if table.Enter(job(6), elsewhere) == nil || table.Enter(job(6), elsewhere) != nil || inFlight.Err() == nil {
		t.Error("not only the first change elsewhere fails, and the calls in flight")
	}
	table.NoteNewName(job(6), Name{elsewhere, "new"}, true)
	if table.CheckRemoval(job(6), Name{elsewhere, "old"}) == nil || table.CheckRemoval(job(6), Name{elsewhere, "new"}) != nil {
		t.Error("the job can remove an old file, or no new one")
	}
	now = now.Add(time.Hour)
	if table.Enter(job(6), parent) == nil {
		t.Error("the job finishes its save")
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

func TestWhomALockCovers(t *testing.T) {
	for name, c := range map[string]struct {
		writer      group
		holderEnded bool
		covered     bool
	}{
		"its own group":                 {writer: group{id: 7, above: []uint32{6}}, covered: true},
		"a rank that it has started":    {writer: group{id: 9, above: []uint32{8, 7, 6}}, covered: true},
		"the script that started it":    {writer: group{id: 6, above: []uint32{5}}, covered: true},
		"a group of unknown origin":     {writer: group{id: 8}, covered: true},
		"another command of its shell":  {writer: group{id: 8, above: []uint32{6}}},
		"the same, once flock has gone": {writer: group{id: 8, above: []uint32{6}}, holderEnded: true, covered: true},
	} {
		table := newTable(t, new(fabric.Instant))
		holder := table.Of(&group{id: 7, above: []uint32{6}, ended: c.holderEnded}, order.Writer{})
		if got := holder.Covers(table.Of(&c.writer, order.Writer{UID: 1})); got != c.covered {
			t.Errorf("%s: covered: %v", name, got)
		}
	}
}
