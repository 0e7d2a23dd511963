package order

import (
	"maps"
	"slices"

	"github.com/spokefs/spokefs/internal/randperm"
)

// A job may number its files in a way of its own: a random split, a manifest, some files left out. If a
// DistributedSampler shuffles them, a whole epoch shows the numbering. It takes a guess of the seed, and of how ranks,
// workers and batches divide the order. The guess is right if the next epoch begins with the files that it predicts.

const (
	maxBatch = 1024
	// maxPlaces is how many files of each worker a guess is tested with first.
	maxPlaces = 32
	// laterBudget bounds the elements that are shuffled to try the seeds of a job's later epochs.
	laterBudget = 1 << 25
)

// Visit is a process's opening of a file.
type Visit struct {
	Process uint32 // 0 if unknown
	File    int32
}

// FilesOf returns the file of each visit.
func FilesOf(visits []Visit) []int32 {
	files := make([]int32, len(visits))
	for i, v := range visits {
		files[i] = v.File
	}
	return files
}

// byWorker returns the files of each worker of the busiest loader, in the order of the workers' process IDs. It leaves
// out processes that read much less or began much later, as those of a validation pass do.
func byWorker(visits []Visit) (workers [][]int32) {
	files, began := map[uint32][]int32{}, map[uint32]int{}
	most := 0
	for i, v := range visits {
		if v.Process == 0 {
			continue
		}
		if files[v.Process] == nil {
			began[v.Process] = i
		}
		files[v.Process] = append(files[v.Process], v.File)
		most = max(most, len(files[v.Process]))
	}
	for _, process := range slices.Sorted(maps.Keys(files)) {
		if len(files[process])*4 >= most && began[process] <= len(visits)/4 {
			workers = append(workers, files[process])
		}
	}
	return workers
}

// division is how a job's order is divided. A slot is a rank plus the number of ranks times a worker of that rank.
type division struct{ ranks, workers, batch int }

// position returns where in the whole order the k-th file of a slot is.
func (d division) position(slot, k int) int {
	inRank := (k/d.batch*d.workers+slot/d.ranks)*d.batch + k%d.batch
	return inRank*d.ranks + slot%d.ranks
}

// Numbering is the state of a search for a job's own numbering.
type Numbering struct {
	// First is the first visit to each file in one epoch, and Second the visits with which the next began.
	First  []Visit
	Second []int32
	// Files is how many files the data set has.
	Files int
	// Later is set if First need not be the first epoch of the job.
	Later bool

	workers [][]int32 // the files of each worker in First
	again   [][]int   // for each worker, the places among its files of those in Second
	trials  []trial   // that are left, the likeliest first
}

// trial is a guess of the first epoch's seed and of the sampler's length.
type trial struct {
	seed   uint32
	length int
}

func (u *Numbering) begin() {
	u.workers = byWorker(u.First)
	u.again = make([][]int, len(u.workers))
	second := map[int32]bool{}
	for _, file := range u.Second {
		second[file] = true
	}
	read := 0
	for w, files := range u.workers {
		read += len(files)
		for k, file := range files {
			if second[file] && len(u.again[w]) < maxPlaces {
				u.again[w] = append(u.again[w], k)
			}
		}
		if len(u.again[w]) < 2 {
			return // too little to place this worker
		}
	}
	if read < MinFiles {
		return
	}
	for _, seed := range u.seeds(read) {
		u.trials = append(u.trials, trial{seed, read})
		if read < u.Files && u.Files-read < len(u.workers)*maxBatch && len(u.First) == read { // the last batches were dropped
			u.trials = append(u.trials, trial{seed, u.Files})
		}
	}
}

// seeds returns the guesses for an epoch of the given length, the likeliest first.
func (u *Numbering) seeds(length int) (seeds []uint32) {
	for _, seed := range popularSeeds {
		seeds = append(seeds, seed, seed+1) // some jobs count their epochs from 1
	}
	if !u.Later {
		return seeds
	}
	later := slices.DeleteFunc(resumedSeeds(), func(seed uint32) bool { return slices.Contains(seeds, seed) })
	return append(seeds, later[:min(len(later), laterBudget/length)]...)
}

// stepNumbering makes one trial.
func (s *Search) stepNumbering() {
	u := s.Numbering
	t := u.trials[0]
	u.trials = u.trials[1:]
	first, later := randperm.Perm(t.seed, t.length), make([]int32, t.length)
	for pos, place := range randperm.Perm(t.seed+1, t.length) {
		later[place] = int32(pos)
	}
	for ranks := 1; ranks <= len(u.workers); ranks++ {
		for batch := 1; batch <= maxBatch && len(u.workers)%ranks == 0; batch++ {
			d := division{ranks, len(u.workers) / ranks, batch}
			early := int32(min(2*len(u.Second)+len(u.workers)*batch, t.length/2))
			slots := u.place(d, func(pos int) bool { return pos < t.length && later[first[pos]] < early })
			if slots == nil {
				continue
			}
			if s.checkIndex(u.index(d, slots, first), t.seed+1) {
				return
			}
		}
	}
}

// place returns for each worker the slot in which its files of the second epoch come early, or nil if one has none.
func (u *Numbering) place(d division, comesEarly func(pos int) bool) (slots []int) {
	misses := 0
	for _, places := range u.again {
		best, fewest := -1, len(places)/4+1
		for slot := range u.workers {
			missed := 0
			for i := 0; i < len(places) && missed < fewest; i++ {
				if !comesEarly(d.position(slot, places[i])) {
					missed++
				}
			}
			if missed < fewest {
				best, fewest = slot, missed
			}
		}
		misses += fewest
		if best < 0 || misses > len(u.Second)/16 || slices.Contains(slots, best) {
			return nil
		}
		slots = append(slots, best)
	}
	return slots
}

// index returns the numbering that follows from the first epoch's order, or nil if the workers read too much for it.
func (u *Numbering) index(d division, slots []int, first []int32) []int32 {
	index, used := slices.Repeat([]int32{-1}, len(first)), make([]bool, u.Files)
	for w, files := range u.workers {
		for k, file := range files {
			pos := d.position(slots[w], k)
			if pos >= len(first) {
				return nil
			}
			index[first[pos]], used[file] = file, true
		}
	}
	unread := int32(0)
	for place, file := range index { // which of the dropped files has which number stays unknown
		if file < 0 {
			unread += int32(slices.Index(used[unread:], false))
			index[place], used[unread] = unread, true
		}
	}
	return index
}

// checkIndex adds an index to those of the search if its shuffle explains the sample.
func (s *Search) checkIndex(index []int32, seed uint32) bool {
	if index == nil {
		return false
	}
	known := len(s.Indexes)
	s.Indexes, s.sampled = append(slices.Clip(s.Indexes), index), append(s.sampled, placesOf(s.Sample, index))
	if s.check(Found{Index: known, Shuffled: true, Seed: seed, Learned: true}) {
		return true
	}
	s.Indexes, s.sampled = s.Indexes[:known], s.sampled[:known]
	return false
}
