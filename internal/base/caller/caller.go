// Package caller lets a front end tell the spoke which program has made a call.
package caller

import "context"

// GroupKey is the context key of the caller's process group, a uint32. Only FUSE knows it.
type GroupKey struct{}

// Group returns the caller's process group, or 0 if it is not known. It may take a system call.
func Group(ctx context.Context) uint32 {
	group, _ := ctx.Value(GroupKey{}).(uint32)
	return group
}
