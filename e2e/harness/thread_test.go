//go:build linux

package harness

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestASpareThreadIsNeverTheMainThread(t *testing.T) {
	for range 200 {
		thread := unix.Getpid()
		onSpareThread(func() { thread = unix.Gettid() })
		if thread == unix.Getpid() {
			t.Fatal("the function ran on the main thread, or not at all")
		}
	}
}
