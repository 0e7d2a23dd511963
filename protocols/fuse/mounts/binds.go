package mounts

import (
	"os"
	"slices"

	"github.com/spokefs/spokefs/internal/mountinfo"
)

// Bind is a mount with what distinguishes it from other mounts of the same file system.
type Bind struct {
	Entry
	Root  string   // the directory of the file system that it shows
	Flags []string // such as "ro" and "nosuid"
}

// Stack returns the mounts on a directory, uppermost first. The directory's path must be absolute and free of
// symbolic links.
func Stack(dir string) ([]Bind, error) {
	text, err := os.ReadFile("/proc/self/mountinfo")
	return parseStack(string(text), dir), err
}

func parseStack(text, dir string) (stack []Bind) {
	for _, m := range mountinfo.Parse(text) {
		if m.Dir == dir {
			stack = append(stack, Bind{entryOf(m), m.Root, m.Flags})
		}
	}
	slices.Reverse(stack)
	return stack
}
