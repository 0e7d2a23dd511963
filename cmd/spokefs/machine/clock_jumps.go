//go:build jumps

package machine

import (
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"
)

var wallJumps, bootJumps atomic.Int64

// clockOffsets returns how far a test has moved the clocks. Successive SIGUSR1 signals set the wall clock an hour
// ahead, an hour behind, and right again. SIGUSR2 simulates a suspension of one minute.
func clockOffsets() (wall, boot time.Duration) {
	return [...]time.Duration{0, time.Hour, -time.Hour}[wallJumps.Load()%3], time.Duration(bootJumps.Load()) * time.Minute
}

func init() {
	for s, count := range map[os.Signal]*atomic.Int64{syscall.SIGUSR1: &wallJumps, syscall.SIGUSR2: &bootJumps} {
		c := make(chan os.Signal, 1)
		signal.Notify(c, s)
		go func() {
			for range c {
				count.Add(1)
			}
		}()
	}
}
