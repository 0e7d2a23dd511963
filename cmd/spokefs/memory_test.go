package main

import (
	"runtime"
	"sync/atomic"
	"testing"
)

func TestFollowHeapReportsEachCollection(t *testing.T) {
	var latest atomic.Int64
	followHeap(latest.Store)
	var kept [][]byte
	for range 3 {
		kept = append(kept, make([]byte, 16<<20))
		latest.Store(0)
		for latest.Load() < int64(len(kept))*16<<20 { // the test's timeout ends it
			runtime.GC()
		}
	}
	runtime.KeepAlive(kept)
}
