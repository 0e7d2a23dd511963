package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/spoke/hints/treewalk"
	"github.com/spokefs/spokefs/internal/randperm"
)

const (
	// maxExamples is how many skipped paths a Result names.
	maxExamples = 20
	// fewNames is the number of names in one directory up to which looking them up takes no more round
	// trips than listing the directory.
	fewNames = 2
)

// File is a resolved entry of a plan.
type File struct {
	Ino, Parent fabric.Ino
	Size        int64
	Off, Len    int64 // of a range; 0 for a whole file
}

// Result describes an accepted plan.
type Result struct {
	Job      string   `json:"job"`
	Files    int      `json:"files"`
	Bytes    int64    `json:"bytes"`
	Skipped  int      `json:"skipped"`            // entries that are missing, unreadable or not regular files
	Examples []string `json:"examples,omitempty"` // the first of those, each with its reason
}

// target is what a path of the plan resolves to.
type target struct {
	File
	problem string // empty if File is valid
}

const (
	missing    = "no such file"
	denied     = "permission denied"
	notRegular = "not a regular file"
)

// Resolve returns the plan's files in order, as the user of fs sees them. Entries that this user could
// not read are skipped and reported; it is an error if none remains. With Unplanned, it returns only the root.
func (d *Document) Resolve(ctx context.Context, fs fabric.FS) ([]File, Result, error) {
	ctx = context.WithValue(ctx, caller.NamesOnlyKey{}, true)
	root, err := treewalk.Lookup(ctx, fs, cmp.Or(d.Base, fs.Root()), d.Root)
	if err == nil && root.Type != fabric.TypeDir {
		err = fabric.NotDir
	}
	if err != nil {
		return nil, Result{}, fmt.Errorf("plan: root %q: %w", d.Root, err)
	}
	if d.Unplanned != "" {
		return []File{{Ino: root.Ino}}, Result{Job: d.Job}, nil
	}
	out := &collector{result: Result{Job: d.Job}}
	if d.Sampler != nil {
		err = d.Sampler.resolve(ctx, fs, root.Ino, out)
	} else {
		err = d.resolveFiles(ctx, fs, root.Ino, out)
	}
	if err != nil {
		return nil, Result{}, err
	}
	if len(out.files) == 0 {
		return nil, Result{}, invalid("none of its %d files can be read below %q; the first is %s",
			out.result.Skipped, d.Root, out.result.Examples[0])
	}
	return out.files, out.result, nil
}

type collector struct {
	files  []File
	result Result
}

func (c *collector) add(name string, t *target) {
	if t.problem == "" {
		c.files = append(c.files, t.File)
		c.result.Files++
		c.result.Bytes += cmp.Or(t.Len, t.Size)
	} else if c.result.Skipped++; c.result.Skipped <= maxExamples {
		c.result.Examples = append(c.result.Examples, fmt.Sprintf("%q: %s", name, t.problem))
	}
}

func (s *Sampler) resolve(ctx context.Context, fs fabric.FS, root fabric.Ino, out *collector) error {
	files, err := treewalk.Files(ctx, fs, root, treewalk.Options{Limit: 2 * MaxFiles})
	if err != nil {
		return fmt.Errorf("plan: %w", err)
	}
	if found := len(files); found != s.N {
		// ImageFolder ignores files beside the class directories, such as a README.
		if files = slices.DeleteFunc(files, func(f treewalk.File) bool { return f.Dir == "" }); len(files) != s.N {
			return invalid("sampler.n is %d, but root has %d files, %d of them in subdirectories", s.N, found, len(files))
		}
	}
	for _, i := range randperm.Shard(randperm.Perm(uint32(s.Seed+s.Epoch), s.N), max(1, s.Replicas), s.Rank) {
		f := &files[i]
		t := target{Ino: f.Ino, Parent: f.Parent, Size: f.Size}
		if !f.Readable {
			t.problem = denied
		}
		out.add(f.Path(), &t)
	}
	return nil
}

