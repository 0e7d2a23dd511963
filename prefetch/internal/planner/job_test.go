package planner

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
)

// loader is the DataLoaders of a job's ranks, all on this node.
type loader struct{ ranks, workers, batch int }

// opening is a worker's open of a file.
type opening struct {
	process uint32
	file    int32
}

// openings returns an epoch as the node sees it: each worker goes through its own batches, at a pace of its own.
func (l loader) openings(order []int32, firstProcess uint32) (all []opening) {
	queues := make([][]int32, l.ranks*l.workers)
	left := 0
	for rank := range l.ranks {
		for i, file := range randperm.Shard(order, l.ranks, rank) {
			q := i/l.batch%l.workers*l.ranks + rank // the ranks start their workers side by side
			queues[q] = append(queues[q], file)
			left++
		}
	}
	for round := 0; len(all) < left; round++ {
		for i := range queues {
			q := (i + 1) % len(queues)
			if len(queues[q]) > 0 && (round+3*q)%7 != 0 {
				all = append(all, opening{firstProcess + uint32(q), queues[q][0]})
				queues[q] = queues[q][1:]
			}
		}
	}
	return all
}

// run reads files, of which those that are not held miss, and returns the share that was held.
func (w *world) run(openings []opening) float64 {
	hits := 0
	for _, o := range openings {
		a := access(w.now.Add(5*time.Millisecond), o.file)
		a.Process, a.Client = o.process, w.client
		if w.holding[Range{Ino: a.Ino, Len: fileSize}] {
			hits++
		} else {
			a.Hit = prefetch.Miss
			w.Observe(&a)
			a.Op, a.Waited = prefetch.Wait, 60*time.Millisecond
		}
		w.Observe(&a)
		w.settleDown()
	}
	return float64(hits) / float64(len(openings))
}

// pick returns the files at the given places of an index.
func pick(index, places []int32) (files []int32) {
	for _, place := range places {
		files = append(files, index[place])
	}
	return files
}

func planOf(job string, dir fabric.Ino, files []int32) prefetch.Plan {
	plan := prefetch.Plan{Job: job}
	for _, file := range files {
		plan.Files = append(plan.Files, prefetch.PlanFile{Ino: firstIno + fabric.Ino(file), Parent: dir, Size: fileSize})
	}
	return plan
}
