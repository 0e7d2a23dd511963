// Package feature is the table of cluster versions, and of what each one adds. The cluster version determines what nodes
// send to each other and what they store, so whatever an older node could not read or apply is a row here.
//
// Code that can do without a feature asks Has. Code that cannot calls Require. Nothing else compares versions.
package feature

import (
	"context"
)

// Oldest is the cluster version of a hub that has never been raised. Every release supports it.
const Oldest = 2

// LastUnmarked is the last cluster version for which nodes do not mark their data directories. Release 0.5.0 supports it,
// and would refuse any mark.
const LastUnmarked = 13

// Feature is one row of the table.
type Feature struct {
	version uint32
	manual  string
	gains   []string
}

var table []*Feature

// add appends a row. manual is Markdown for the table in docs/operate/upgrades.md, or "" if users do not notice the
// feature. gains is for a feature that stays off until 'hub raise', and completes the advice of 'spokefs status'.
func add(version uint32, manual string, gains ...string) *Feature {
	f := &Feature{version: version, manual: manual, gains: gains}
	table = append(table, f)
	return f
}

// Version returns the first cluster version that has f.
func (f *Feature) Version() uint32 { return f.version }

// Has reports whether a cluster version has f.
func Has(version uint32, f *Feature) bool { return version >= f.version }

// Require makes sure that the cluster has f, by calling raise with its version. That fails if a node does not support it.
func Require(ctx context.Context, raise func(context.Context, uint32) error, f *Feature) error {
	return raise(ctx, f.version)
}

// Newest returns the highest cluster version that this program supports.
func Newest() uint32 {
	newest := uint32(Oldest)
	for _, f := range table {
		newest = max(newest, f.version)
	}
	return newest
}

// Gains returns what raising the cluster version would turn on. It leaves out the features that Require turns on.
func Gains(from, to uint32) []string {
	var gains []string
	for _, f := range table {
		if Has(to, f) && !Has(from, f) {
			gains = append(gains, f.gains...)
		}
	}
	return gains
}
