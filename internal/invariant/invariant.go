// Package invariant stops the process when one of the invariants in ARCHITECTURE.md is broken. Continuing could spread
// the damage to other nodes or to stored data, while a restart recovers from the log and the journal.
//
// Cheap checks always run. A check that needs extra reads or a scan is guarded by [Enabled], which the build tag
// "invariants" sets. The Makefile's test targets use that tag.
//
// Only assert what a bug in this program can break. Bad input and damaged storage get errors.
package invariant

import "fmt"

// Violation is the value of such a panic.
type Violation string

// Error implements error.
func (v Violation) Error() string { return "invariant violated: " + string(v) }

// Violated panics with a description of a broken invariant.
func Violated(format string, args ...any) {
	panic(Violation(fmt.Sprintf(format, args...)))
}
