package harness

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// reserved keeps this process's claims on ports alive.
var reserved sync.Map

// FreeAddr gives an address of the loopback for a server that must know it before it starts, or has it again
// after a restart. It stays free meanwhile: the port is below those that the kernel hands out, and other
// callers, in other processes too, find it claimed until this one ends.
func FreeAddr() (string, error) {
	const first, count = 10_000, 20_000
	for range 1000 {
		addr := fmt.Sprint("127.0.0.1:", first+rand.IntN(count))
		claim, err := net.Listen("unix", "@spokefs-test-"+addr)
		if err != nil {
			continue
		}
		reserved.Store(addr, claim)
		if l, err := net.Listen("tcp", addr); err == nil {
			return addr, l.Close()
		}
	}
	return "", errors.New("no free port on the loopback")
}
