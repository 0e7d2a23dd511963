// Package cluster injects faults into real spokefs processes, and checks that everything they
// acknowledged survives. See docs/internals/testing.md.
package cluster
