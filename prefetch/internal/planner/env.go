package planner

import "github.com/spokefs/spokefs/fabric"

// env is what all parts of the planner share.
type env struct {
	cfg     Config
	page    int64 // the size of the kernel's pages
	effects Effects
	now     fabric.Instant // the latest time that the caller has passed in; it never goes back
	random  uint64         // the state of rand
}

// rand returns a number below n from a fixed sequence, so that a replay makes the same choices.
func (e *env) rand(n int) int {
	e.random = e.random*6364136223846793005 + 1442695040888963407
	return int(e.random >> 33 % uint64(n))
}

// sweepStart returns a random place at which the models begin to go through a data set again; see model.Set.
func (e *env) sweepStart() int { return e.rand(1 << 30) }
