package fuse

import (
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// A process closes its files as it exits. The kernel interrupts none of those requests, and drops a signal that comes during one.
// So such a close must end by itself: at once if the process was killed, and otherwise when the uploads stand still.

// exitPatience is how long an exiting process waits without progress, for all its files together.
const exitPatience = 5 * time.Second

// UploadProgress implements fabric.UploadWatcher.
func (p mountedPortal) UploadProgress() int64 {
	return fabric.UploadProgress(p.top.shown.Load().portal)
}

// stall measures for how long closes have waited without an upload.
type stall struct {
	mu           sync.Mutex // guards the fields below
	uploads      int64
	since, asked time.Time
}

// length must be called regularly by each close that waits.
func (s *stall) length(uploads int64) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if uploads != s.uploads || now.Sub(s.asked) > 10*checkEvery {
		s.uploads, s.since = uploads, now
	}
	s.asked = now
	return now.Sub(s.since)
}

// beginClose is beginChange for the close of a descriptor.
func (rs *requests) beginClose(interrupt <-chan struct{}, thread uint32) *request {
	r := rs.beginChange(interrupt, thread)
	r.closes = true
	return r
}

// letsExit reports whether a close that nobody has interrupted should end.
func (r *request) letsExit() bool {
	if !r.set.exiting(r.thread) {
		return false
	}
	if killed, _ := r.set.dying(r.thread); killed {
		return true
	}
	r.exited.Store(r.set.stall.length(fabric.UploadProgress(r.set.portal)) >= exitPatience)
	return r.exited.Load()
}

// threadIsExiting reports whether a thread has given up its memory, which it does before it closes its files.
func threadIsExiting(thread uint32) bool {
	s := statusOfThread(thread)
	return len(s) > 0 && len(s.field("VmSize")) == 0
}
