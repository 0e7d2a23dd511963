package fuse

import (
	"sync"
	"time"
)

// A process closes its files as it exits. The kernel interrupts none of those requests, and drops a signal that comes during one.
// So such a close must end by itself: at once if the process was killed, and otherwise when the uploads stand still.

// exitPatience is how long an exiting process waits without progress, for all its files together.
const exitPatience = 5 * time.Second

// uploader is a portal that counts its node's finished uploads.
type uploader interface{ Uploads() uint64 }

// Uploads implements uploader.
func (p mountedPortal) Uploads() uint64 {
	if portal, ok := p.top.shown.Load().portal.(uploader); ok {
		return portal.Uploads()
	}
	return 0
}

// stall measures for how long closes have waited without an upload.
type stall struct {
	mu           sync.Mutex // guards the fields below
	uploads      uint64
	since, asked time.Time
}

// length must be called regularly by each close that waits.
func (s *stall) length(uploads uint64) time.Duration {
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
	var uploads uint64
	if p, ok := r.set.portal.(uploader); ok {
		uploads = p.Uploads()
	}
	r.exited.Store(r.set.stall.length(uploads) >= exitPatience)
	return r.exited.Load()
}

// threadIsExiting reports whether a thread has given up its memory, which it does before it closes its files.
func threadIsExiting(thread uint32) bool {
	s := statusOfThread(thread)
	return len(s) > 0 && len(s.field("VmSize")) == 0
}
