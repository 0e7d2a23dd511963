package engine

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/planner"
)

const (
	surveyListings = 32 // at once
	surveyDepth    = 6

	maxFiles = 16 << 20
	// memoryPerFile is a little over twice what the planner keeps of a file.
	memoryPerFile = 256
)

// fileLimit returns how many files the planner may know, within the memory that the process aims for.
func fileLimit() int {
	return int(min(max(debug.SetMemoryLimit(-1)/memoryPerFile, planner.MaxFiles), maxFiles))
}

// survey lists the files of a suspected data set, one level of directories at a time.
func survey(ctx context.Context, source Source, c detect.Candidate) (*planner.Inventory, error) {
	limit := int64(planner.MaxFiles) // each file of a live tree costs the hub a right
	if c.Root.Snapshot() != 0 {
		limit = int64(fileLimit())
	}
	root := &planner.Folder{Ino: c.Root}
	var seen atomic.Int64
	for depth, level := 0, []*planner.Folder{root}; len(level) > 0 && depth < surveyDepth; depth++ {
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(surveyListings)
		for _, folder := range level {
			g.Go(func() error {
				var entries []Entry
				err := source.List(ctx, folder.Ino, func(e Entry) bool {
					if c.Includes(e.Name, e.Dir) {
						entries = append(entries, e)
					}
					return seen.Add(1) <= limit
				})
				if seen.Load() > limit {
					return fmt.Errorf("more than %d entries", limit)
				}
				folder.Fill(entries)
				return err
			})
		}
		if err := g.Wait(); err != nil {
			return nil, err
		}
		var next []*planner.Folder
		for _, folder := range level {
			next = append(next, folder.Subfolders...)
		}
		level = next
	}
	return planner.NewInventory(root), nil
}
