package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Term is the check of what was cached before a new leader's term. See "New leaders" in docs/internals/coherence.md.
type Term struct {
	Number fabric.Term
	ss     *Session
}

func (t *Term) isCurrentLocked() bool {
	ss := t.ss
	return ss == ss.c.sess && !ss.Lost() && ss.rights.Term() == t.Number
}

// Cleared records that kernels cache nothing from before the term.
func (t *Term) Cleared() {
	ss := t.ss
	ss.c.mu.Lock()
	defer ss.c.mu.Unlock()
	ss.stepLocked(rights.Cleared{Term: t.Number})
	ss.clearedTerm = max(ss.clearedTerm, t.Number)
}

// Unchecked returns the inodes that were cached before, in the order in which to check them.
func (t *Term) Unchecked() []fabric.Ino {
	c := t.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.Unchecked()
}

// Uses returns a number that changes whenever the cache is used.
func (t *Term) Uses() uint64 {
	c := t.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.Uses()
}

// Wants returns the rights to ask for on some Unchecked inodes. ok is false if the term has ended.
func (t *Term) Wants(inos []fabric.Ino) (wants []rights.Want, ok bool) {
	c := t.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names.WantsForCheck(inos), t.isCurrentLocked()
}

// Check takes the hub's reply to some Wants.
func (t *Term) Check(wants []rights.Want, states []namespace.Inode) {
	c := t.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if !t.isCurrentLocked() {
		return
	}
	for i, want := range wants {
		c.names.FinishCheck(want.Ino, states[i].Iver)
	}
}

// End forgets what is still unchecked, unless another term has begun.
func (t *Term) End() {
	c := t.ss.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.isCurrentLocked() {
		c.names.ForgetUnchecked()
	}
}
