package gate

import "github.com/spokefs/spokefs/prefetch"

const (
	// frugalShare is the part of the needed bytes that frugal mode may have fetched and unread. It is below the
	// promised tenth because chunks reach beyond the ranges that are counted.
	frugalShare = 0.08
	// The guard silences a model whose recent waste exceeds a credit plus an eighth of what was recently used. The
	// credit is guardCredit, or a quarter of a small cache.
	guardCredit = 32 << 20
	// Recent figures are halved after this many reads, which also gives a silenced model another try.
	guardPeriod = 8192
)

// Account counts the bytes of one data set. A byte that a model has fetched counts as at most one of used, late and wasted.
type Account struct {
	// Credit is what may be fetched in balanced mode beyond the bytes read.
	Credit int64

	read   int64 // by clients
	needed int64 // would have crossed the link without prefetch
	unread int64 // fetched ahead and never read, wasted bytes included
	wasted int64 // the part of unread that was given up
	reads  int   // calls of Read, which time the guard's periods

	uncharged int64 // fetched, and not by a model

	models [Models]modelAccount
}

// modelAccount counts the bytes of one model.
type modelAccount struct {
	fetched, used, late, wasted int64 // as in prefetch.ModelReport
	// The guard compares these two, which are halved every guardPeriod reads. recentWasted is negative while waste that is
	// still to come has been excused.
	recentUsed, recentWasted int64
}

// budgeted returns the part of a model's bytes that counts against the budget.
func budgeted(m Model, n int64) int64 {
	if m == Unbudgeted {
		return 0
	}
	return n
}

// Read counts bytes that a client read.
func (a *Account) Read(n int64) {
	a.read += n
	a.reads++
	if a.reads%guardPeriod == 0 {
		for i := range a.models {
			a.models[i].recentUsed /= 2
			a.models[i].recentWasted /= 2
		}
	}
}

// Missed counts bytes that a client had to fetch itself.
func (a *Account) Missed(n int64) { a.needed += n }

// Fetched counts bytes that a model fetches. A negative n takes back bytes that turned out to be cached.
func (a *Account) Fetched(m Model, n int64) {
	a.models[m].fetched += n
	a.unread += budgeted(m, n)
}

// Uncharged counts bytes that were fetched for the data set, and that no model is charged with.
func (a *Account) Uncharged(n int64) { a.uncharged += n }

// Brought returns all bytes that were fetched, ahead or on demand.
func (a *Account) Brought() int64 {
	total := a.uncharged
	for i := range a.models {
		total += a.models[i].fetched
	}
	return total
}

// TakeBrought moves here what Brought returns for another account.
func (a *Account) TakeBrought(other *Account) {
	n := other.Brought()
	a.uncharged += n
	other.uncharged -= n
}

// RaiseCredit makes Credit at least n.
func (a *Account) RaiseCredit(n int64) { a.Credit = max(a.Credit, n) }

// Used counts fetched bytes that a client went on to read; late means that it had to wait for them.
func (a *Account) Used(m Model, n int64, late bool) {
	if late {
		a.models[m].late += n
	} else {
		a.models[m].used += n
	}
	a.models[m].recentUsed += n
	a.unread -= budgeted(m, n)
	a.needed += n
}

// Wasted counts fetched bytes that were given up unread.
func (a *Account) Wasted(m Model, n int64) {
	a.models[m].wasted += n
	a.models[m].recentWasted += budgeted(m, n)
	a.wasted += budgeted(m, n)
}

// Allows reports whether the mode's budget has room for n more bytes.
func (a *Account) Allows(mode prefetch.Mode, n int64) bool {
	switch mode {
	case prefetch.Off:
		return false
	case prefetch.Frugal:
		return float64(a.unread+n) <= frugalShare*float64(a.needed)
	case prefetch.Eager:
		return true
	}
	return a.unread+n <= a.read+a.Credit
}

// Spare returns how many more bytes may be risked on a weak guess: what keeps the unread ones within a quarter of those
// that clients needed.
func (a *Account) Spare() int64 { return a.needed/4 - a.unread }

// Unread returns the bytes that a model has fetched, and that are neither read nor given up.
func (a *Account) Unread(m Model) int64 {
	n := &a.models[m]
	return n.fetched - n.used - n.late - n.wasted
}

// Silenced reports whether the guard has stopped a model for wasting. space is what the planner may hold.
func (a *Account) Silenced(m Model, space int64) bool {
	return a.models[m].recentWasted > min(guardCredit, space/4)+a.models[m].recentUsed/8
}

// Foretold counts bytes that a model predicted rightly. A silenced model fetches nothing that could be used, so this is how
// it works off its waste.
func (a *Account) Foretold(m Model, n, space int64) {
	if a.Silenced(m, space) {
		a.models[m].recentWasted -= min(n/4, a.models[m].recentWasted)
	}
}

// ResetWaste keeps the guard from counting what a model has fetched so far, since the cause of its mistake is gone.
func (a *Account) ResetWaste(m Model) { a.models[m].recentWasted = -a.Unread(m) }

// IgnoreWaste keeps the guard from counting n bytes that a model is about to waste.
func (a *Account) IgnoreWaste(m Model, n int64) { a.models[m].recentWasted -= n }

// Fade halves the history on which the budget rests, for an account that is not tied to one job.
func (a *Account) Fade() {
	a.read, a.needed = a.read/2, a.needed/2
	a.unread -= a.wasted / 2
	a.wasted -= a.wasted / 2
}

// Report returns the figures of the models that have fetched something.
func (a *Account) Report(name func(Model) string) (all []prefetch.ModelReport) {
	for m, n := range a.models {
		if n.fetched > 0 {
			all = append(all, prefetch.ModelReport{
				Name: name(Model(m)), Fetched: n.fetched, Used: n.used, Late: n.late, Wasted: n.wasted,
			})
		}
	}
	return all
}

// AddTo adds the figures of all models to a total.
func (a *Account) AddTo(total *prefetch.ModelReport) {
	for _, n := range a.models {
		total.Fetched += n.fetched
		total.Used += n.used
		total.Late += n.late
		total.Wasted += n.wasted
	}
}
