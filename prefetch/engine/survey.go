package engine

import (
	"context"
	"fmt"
	"path"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/planner"
)

const (
	surveyListings = 32 // at once
	surveyDepth    = 6
)

// surveyed is one directory of a survey.
type surveyed struct {
	ino     fabric.Ino
	path    string
	files   []planner.CatalogFile
	subdirs []*surveyed
}

// survey lists the files of a suspected data set, one level of directories at a time.
func survey(ctx context.Context, source Source, c detect.Candidate) ([]planner.CatalogFile, error) {
	root := &surveyed{ino: c.Root}
	var entries atomic.Int64
	for depth, level := 0, []*surveyed{root}; len(level) > 0 && depth < surveyDepth; depth++ {
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(surveyListings)
		for _, d := range level {
			g.Go(func() error {
				return source.List(ctx, d.ino, func(e Entry) bool {
					if e.Dir && c.Recursive {
						d.subdirs = append(d.subdirs, &surveyed{ino: e.Ino, path: path.Join(d.path, e.Name)})
					} else if !e.Dir && prefetch.KindOf(e.Name) == c.Kind {
						d.files = append(d.files, planner.CatalogFile{Dir: d.path, Name: e.Name, Ino: e.Ino, Size: e.Size})
					}
					return entries.Add(1) <= planner.MaxFiles
				})
			})
		}
		if err := g.Wait(); err != nil {
			return nil, err
		}
		if entries.Load() > planner.MaxFiles {
			return nil, fmt.Errorf("more than %d entries", planner.MaxFiles)
		}
		var next []*surveyed
		for _, d := range level {
			next = append(next, d.subdirs...)
		}
		level = next
	}
	return root.collect(nil), nil
}

func (d *surveyed) collect(files []planner.CatalogFile) []planner.CatalogFile {
	files = append(files, d.files...)
	for _, sub := range d.subdirs {
		files = sub.collect(files)
	}
	return files
}
