// Package conform tests the front ends with real kernels, real programs and outside suites,
// against a hub and its spokes.
package conform
