package hubnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
)

// A copy of a hub node's data directory must not run beside the original: the two would vote as one, and take each
// other's place in the hub.

const (
	// processLayer tells whoever connects which process runs which node (docs/internals/protocols/hubs.md).
	processLayer = "process"
	processIDLen = 16
	// duplicateTimeout bounds the question, which delays the start if the node's last address is gone.
	duplicateTimeout = 2 * time.Second
)

// announceProcess answers on processLayer until ctx ends.
func (ms *membership) announceProcess(ctx context.Context, l net.Listener, process []byte) {
	defer context.AfterFunc(ctx, func() { l.Close() })()
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		conn.SetDeadline(time.Now().Add(duplicateTimeout))
		conn.Write(append(bytes.Clone(process), ms.self.ID...)) // the asker takes a failure as no answer
		conn.Close()
	}
}

// refuseDuplicate fails if another process answers as this node at the address that the hub has for it.
func (ms *membership) refuseDuplicate(ctx context.Context, process []byte) error {
	voters, _ := ms.system.Log.Voters()
	for _, v := range voters {
		if v.ID != ms.self.ID {
			continue
		}
		answer := ms.askProcess(ctx, v.Addr)
		other, same := bytes.CutSuffix(answer, []byte(ms.self.ID))
		if same && len(other) == processIDLen && !bytes.Equal(other, process) {
			return fmt.Errorf("hub node %s already runs at %s, and %s is a copy of its data directory; "+
				"join this machine with an empty data directory and another name", ms.cfg.Name, v.Addr, ms.cfg.Data)
		}
	}
	return nil
}

// askProcess returns what a node says on processLayer, or nothing.
func (ms *membership) askProcess(ctx context.Context, addr string) []byte {
	ctx, cancel := context.WithTimeout(ctx, duplicateTimeout)
	defer cancel()
	conn, err := ms.peers.mux.Dial(ctx, addr, processLayer)
	if err != nil {
		return nil
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answer, _ := io.ReadAll(io.LimitReader(conn, 1<<10))
	return answer
}

// releaseTimeout bounds the removal of a hub's claim at its stop.
const releaseTimeout = 2 * time.Second

// claimBucket fails if a hub without a cluster address is running elsewhere. A bucket that fails does not keep it from starting.
func (h *Hub) claimBucket(ctx context.Context) error {
	if h.cfg.Cluster != "" {
		return nil
	}
	release, err := h.bucket.Owned.ClaimRun(ctx, h.lockID)
	if errors.Is(err, hubbucket.ErrRunsElsewhere) {
		return fmt.Errorf("%w, and %s is a copy of its data directory; stop one of them, or give this machine an empty data "+
			"directory and another bucket", err, h.cfg.Data)
	}
	if err != nil {
		h.slog.Warn("cannot check that no copy of this hub is running", "err", err)
		return nil
	}
	h.releaseClaim = func() {
		ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
		defer cancel()
		if err := release(ctx); err != nil {
			h.slog.Info("cannot remove this hub's claim, which may delay its next start", "err", err)
		}
	}
	return nil
}

// checkUnique makes this process known to the other nodes, and fails if it runs a copy of a node that is running.
func (h *Hub) checkUnique(ctx context.Context) error {
	if h.cluster.peers == nil {
		return nil
	}
	process, l := h.deps.RandomBytes("process", processIDLen), h.cluster.peers.mux.Layer(processLayer)
	h.life.done.Go(func() { h.cluster.announceProcess(h.life.ctx, l, process) })
	return h.cluster.refuseDuplicate(ctx, process)
}
