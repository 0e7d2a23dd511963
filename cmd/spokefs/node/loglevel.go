package node

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// leveled is a slog.Handler whose level the config file can override while the process runs.
type leveled struct {
	slog.Handler
	override *atomic.Pointer[slog.Level] // nil leaves the decision to Handler
}

func (h leveled) Enabled(ctx context.Context, level slog.Level) bool {
	if lowest := h.override.Load(); lowest != nil {
		return level >= *lowest
	}
	return h.Handler.Enabled(ctx, level)
}

func (h leveled) WithAttrs(attrs []slog.Attr) slog.Handler {
	return leveled{h.Handler.WithAttrs(attrs), h.override}
}

func (h leveled) WithGroup(name string) slog.Handler {
	return leveled{h.Handler.WithGroup(name), h.override}
}
