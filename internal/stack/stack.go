// Package stack grows a goroutine's stack while that is still cheap.
//
// The runtime doubles a stack whenever it is full, and adjusts every frame on it. Deep inside a request, that takes a
// noticeable share of a server's time. It also affects long-lived workers, whose stacks the garbage collector shrinks.
package stack

// Grow makes room for the calls of a typical request in one step. Call it where the work begins. It costs only a
// function call if the room is there.
func Grow() { reserve(-1) }

// reserve has a large frame, which it neither clears nor reads if i is negative.
//
//go:noinline
func reserve(i int) byte {
	if i < 0 {
		return 0
	}
	var frame [20 << 10]byte
	return frame[i]
}

// GrowForBucket is Grow for work that makes a request of a bucket. The AWS SDK needs twice the room.
func GrowForBucket() { reserveMore(-1) }

//go:noinline
func reserveMore(i int) byte {
	if i < 0 {
		return 0
	}
	var frame [44 << 10]byte
	return frame[i]
}
