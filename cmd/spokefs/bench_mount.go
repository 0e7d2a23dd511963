package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
	"github.com/spokefs/spokefs/prefetch/replay"
)

// mountScore is a simulated score, and what a real mount made of the same trace.
type mountScore struct {
	replay.Score
	Mount *trainbench.Epoch `json:"mount,omitempty"`
}

// playOnMount plays a trace in real time on a FUSE mount with the cache and the link of its simulated run.
func playOnMount(ctx context.Context, t *replay.Trace, s replay.Score, mode string) (*trainbench.Epoch, error) {
	if s.Result.CacheBytes < trainbench.MinCache {
		return nil, fmt.Errorf("%s: a cache of %s is below a spoke's minimum of %s; raise --scale or --cache",
			t.Name, size(s.Result.CacheBytes), size(trainbench.MinCache))
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cfg := trainbench.Config{
		Trace: &trainbench.Trace{Lead: t.Lead, Unread: t.Unread}, Rows: []string{"on"}, Binary: self, Protocol: "fuse", Mode: mode,
		Link: fmt.Sprintf("%v,%dkbit", s.Setting.RTT, max(1, s.Result.LinkRate*8/1000)), Progress: os.Stderr,
	}
	for _, r := range t.Reads {
		cfg.Trace.Reads = append(cfg.Trace.Reads, trainbench.TimedRead(r))
	}
	data, err := cfg.Dataset()
	if err != nil {
		return nil, err
	}
	cfg.CacheShare = float64(s.Result.CacheBytes) / float64(data.Bytes())
	report, err := trainbench.Run(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &report.Rows[0].Epochs[0], nil
}
