package fuse

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
)

// A snapshot's mount turns to no-open once its job reads small files from the page cache, since opens are then all that
// it waits for. The kernel has no way back. Until then the prefetch cache sees every open, which it needs to infer an order.

const (
	// hotFileSize is the size up to which a file's open takes longer than copying its pages.
	hotFileSize = 1 << 20
	// minHotOpens is the least score at which a mount turns to no-open.
	minHotOpens = 1024
	// coldPenalty is what a read from this process, or the open of a larger file, takes off the score.
	coldPenalty = 16
	// noOpenHandle marks a kept mount that has turned to no-open, in its table of open files.
	noOpenHandle = math.MaxUint64
)

// hotFiles keeps the score that decides when a mount turns to no-open.
type hotFiles struct {
	*connection
	handles *handleTable
	cache   *kernelCache
	listed  atomic.Int64 // entries given to the kernel

	mu         sync.Mutex // guards the fields below
	hotOpens   int        // the score
	needsOpens bool       // the mount must never turn
}

// scoreRead counts a read that has missed the page cache.
func (h *hotFiles) scoreRead(node uint64) {
	if !h.frozen(h.ino(node)) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hotOpens = max(0, h.hotOpens-coldPenalty)
}

// scoreOpen counts an open, and turns the mount to no-open if that has come to pay.
func (h *hotFiles) scoreOpen(a *fabric.Attr, flags uint32) {
	if !h.frozen(a.Ino) || h.portal.Policy().Audit {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	// With no-open only the mode bits refuse an open for writing, and a refused write shows in the page cache for a moment.
	if flags&syscall.O_ACCMODE != syscall.O_RDONLY || a.Mode&syscall.S_IWOTH != 0 {
		h.needsOpens = true
	}
	if h.needsOpens || a.Size > hotFileSize {
		h.hotOpens = max(0, h.hotOpens-coldPenalty)
		return
	}
	h.hotOpens++
	seen := max(h.cache.nodes(), int(h.listed.Load()))
	if h.hotOpens >= max(minHotOpens, seen/4) && !h.noOpen.Load() { // a few hot files say nothing about a large set
		h.hotOpens = 0
		h.handles.unlessWriting(h.stopOpens) // a writer has a plan open, which counts on its close
	}
}

func (h *hotFiles) stopOpens() {
	if h.handover != nil && h.handover.table.Add(&opentable.Entry{Handle: noOpenHandle, Flags: opentable.Lost}) != nil {
		return
	}
	h.noOpen.Store(true)
	h.log.Info("a snapshot's mount turns to no-open, because its small files are read from the page cache", "portal", h.portal.Name())
}

// resumeNoOpen takes over an earlier process's choice, and returns the other entries of its table.
func (h *hotFiles) resumeNoOpen(entries []*opentable.Entry) []*opentable.Entry {
	open := slices.DeleteFunc(entries, func(e *opentable.Entry) bool { return e.Handle == noOpenHandle })
	h.noOpen.Store(len(open) < len(entries))
	return open
}

// closeUnreleased closes the files that were open when the mount turned to no-open, since the kernel does not release them.
func (h *hotFiles) closeUnreleased() {
	if !h.noOpen.Load() {
		return
	}
	for _, o := range h.handles.removeAllFiles() {
		o.file.Close(context.Background())
	}
}
