package ftp

import (
	"context"
	"log/slog"

	"github.com/spokefs/spokefs/internal/crash"
)

// panicWatch handles the library's log. The library recovers from a panic in any command, and only logs a warning.
type panicWatch struct{}

// Enabled implements slog.Handler.
func (panicWatch) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

// Handle implements slog.Handler.
func (panicWatch) Handle(_ context.Context, record slog.Record) error {
	if !crash.Panicking() {
		return nil
	}
	var cause any = record.Message
	for attr := range record.Attrs {
		if attr.Key == "err" { // another attribute may have a password
			cause = attr.Value.Any()
		}
	}
	crash.Recovered(cause)
	return nil
}

// WithAttrs implements slog.Handler.
func (w panicWatch) WithAttrs([]slog.Attr) slog.Handler { return w }

// WithGroup implements slog.Handler.
func (w panicWatch) WithGroup(string) slog.Handler { return w }
