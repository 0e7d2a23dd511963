//go:build !jumps

package machine

import "time"

// jumped is how far a test has moved the clocks: never, but in a binary built with the tag jumps.
func jumped() (wall, boot time.Duration) { return 0, 0 }
