//go:build linux

package harness

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// onSpareThread runs f on a thread that ends with it, and waits. So f may move its thread to another namespace.
// It avoids the main thread, which never ends, and whose namespaces /proc/self shows to the servers in a test's process.
func onSpareThread(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			defer runtime.UnlockOSThread()
			onSpareThread(f)
			return
		}
		f()
	}()
	<-done
}
