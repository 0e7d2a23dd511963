package consensus

import (
	"context"
	"log/slog"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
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
	line := strings.TrimPrefix(strings.TrimSpace(string(p)), "[ERROR] ")
	l.slog.Log(context.Background(), levelOf(line), line)
	return len(p), nil
}

// levelOf says how serious one of Raft's errors is for an operator.
func levelOf(line string) slog.Level {
	switch {
	case strings.Contains(line, errStalled.Error()): // checkDisk logs that once, and Raft for each heartbeat
		return slog.LevelDebug
	case strings.Contains(line, raft.ErrTransportShutdown.Error()): // this node is stopping
		return slog.LevelDebug
	case strings.Contains(line, " peer="): // another node is joining, restarting or down, and Raft tries again
		return slog.LevelWarn
	}
	return slog.LevelError
}
