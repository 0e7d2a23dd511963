// Package percore has the limits that grow with the machine's cores.
package percore

import "runtime"

// Cores returns how many cores the process can keep busy. A node raises GOMAXPROCS beyond those of a small machine.
func Cores() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) }

// BucketConnections returns how many connections to an object store this process may have.
func BucketConnections() int { return BucketConnectionsOf(runtime.GOMAXPROCS(0)) }

// BucketConnectionsOf is BucketConnections for a number of cores. A small GET takes about 40 ms, of which about one is
// CPU time.
func BucketConnectionsOf(cores int) int { return min(max(32*cores, 128), 2048) }
