package consensus

import (
	"bytes"
	"context"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

type hclogger = hclog.Logger

// newLogger sends Raft's errors to s. It drops warnings, which Raft logs for every election.
func newLogger(s *slog.Logger) hclogger {
	return hclog.New(&hclog.LoggerOptions{
		Name: "raft", Level: hclog.Error, DisableTime: true, Output: &lines{s},
	})
}

// lines turns each line written to it into a log record.
type lines struct{ slog *slog.Logger }

// Write implements io.Writer; hclog writes one line a call.
func (l *lines) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(errStalled.Error())) { // checkDisk logs that once, and raft for each heartbeat
		return len(p), nil
	}
	level := slog.LevelWarn
	if bytes.HasPrefix(p, []byte("[ERROR]")) {
		level = slog.LevelError
	}
	l.slog.Log(context.Background(), level, string(bytes.TrimSpace(p)))
	return len(p), nil
}
