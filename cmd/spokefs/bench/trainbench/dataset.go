package trainbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// Dataset is a tree of generated files.
type Dataset struct {
	Name  string  // of its root directory; differs between data sets of different shapes
	Files []*File // in index order: by directory, then by name
}

// NewDataset generates the data set of a workload. Equal workloads give equal data sets.
func NewDataset(w Workload) (*Dataset, error) {
	if err := w.validate(); err != nil {
		return nil, err
	}
	d := &Dataset{Name: fmt.Sprintf("%s-%dx%d", w.Name, w.Files, w.Size)}
	rng := rand.New(rand.NewPCG(1, 2))
	size := func() int64 { // normal, clipped on both sides so that the mean stays
		return max(1, int64(float64(w.Size)*(1+max(-0.85, min(0.85, rng.NormFloat64()*w.Spread)))))
	}
	for i := range w.Files {
		name := fmt.Sprintf("%08d%s", i, w.Suffix)
		if w.Classes > 0 {
			name = fmt.Sprintf("class%04d/%s", i*w.Classes/w.Files, name)
		}
		f := newFile(name, 0)
		if err := f.layOut(w, size); err != nil {
			return nil, err
		}
		d.Files = append(d.Files, f)
	}
	return d, nil
}

// layOut gives an empty file its samples.
func (f *File) layOut(w Workload, size func() int64) error {
	switch w.Format {
	case NPZ:
		return f.makeZip(size())
	case Records:
		for range w.Samples {
			f.appendRecord(size())
		}
	case Tar:
		for range w.Samples {
			if err := f.appendTarMember(size()); err != nil {
				return err
			}
		}
		f.appendHeader(make([]byte, 2*tarBlock))
		f.ends[len(f.ends)-1] = f.Size
	default:
		f.Size = size()
	}
	return nil
}

// Bytes returns the total size of the files.
func (d *Dataset) Bytes() (n int64) {
	for _, f := range d.Files {
		n += f.Size
	}
	return n
}

// dirs returns the sorted directories that directly hold files; "." is the root.
func (d *Dataset) dirs() []string {
	var dirs []string
	for _, f := range d.Files {
		dirs = append(dirs, path.Dir(f.Path))
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// writers is the number of files that are stored at once.
const writers = 32

// Store calls put for every file, several at a time, and shows the progress under title.
func (d *Dataset) Store(ctx context.Context, progress io.Writer, title string, put func(context.Context, *File) error) error {
	bar := newBar(progress, title, len(d.Files))
	defer bar.close()
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(writers)
	for _, f := range d.Files {
		if groupCtx.Err() != nil {
			break
		}
		g.Go(func() error {
			defer bar.increment()
			return put(groupCtx, f)
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// WriteTo creates the data set in dir unless it is there already, and drops it from the page cache.
// The root appears only once all files are complete.
func (d *Dataset) WriteTo(ctx context.Context, dir string, progress io.Writer) error {
	root := filepath.Join(dir, d.Name)
	if _, err := os.Stat(root); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	partial := root + ".partial"
	for _, sub := range d.dirs() {
		if err := os.MkdirAll(filepath.Join(partial, sub), 0o755); err != nil {
			return err
		}
	}
	err := d.Store(ctx, progress, "writing the data set", func(_ context.Context, f *File) error {
		out, err := os.Create(filepath.Join(partial, f.Path))
		if err != nil {
			return err
		}
		if _, err = io.Copy(out, f.Reader()); err == nil {
			err = out.Sync() // only clean pages can be dropped
		}
		unix.Fadvise(int(out.Fd()), 0, 0, unix.FADV_DONTNEED)
		return errors.Join(err, out.Close())
	})
	if err != nil {
		return errors.Join(err, os.RemoveAll(partial)) // it may have filled the disk, and the next run starts over anyway
	}
	return os.Rename(partial, root)
}

// scan lists the data set as torchvision's ImageFolder does, one directory after another in sorted
// order, and checks that it finds exactly the data set's files.
func (d *Dataset) scan(ctx context.Context, c Client) error {
	var found []string
	var walk func(dir string) error
	walk = func(dir string) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		files, dirs, err := c.List(ctx, path.Join(d.Name, dir))
		if err != nil {
			return err
		}
		for _, name := range files {
			found = append(found, path.Join(dir, name))
		}
		slices.Sort(dirs)
		for _, name := range dirs {
			if err := walk(path.Join(dir, name)); err != nil {
				return err
			}
		}
		return nil
	}
	if err := walk(""); err != nil {
		return err
	}
	slices.SortFunc(found, comparePaths)
	if !slices.EqualFunc(found, d.Files, func(name string, f *File) bool { return name == f.Path }) {
		return fmt.Errorf("%s: the listing (%d files) differs from the generated data set (%d files)", d.Name, len(found), len(d.Files))
	}
	return nil
}

// comparePaths orders paths by directory, then by name.
func comparePaths(a, b string) int {
	if c := strings.Compare(path.Dir(a), path.Dir(b)); c != 0 {
		return c
	}
	return strings.Compare(a, b)
}
