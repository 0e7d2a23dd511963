package mounts

import (
	"os"
	"slices"
	"strings"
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
	for line := range strings.Lines(text) {
		if t := Parse(line); len(t) == 1 && t[0].Dir == dir {
			fields := strings.Split(line, " ")
			stack = append(stack, Bind{t[0], unescape.Replace(fields[3]), strings.Split(fields[5], ",")})
		}
	}
	slices.Reverse(stack)
	return stack
}
