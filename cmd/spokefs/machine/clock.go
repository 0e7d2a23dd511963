//go:build !jumps

package machine

import "time"

// clockOffsets returns how far a test has moved the clocks. That is possible only with the build tag jumps.
func clockOffsets() (wall, boot time.Duration) { return 0, 0 }
