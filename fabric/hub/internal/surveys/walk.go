package surveys

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/survey"
)

const pageSize = 4096

// walk gathers the files of a tree.
type walk struct {
	v      kv.View
	filter survey.Filter
	files  []survey.File
	dirs   []directory // that are yet to be listed
	names  int         // that have been looked at
}

type directory struct {
	path string
	ino  fabric.Ino
}

// filesOf returns the files of a tree by inode, and how many names it took to find them.
func filesOf(ctx context.Context, v kv.View, t survey.Tree) (_ []survey.File, names int, _ error) {
	top, name := t.Root, ""
	for name = range strings.FieldsFuncSeq(t.Path, func(c rune) bool { return c == '/' }) {
		top, _, _ = namespace.GetDentry(v, top, name)
	}
	w := walk{v: namespace.ReadingAhead(v), filter: t.Filter}
	switch a, ok := namespace.GetAttr(v, top); {
	case !ok:
		return nil, 0, fabric.NotExist
	case a.Type == fabric.TypeDir:
		w.dirs = []directory{{"", top}}
	default:
		w.add(name, top)
	}
	for len(w.dirs) > 0 {
		d := w.dirs[len(w.dirs)-1]
		w.dirs = w.dirs[:len(w.dirs)-1]
		if err := w.list(ctx, d); err != nil {
			return nil, w.names, err
		}
	}
	slices.SortFunc(w.files, func(a, b survey.File) int { return cmp.Compare(a.Ino, b.Ino) })
	return slices.Compact(w.files), w.names, nil // a file may have several names
}

func (w *walk) list(ctx context.Context, d directory) error {
	for from, eof := "", false; !eof; {
		var page []namespace.Dirent
		page, eof = namespace.ListByName(w.v, d.ino, from, pageSize)
		w.names += len(page)
		if w.names > survey.MaxNames {
			return fabric.TooBig
		}
		if ctx.Err() != nil {
			return fabric.Canceled
		}
		for _, e := range page {
			w.add(path.Join(d.path, e.Name), e.Inode.Ino)
			from = e.Name + "\x00"
		}
	}
	return nil
}

func (w *walk) add(name string, ino fabric.Ino) {
	n, _ := namespace.GetPartial(w.v, ino)
	switch {
	case !w.filter.Keeps(name, n.Type == fabric.TypeDir):
	case n.Type == fabric.TypeDir:
		w.dirs = append(w.dirs, directory{name, ino})
	case n.Type == fabric.TypeFile:
		w.files = append(w.files, survey.File{Ino: ino, Used: n.Used, Version: survey.VersionOf(n.Content.Root)})
	}
}
