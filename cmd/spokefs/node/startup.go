package node

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
)

// startup tells the operator what a process that is starting waits for.
type startup struct {
	done  chan struct{} // closed once the process serves
	stage atomic.Pointer[func() string]
}

// enter begins a stage with a fixed description.
func (s *startup) enter(stage string) { s.enterFunc(func() string { return stage }) }

func (s *startup) enterFunc(describe func() string) { s.stage.Store(&describe) }

func (s *startup) describe() string { return (*s.stage.Load())() }

// report logs the current stage after 5 s and then every 30 s, until ctx ends.
func (s *startup) report(ctx context.Context, log *slog.Logger) {
	for wait := 5 * time.Second; ; wait = 30 * time.Second {
		if !retry.Sleep(ctx, wait) {
			return
		}
		log.Warn("still starting", "stage", s.describe())
	}
}
