package upload

import (
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// An upload that is never published, as of a file that is removed meanwhile, leaves pins that keep its chunks alive. Other uploads
// may share those pins, so the node does not name them. It sends EndPins a few times, each of which ends the pins that nothing has
// set since the one before. If an upload loses a pin anyway, the hub refuses its publish, and PinRetry repeats it.

const (
	// pinPause is the least time between rounds of EndPins. It lets the hub store what a cancelled upload has sent.
	pinPause = 3 * time.Second
	// pinRounds is how many rounds follow a failure. The second sees all of its pins, and the third ends them.
	pinRounds = 3
)

// pinUsers counts the work that needs pins. It is safe for concurrent use. One round runs at a time, and none begins while work from
// before the end of the last round goes on, because it would end that work's pins.
type pinUsers struct {
	mu           sync.Mutex     // guards the fields below
	rounds       uint64         // that have ended
	older, newer int            // users that began before the last round ended, and after that
	lastRound    fabric.Instant // when it ended
	inRound      bool
	owed         int // rounds that are still to follow the latest failure
}

// begin returns the argument for end.
func (u *pinUsers) begin() (rounds uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.newer++
	return u.rounds
}

func (u *pinUsers) end(rounds uint64, failed bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if rounds == u.rounds {
		u.newer--
	} else {
		u.older--
	}
	if failed {
		u.owed = pinRounds
	}
}

// beginRound begins a round if one is due. If so, endRound must follow.
func (u *pinUsers) beginRound(now fabric.Instant) (begun bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	tooSoon := u.rounds > 0 && now.Sub(u.lastRound) < pinPause
	isDue := u.owed > 0 && !u.inRound && !tooSoon
	wouldEndNeededPins := u.older > 0
	if !isDue || wouldEndNeededPins {
		return false
	}
	u.owed--
	u.inRound = true
	return true
}

func (u *pinUsers) endRound(now fabric.Instant) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.rounds++
	u.older = u.newer
	u.newer = 0
	u.lastRound = now
	u.inRound = false
}

// UsePins keeps the pins that the caller's work sets until end is called. failed says that the work may have left some.
func (u *Uploader) UsePins() (end func(failed bool)) {
	rounds := u.pinUsers.begin()
	return func(failed bool) { u.pinUsers.end(rounds, failed) }
}

// ReleaseSparePins begins a round of EndPins if one is due. It must be called regularly.
func (u *Uploader) ReleaseSparePins() {
	begun := u.pinUsers.beginRound(u.Now())
	if !begun {
		return
	}
	u.Go(func() {
		_, _ = u.Hub.SendRepeatable(u.Ctx, 0, &namespace.EndPins{}) // after a failure, the hub ends the pins in a week
		u.pinUsers.endRound(u.Now())
	})
}
