package fuse

import (
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// The kernel's read-ahead window also sizes the read around a page fault, and a file keeps the window that its mount
// had when it was opened. So the mount's window is set before each open is answered: wide where that costs the link
// nothing in vain, and narrow otherwise.

const (
	// narrowKiB is the window with which the kernel starts a mount.
	narrowKiB = 128
	// mappedKiB is the window for a format that loaders map. A sample then brings about two windows beyond its own bytes.
	mappedKiB = 16
	// narrowFor is how long the window stays narrow. The kernel copies it only once the opener runs again.
	narrowFor = time.Second
)

// sparseFile is an open file that knows whether needless reads of it would cross the link.
type sparseFile interface {
	ReadsMayBeWasted() bool
	UsuallyMapped() bool
	HasPlannedRanges() bool
}

// window is the read-ahead window of one mount. The zero value changes nothing.
type window struct {
	mu       sync.Mutex // guards what follows
	set      func(kib int) error
	wideKiB  int
	kib      int
	narrowed time.Time
	mapped   time.Time // when it was last narrowed for a format that loaders map
}

// setReadAhead returns the function that sets a mount's window, which needs root.
func setReadAhead(p Place) func(kib int) error {
	return func(kib int) error {
		return os.WriteFile("/sys/class/bdi/"+p.Dev+"/read_ahead_kb", []byte(strconv.Itoa(kib)), 0o644)
	}
}

// start makes the window wide. If that fails, the kernel's own stays for good.
func (w *window) start(set func(kib int) error, wideKiB int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if set(wideKiB) == nil {
		w.set = set
		w.wideKiB = wideKiB
		w.kib = wideKiB
	}
}

// fit sets the window for a file whose open is about to be answered. It returns the window if that is narrow for this
// file's sake, and otherwise 0.
func (w *window) fit(file fabric.File, now time.Time) int {
	sparse, ok := file.(sparseFile)
	narrow := ok && sparse.ReadsMayBeWasted()
	planned := narrow && sparse.HasPlannedRanges()
	w.mu.Lock()
	defer w.mu.Unlock()
	if narrow {
		w.narrowed = now
		if sparse.UsuallyMapped() {
			w.mapped = now
		}
	}
	kib := w.wideKiB
	if now.Sub(w.narrowed) < narrowFor {
		kib = min(kib, narrowKiB)
	}
	if now.Sub(w.mapped) < narrowFor {
		kib = min(kib, max(mappedKiB, os.Getpagesize()>>10)) // less than a page would turn read-ahead off
	}
	if planned { // only for this open: other files would lose more by such a window than this one does by a race
		kib = min(kib, os.Getpagesize()>>10)
	}
	if kib != w.kib && w.set(kib) == nil {
		w.kib = kib
	}
	if !narrow || w.kib == w.wideKiB {
		return 0
	}
	return w.kib
}
