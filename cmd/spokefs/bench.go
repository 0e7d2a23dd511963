package main

// benchCmd groups the benchmarks.
type benchCmd struct {
	Train    benchTrainCmd    `cmd:"" help:"Measure how busy a training job keeps its accelerators on a local disk and on a distant spoke."`
	Prefetch benchPrefetchCmd `cmd:"" help:"Simulate the prefetch cache on generated workloads or on a recorded trace."`
}
