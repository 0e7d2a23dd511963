package wire

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/storage"
)

// errBusy refuses a Put for which there is no memory now.
var errBusy = fmt.Errorf("%w: the hub node's memory for uploads is full", storage.ErrUnavailable)

// uploadBudget limits the bytes of all Puts that a server holds, and shares them fairly: first among sites, and then
// among a site's sessions. A site on a slow link holds its bytes for long, and must not crowd out the others.
type uploadBudget struct {
	limit      int64
	perSession int64 // 0 for no limit

	mu       sync.Mutex // guards the fields below, and all accounts and reservations
	used     int64
	turn     uint64 // counts the grants
	sites    map[uploadSite]*account
	sessions map[sessionKey]*account
	waiting  []*reservation // by arrival
}

// uploadSite is a spoke in one namespace. Tenants have namespaces of their own, so they never share an account.
type uploadSite struct{ spoke, namespace string }

// account is what a site or session has of a budget. It exists while it has reservations.
type account struct {
	held         int64
	turn         uint64 // of its last grant, or when it was opened
	reservations int    // granted or waiting
}

// reservation is the memory of one Put.
type reservation struct {
	budget        *uploadBudget
	siteKey       uploadSite
	sessionKey    sessionKey
	site, session *account
	size          int64
	granted       chan struct{}
}

// maxReservations limits a session's Puts that hold memory or wait for it.
const maxReservations = 1024

func newUploadBudget(limit, perSession int64) *uploadBudget {
	return &uploadBudget{limit: limit, perSession: perSession, sites: map[uploadSite]*account{}, sessions: map[sessionKey]*account{}}
}

// sessionMayAdd reports whether a session, which may be nil, stays within its own limit with size bytes more.
func (b *uploadBudget) sessionMayAdd(session *account, size int64) bool {
	return b.perSession == 0 || session == nil || session.held == 0 || session.held+size <= b.perSession
}

// nextLocked returns the waiting reservation whose turn it is, or nil. One that waits for its own session holds up nobody else.
func (b *uploadBudget) nextLocked() (next *reservation) {
	for _, r := range b.waiting {
		if b.sessionMayAdd(r.session, r.size) && (next == nil || byClaim(r, next) < 0) {
			next = r
		}
	}
	return next
}

// take reserves size bytes at once, or returns errBusy. It never overtakes a Put that waits for room, and leaves the last quarter
// to sessions that hold nothing.
func (b *uploadBudget) take(site uploadSite, session sessionKey, size int64) (*reservation, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	room := b.limit - b.used
	if b.sessions[session] != nil {
		room -= b.limit / 4
	}
	if min(size, b.limit) > room || !b.sessionMayAdd(b.sessions[session], size) || b.nextLocked() != nil {
		return nil, errBusy
	}
	r := b.openLocked(site, session, size)
	b.grantLocked(r)
	return r, nil
}

// await reserves size bytes when it is the session's turn. crowded reports whether take would probably have failed.
func (b *uploadBudget) await(ctx context.Context, site uploadSite, session sessionKey, size int64) (_ *reservation, crowded bool, _ error) {
	b.mu.Lock()
	if a := b.sessions[session]; a != nil && a.reservations >= maxReservations {
		b.mu.Unlock()
		return nil, true, errBusy
	}
	crowded = b.used+size > b.limit-b.limit/4 || !b.sessionMayAdd(b.sessions[session], size) || b.nextLocked() != nil
	r := b.openLocked(site, session, size)
	b.waiting = append(b.waiting, r)
	b.admitLocked()
	b.mu.Unlock()
	select {
	case <-r.granted:
		return r, crowded, nil
	case <-ctx.Done():
		r.release()
		return nil, crowded, ctx.Err()
	}
}

// openLocked makes a reservation that holds nothing yet. One that is larger than the budget takes all of it.
func (b *uploadBudget) openLocked(site uploadSite, session sessionKey, size int64) *reservation {
	return &reservation{
		budget: b, siteKey: site, sessionKey: session, size: min(size, b.limit), granted: make(chan struct{}),
		site: openAccount(b.sites, site, b.turn), session: openAccount(b.sessions, session, b.turn),
	}
}

func openAccount[K comparable](accounts map[K]*account, key K, turn uint64) *account {
	if accounts[key] == nil {
		accounts[key] = &account{turn: turn}
	}
	accounts[key].reservations++
	return accounts[key]
}

func closeAccount[K comparable](accounts map[K]*account, key K) {
	if accounts[key].reservations--; accounts[key].reservations == 0 {
		delete(accounts, key)
	}
}

// admitLocked grants waiting reservations in their order while they fit. A small one does not overtake, or a large one
// could wait for ever.
func (b *uploadBudget) admitLocked() {
	for b.used < b.limit {
		next := b.nextLocked()
		if next == nil || b.used+next.size > b.limit {
			return
		}
		b.waiting = slices.DeleteFunc(b.waiting, func(r *reservation) bool { return r == next })
		b.grantLocked(next)
	}
}

// byClaim puts those first that hold the least, and among them those that have gone without for longest.
func byClaim(a, b *reservation) int {
	x, y := a.site, b.site
	if x == y {
		x, y = a.session, b.session
	}
	return cmp.Or(cmp.Compare(x.held, y.held), cmp.Compare(x.turn, y.turn))
}

func (b *uploadBudget) grantLocked(r *reservation) {
	b.turn++
	r.site.turn, r.session.turn = b.turn, b.turn
	r.chargeLocked(r.size)
	close(r.granted)
}

func (r *reservation) chargeLocked(n int64) {
	r.budget.used += n
	r.site.held += n
	r.session.held += n
}

// resize corrects the size of a granted reservation. It returns errBusy if there is no room for more.
func (r *reservation) resize(size int64) error {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	more := min(size, b.limit) - r.size
	if b.used+more > b.limit {
		return errBusy
	}
	r.size += more
	if r.chargeLocked(more); more < 0 {
		b.admitLocked()
	}
	return nil
}

// release ends a reservation, granted or not.
func (r *reservation) release() {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-r.granted:
		r.chargeLocked(-r.size)
	default:
		b.waiting = slices.DeleteFunc(b.waiting, func(other *reservation) bool { return other == r })
	}
	closeAccount(b.sites, r.siteKey)
	closeAccount(b.sessions, r.sessionKey)
	b.admitLocked()
}

func isBusy(err error) bool { return errors.Is(err, errBusy) }
