package order

import "slices"

// A job that leaves files out often numbers the others in the same order: it filters by class or by quality, or takes the
// folds of a cross-validation. One epoch shows which those are, if all ranks are on this node.

// subsets returns each index without the files that the last epoch has not trained on. There are none if that is all or no
// files, or if the job now reads others. u may be nil.
func (u *SplitSearch) subsets() (subsets [][]int32) {
	if u == nil {
		return nil
	}
	files := slices.Concat(byWorker(u.Epoch)...)
	if len(files) == 0 { // validation cannot be told apart
		files = FilesOf(u.Epoch)
	}
	trained := bitmapOf(files)
	leftOut := func(file int32) bool { return !trained.has(file) }
	again := slices.DeleteFunc(FilesOf(u.Latest), leftOut)
	if len(files) < MinFiles || len(files) >= len(u.Indexes[0]) || len(again) < len(u.Latest)*3/4 {
		return nil
	}
	for _, index := range u.Indexes {
		if subset := slices.DeleteFunc(slices.Clone(index), leftOut); len(subset) >= MinFiles {
			subsets = append(subsets, subset)
		}
	}
	return subsets
}
