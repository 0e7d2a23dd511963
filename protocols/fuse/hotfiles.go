package fuse

import (
	"context"
	"math"
	"slices"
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

// scoreRead counts a read that has missed the page cache.
func (f *files) scoreRead(node uint64) {
	if !f.frozen(f.ino(node)) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hotOpens = max(0, f.hotOpens-coldPenalty)
}

// scoreOpen counts an open, and turns the mount to no-open if that has come to pay.
func (f *files) scoreOpen(a *fabric.Attr, flags uint32) {
	if !f.frozen(a.Ino) || f.passthrough != nil || f.portal.Policy().Audit {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	// With no-open only the mode bits refuse an open for writing, and a refused write shows in the page cache for a moment.
	if flags&syscall.O_ACCMODE != syscall.O_RDONLY || a.Mode&syscall.S_IWOTH != 0 {
		f.needsOpens = true
	}
	if f.needsOpens || a.Size > hotFileSize {
		f.hotOpens = max(0, f.hotOpens-coldPenalty)
		return
	}
	f.hotOpens++
	seen := max(len(f.known), int(f.listed.Load()))
	if f.hotOpens >= max(minHotOpens, seen/4) && !f.noOpen.Load() { // a few hot files say nothing about a large set
		f.hotOpens = 0
		f.stopOpensLocked()
	}
}

func (f *files) stopOpensLocked() {
	for _, o := range f.open {
		if o.write { // a plan, which counts on its close
			return
		}
	}
	if f.handover != nil && f.handover.table.Add(&opentable.Entry{Handle: noOpenHandle, Flags: opentable.Lost}) != nil {
		return
	}
	f.noOpen.Store(true)
	f.log.Info("a snapshot's mount turns to no-open, because its small files are read from the page cache", "portal", f.portal.Name())
}

// resumeNoOpen takes over an earlier process's choice, and returns the other entries of its table.
func (f *files) resumeNoOpen(entries []*opentable.Entry) []*opentable.Entry {
	open := slices.DeleteFunc(entries, func(e *opentable.Entry) bool { return e.Handle == noOpenHandle })
	f.noOpen.Store(len(open) < len(entries))
	return open
}

// closeUnreleased closes the files that were open when the mount turned to no-open, since the kernel does not release them.
func (f *files) closeUnreleased() {
	if !f.noOpen.Load() {
		return
	}
	f.mu.Lock()
	open := f.open
	f.open = map[uint64]*openFile{}
	f.mu.Unlock()
	for _, o := range open {
		o.file.Close(context.Background())
	}
}
