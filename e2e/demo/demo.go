// Package demo tests `spokefs demo` on a small tree, and forwards to its implementation.
package demo

import (
	"context"

	"github.com/spokefs/spokefs/internal/bench/demo"
)

type (
	// Config says what to show.
	Config = demo.Config
	// Pass is one reading of the whole tree.
	Pass = demo.Pass
	// Table is what a demo prints.
	Table = demo.Table
)

// Run loads a tree at a new hub, reads it at a spoke and checks every byte.
//
// Deprecated: run `spokefs demo --json`.
func Run(ctx context.Context, cfg Config) error { return demo.Run(ctx, cfg) }
