// Package env has what all parts of a spoke share: its lifetime, its clocks and its log, and the ways in which they wait.
// It gives access to neither a disk nor the hub.
package env

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/internal/waits"
)

// Env is the surroundings of one spoke. Only its atomic fields and Waits change after New.
type Env struct {
	Ctx  context.Context // ends with Stop
	Stop context.CancelFunc
	Now  func() fabric.Instant
	Wall func() time.Time
	Log  *slog.Logger
	// Has reports whether the cluster has a feature. It must not wait. It may be replaced before any part is used.
	Has func(feature.Feature) bool

	Waits     waits.Set
	History   atomic.Uint64 // of the namespace; it changes when the hub is restored
	Abandoned atomic.Bool   // the node no longer serves the namespace, so nobody may wait for the hub

	workers sync.WaitGroup
}

// New returns the surroundings of a spoke that has just started.
func New(now func() fabric.Instant, wall func() time.Time, log *slog.Logger) *Env {
	e := &Env{Now: now, Wall: wall, Log: log, Has: func(feature.Feature) bool { return true }}
	e.Ctx, e.Stop = context.WithCancel(context.Background())
	return e
}

// Go runs f in a goroutine. f must return soon after Stop.
func (e *Env) Go(f func()) { e.workers.Go(f) }

// Wait returns once all goroutines of Go have ended.
func (e *Env) Wait() { e.workers.Wait() }
