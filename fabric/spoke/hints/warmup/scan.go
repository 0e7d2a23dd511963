package warmup

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke/hints/treewalk"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/storage"
)

const (
	// Manifests are fetched for scanBatches batches of scanBatch files at once.
	scanBatch   = 512
	scanBatches = 8
)

func validate(r admin.WarmRequest) error {
	for _, p := range slices.Concat(r.Include, r.Exclude) {
		if _, err := path.Match(p, ""); err != nil {
			return fmt.Errorf("%w: %q: %v", fabric.Invalid, p, err)
		}
	}
	switch {
	case r.Budget < 0:
		return fmt.Errorf("%w: the budget must not be negative", fabric.Invalid)
	case r.Pin && r.Budget > 0:
		return fmt.Errorf("%w: a pin takes no budget", fabric.Invalid)
	case r.Pin && r.Holder != nil:
		return fmt.Errorf("%w: a pin takes no holder", fabric.Invalid)
	case r.Holder != nil:
		return validateHolder(r.Holder)
	}
	return nil
}

func filterOf(r admin.WarmRequest) survey.Filter {
	return survey.Filter{Include: r.Include, Exclude: r.Exclude}
}

func hasFilters(r admin.WarmRequest) bool { return len(r.Include)+len(r.Exclude) > 0 }

// open finds the root of a request's subtree. For a request with a holder, the portal's FS is that user's view.
func (m *Manager) open(ctx context.Context, at admin.WarmRequest) (p Portal, root fabric.Attr, err error) {
	if p, err = m.deps.Portal(at.Portal); err != nil {
		return p, root, fmt.Errorf("portal %q: %w", at.Portal, err)
	}
	var user *userView
	if at.Holder != nil {
		user = &userView{FS: p.FS, as: p.As, user: at.Holder}
		p.FS = user
	}
	root, err = treewalk.Lookup(ctx, p.FS, p.FS.Root(), at.Path)
	if err == nil && user != nil {
		err = user.require(ctx, &root, neededToRead(&root))
	}
	if err == nil && root.Type != fabric.TypeDir && root.Type != fabric.TypeFile {
		err = fmt.Errorf("%w: not a directory or regular file", fabric.Invalid)
	}
	if err != nil {
		err = fmt.Errorf("%q: %w", at.Path, err)
	}
	return p, root, err
}

// scan returns the files that pass a request's filters, in sorted order.
func (m *Manager) scan(ctx context.Context, r admin.WarmRequest) (Portal, []treewalk.File, error) {
	p, root, err := m.open(ctx, r)
	keep := filterOf(r).Keeps
	var files []treewalk.File
	switch name := path.Base(r.Path); {
	case err != nil:
	case root.Type == fabric.TypeDir:
		files, err = treewalk.Files(ctx, p.FS, root.Ino, treewalk.Options{Limit: survey.MaxNames, Keep: keep})
	case keep(name, false):
		files = []treewalk.File{{Name: name, Ino: root.Ino, Size: root.Size, Used: root.Used}}
	}
	return p, files, err
}

// withVersions returns scanned files with the versions that a survey has shown before. A file that it lacked has none.
func withVersions(files []treewalk.File, surveyed []survey.File) []survey.File {
	all := make([]survey.File, len(files))
	byInode := func(s survey.File, ino fabric.Ino) int { return cmp.Compare(s.Ino, ino) }
	for i, f := range files {
		all[i] = survey.File{Ino: f.Ino, Used: f.Used}
		if at, ok := slices.BinarySearchFunc(surveyed, f.Ino, byInode); ok {
			all[i].Version = surveyed[at].Version
		}
	}
	return all
}

// withinBudget returns the longest prefix of files that fits into a budget, and its size.
func withinBudget(files []treewalk.File, budget int64) (_ []treewalk.File, bytes int64) {
	for i, f := range files {
		if budget > 0 && bytes+f.Used > budget {
			return files[:i], bytes
		}
		bytes += f.Used
	}
	return files, bytes
}

// eachBatch calls f, concurrently, with the blobs of batches of files. first is the batch's index in files.
func (list BlobLister) eachBatch(
	ctx context.Context, files []survey.File, f func(first int, blobs [][]storage.Ref, runs [][]cache.Run),
) error {
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(scanBatches)
	for first := 0; first < len(files) && groupCtx.Err() == nil; first += scanBatch {
		g.Go(func() error {
			var inos []fabric.Ino
			for _, file := range files[first:min(len(files), first+scanBatch)] {
				inos = append(inos, file.Ino)
			}
			blobs, runs, err := list(groupCtx, inos)
			if err == nil {
				f(first, blobs, runs)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
