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

// jumped is how far a test has moved the clocks. SIGUSR1 sets the wall clock an hour ahead, the next one an
// hour behind, the third right again. SIGUSR2 is a minute in which the machine was suspended.
func jumped() (wall, boot time.Duration) {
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