func (d *Document) resolveFiles(ctx context.Context, fs fabric.FS, root fabric.Ino, out *collector) error {
	order := make([]*target, len(d.Files))
	byDir := map[string]map[string]*target{}
	for i, name := range d.Files {
		if d.forbidden != nil && d.forbidden[i] {
			order[i] = &target{problem: denied}
			continue
		}
		dir, base := path.Split(path.Clean(name))
		if byDir[dir] == nil {
			byDir[dir] = map[string]*target{}
		}
		if order[i] = byDir[dir][base]; order[i] == nil {
			order[i] = &target{problem: missing}
			byDir[dir][base] = order[i]
		}
	}
	r := resolver{fs, treewalk.NewAccess(fs)}
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(treewalk.Parallel)
	for dir, names := range byDir {
		g.Go(func() error {
			if err := r.resolveDir(groupCtx, root, dir, names); err != nil {
				return fmt.Errorf("plan: directory %q: %w", dir, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if d.Ranges != nil {
		d.Ranges.collect(d.Files, order, out)
		return nil
	}
	for i, t := range order {
		out.add(d.Files[i], t)
	}
	return nil
}

type resolver struct {
	fs     fabric.FS
	access *treewalk.Access
}

// problemOf separates errors that concern one path from those that fail the whole plan.
func problemOf(err error) (problem string, fatal error) {
	switch fabric.CodeOf(err) {
	case fabric.NotExist, fabric.NotDir, fabric.NameTooLong, fabric.Stale, fabric.Held:
		return missing, nil
	case fabric.Denied:
		return denied, nil
	}
	return "", err
}

// resolveDir fills in the targets of one directory, and consumes names.
func (r resolver) resolveDir(ctx context.Context, root fabric.Ino, name string, names map[string]*target) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	dir, err := treewalk.Lookup(ctx, r.fs, root, name)
	if err == nil && dir.Type != fabric.TypeDir {
		err = fabric.NotDir
	}
	if err == nil {
		err = treewalk.MaySearch(ctx, r.fs, dir.Ino)
	}
	if err != nil {
		problem, fatal := problemOf(err)
		for _, t := range names {
			t.problem = problem
		}
		return fatal
	}
	if len(names) > fewNames {
		// A directory may allow lookups and forbid listing.
		if err := r.list(ctx, dir.Ino, names); !errors.Is(err, fabric.Denied) {
			return err
		}
	}
	for name, t := range names {
		if err := r.lookUp(ctx, dir.Ino, name, t); err != nil {
			return err
		}
	}
	return nil
}

func (r resolver) list(ctx context.Context, dir fabric.Ino, names map[string]*target) error {
	for e, err := range r.fs.ReadDir(ctx, dir, fabric.Pos{}) {
		switch t := names[e.Name]; {
		case err != nil || t == nil:
		case e.Attr.Type == fabric.TypeNone:
			err = r.lookUp(ctx, dir, e.Name, t)
		default:
			err = r.fill(ctx, dir, &e.Attr, t)
		}
		if delete(names, e.Name); err != nil || len(names) == 0 {
			return err
		}
	}
	return nil
}

func (r resolver) lookUp(ctx context.Context, dir fabric.Ino, name string, t *target) error {
	a, err := r.fs.Lookup(ctx, dir, name)
	if err != nil {
		t.problem, err = problemOf(err)
		return err
	}
	return r.fill(ctx, dir, &a, t)
}

func (r resolver) fill(ctx context.Context, dir fabric.Ino, a *fabric.Attr, t *target) error {
	if a.Type != fabric.TypeFile {
		t.problem = notRegular
		return nil
	}
	readable, err := r.access.Readable(ctx, a)
	if *t = (target{Ino: a.Ino, Parent: dir, Size: a.Size}); !readable {
		t.problem = denied
	}
	return err
}
