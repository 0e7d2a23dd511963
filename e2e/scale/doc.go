// Package scale measures what docs/operate/sizing.md extrapolates from. CI runs it at small sizes, and `make scale` at
// those of the page.
package scale
