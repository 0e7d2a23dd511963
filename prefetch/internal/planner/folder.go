package planner

import (
	"cmp"
	"path"
	"slices"
	"sort"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// Folder is a directory of a survey. It knows its files by their positions, because their names would take several times
// the memory of all else.
type Folder struct {
	Ino        fabric.Ino
	Subfolders []*Folder

	path   string       // below the data set's root, without slashes at its ends
	after  int          // how many files of its parent have smaller paths than its own files
	inos   []fabric.Ino // of its files, in the order of their listing
	sizes  []int64      // in the same order
	byName []int32      // positions in inos
	first  int32        // the position of inos[0] in the inventory
}

// Fill takes the entries that belong to the data set, in the order of their listing.
func (f *Folder) Fill(entries []walk.Entry) {
	names := make([]string, 0, len(entries))
	f.inos = make([]fabric.Ino, 0, len(entries))
	f.sizes = make([]int64, 0, len(entries))
	for _, e := range entries {
		if e.Dir {
			f.Subfolders = append(f.Subfolders, &Folder{Ino: e.Ino, path: path.Join(f.path, e.Name)})
			continue
		}
		names = append(names, e.Name)
		f.inos = append(f.inos, e.Ino)
		f.sizes = append(f.sizes, e.Size)
	}
	f.byName = randperm.Identity(len(names))
	slices.SortFunc(f.byName, func(a, b int32) int { return strings.Compare(names[a], names[b]) })
	for _, sub := range f.Subfolders {
		prefix := path.Base(sub.path) + "/"
		sub.after = sort.Search(len(names), func(i int) bool { return names[f.byName[i]] > prefix })
	}
}

// appendTree appends f and all folders below it, depth first.
func (f *Folder) appendTree(all []*Folder) []*Folder {
	all = append(all, f)
	for _, sub := range f.Subfolders {
		all = sub.appendTree(all)
	}
	return all
}

// appendFiles appends the inventory's positions of some of the folder's files.
func (f *Folder) appendFiles(index, files []int32) []int32 {
	for _, i := range files {
		index = append(index, f.first+i)
	}
	return index
}

// appendByPath appends the files of a tree in the order of sorted(glob(...)), which compares whole paths.
func (f *Folder) appendByPath(index []int32) []int32 {
	subfolders := slices.Clone(f.Subfolders)
	slices.SortFunc(subfolders, func(a, b *Folder) int { return strings.Compare(a.path+"/", b.path+"/") })
	done := 0
	for _, sub := range subfolders {
		index = sub.appendByPath(f.appendFiles(index, f.byName[done:sub.after]))
		done = sub.after
	}
	return f.appendFiles(index, f.byName[done:])
}

// appendByClass appends the files of a tree in the order of torchvision's ImageFolder, which sorts the class folders, the
// directories in each, and then the names.
func (f *Folder) appendByClass(index []int32) []int32 {
	folders := f.appendTree(nil)
	slices.SortFunc(folders, func(a, b *Folder) int {
		classA, _, _ := strings.Cut(a.path, "/")
		classB, _, _ := strings.Cut(b.path, "/")
		return cmp.Or(strings.Compare(classA, classB), strings.Compare(a.path, b.path))
	})
	for _, folder := range folders {
		index = folder.appendFiles(index, folder.byName)
	}
	return index
}
