package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/internal/bufpool"
)

// limitMemory applies the limits that belong to the whole process.
func limitMemory(cfg config.Config, h host.Host) {
	memory := h.Memory
	if cfg.Hub == nil && cfg.Spoke != nil && cfg.Spoke.Memory.Bytes > 0 {
		memory = cfg.Spoke.Memory.Bytes
	}
	if memory > 0 && os.Getenv("GOMEMLIMIT") == "" {
		followHeap(func(live int64) { debug.SetMemoryLimit(budget.Heap(memory, h.MemoryLimit, live)) })
	}
	bufpool.LimitIdle(budget.Divide(memory).Idle)
}

// followHeap reports the bytes of the heap that are in use, now and after each garbage collection.
func followHeap(report func(live int64)) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	report(int64(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), followHeap, report) // Go would pack an object without pointers with others, which may live on
}
