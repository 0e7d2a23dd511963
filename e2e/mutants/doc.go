// Package mutants checks that the simulations find bugs. Each text file here plants one bug. It names the
// rule that the bug breaks and the simulation that must find it, and quotes source text with its replacement.
// TestApply checks that every quote is still in the source. `make mutants` builds each mutant, runs up to
// 1,000 seeds, and writes the result in docs/internals/correctness.md.
package mutants
