// Package scale measures the figures of docs/benchmarks/scale.md and docs/internals/measurements.md. `make test-all` runs it at
// small sizes, and `make scale` at those of the pages.
package scale
