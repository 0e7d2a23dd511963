package consensus

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestOrdinaryJoinsAndStopsLogNoError(t *testing.T) {
	var out strings.Builder
	logger := newLogger(slog.New(slog.NewTextHandler(&out, nil)))
	logger.Error("failed to decode incoming command", "error", raft.ErrTransportShutdown)
	logger.Error("failed to appendEntries to", "peer", "hub-2", "error", "connection refused")
	logger.Error("failed to commit logs", "error", "no space left on device")
	got := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(got) != 2 || !strings.Contains(got[0], `WARN msg="raft: failed to append`) ||
		!strings.Contains(got[1], `ERROR msg="raft: failed to commit`) {
		t.Error(out.String())
	}
}
