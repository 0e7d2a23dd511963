// Package scale measures the figures of docs/benchmarks/scale.md. `make test-all` runs it at small sizes, and
// `make scale` at those of the page.
package scale
