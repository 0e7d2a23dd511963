package env

import "github.com/spokefs/spokefs/internal/invariant"

// Counts says how many things are in flight for each key. It has no key whose count is 0.
type Counts[K comparable] map[K]int

// Add adds by, which may be negative, to the count of a key.
func (c Counts[K]) Add(key K, by int) {
	c[key] += by
	switch {
	case c[key] == 0:
		delete(c, key)
	case c[key] < 0: // it would hide the next thing in flight
		invariant.Violated("more has finished than began for %v", key)
	}
}
