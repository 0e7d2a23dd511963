package planner

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
)

// splitJob trains on one part of a data set, and validates on another after each epoch.
type splitJob struct {
	training, validation []int32
	drawn                bool // it has shuffle=True, and no DistributedSampler
	nodes                int
	sanity               int  // files of validation that it reads before the first epoch
	midway               bool // it validates in the middle of each epoch too
	reshuffles           bool // its validation
	anonymous            bool // the protocol has no process IDs
}

func (j splitJob) epoch(number uint32) (all []opening) {
	seed := 5 + number
	if j.drawn {
		stream := randperm.NewGenerator(42)
		seed = stream.Advance(30_000 + 6*int(number))
	}
	training, validation := pick(j.training, randperm.Perm(seed, len(j.training))), j.validation
	if j.reshuffles {
		validation = pick(validation, randperm.Perm(seed, len(validation)))
	}
	passes := [][]int32{training, validation}
	if j.midway {
		passes = [][]int32{training[:1600], validation, training[1600:3200], validation, training[3200:], validation}
	}
	if number == 0 {
		passes = slices.Insert(passes, 0, j.validation[:j.sanity])
	}
	for i, files := range passes {
		all = append(all, loader{1, 4, 8}.openings(randperm.Shard(files, max(1, j.nodes), 0), 100*(number+1)+10*uint32(i))...)
	}
	if j.anonymous {
		for i := range all {
			all[i].process = 0
		}
	}
	return all
}

// drawnSplit is the shuffle of a random_split without a generator, after torch.manual_seed(42) and so many draws.
func drawnSplit(n, draws int) []int32 {
	stream := randperm.NewGenerator(42)
	stream.Advance(draws)
	return stream.Perm(n)
}

func TestRandomSplitsAreRecognised(t *testing.T) {
	testenv.Long(t)
	const n = 6007
	torch, numpy, python := randperm.Perm(42, n), randperm.NumPy(0, n), randperm.Python(1337, n)
	early, late := drawnSplit(n, 10_100), drawnSplit(n, 150_000)
	folds := slices.Sorted(slices.Values(randperm.Perm(1<<30, n)[:4800]))
	for name, c := range map[string]struct {
		splitJob
		from uint32 // the first epoch in which the order is known
	}{
		"random_split":           {splitJob{training: torch[:5407], validation: torch[5407:]}, 0},
		"shuffle=True":           {splitJob{training: torch[:4805], validation: torch[4805:], drawn: true}, 0},
		"halves":                 {splitJob{training: torch[:3004], validation: torch[3004:], drawn: true}, 0},
		"a fifth of the files":   {splitJob{training: torch[:1201], drawn: true}, 0},
		"a test set":             {splitJob{training: torch[:4807], validation: torch[4807:5407]}, 0},
		"a round number":         {splitJob{training: torch[:n-500], validation: torch[n-500:], anonymous: true}, 0},
		"any number":             {splitJob{training: torch[:4930], validation: torch[4930:], drawn: true}, 1},
		"one of two nodes":       {splitJob{training: torch[:4806], validation: torch[4806:], nodes: 2}, 0},
		"a sanity check":         {splitJob{training: torch[:4806], validation: torch[4806:], sanity: 80, drawn: true}, 0},
		"a long sanity check":    {splitJob{training: torch[:4205], validation: torch[4205:5106], sanity: 256, drawn: true}, 0},
		"validation first":       {splitJob{training: torch[:4806], validation: torch[4806:], sanity: 1201, drawn: true}, 0},
		"validation midway":      {splitJob{training: torch[:4806], validation: torch[4806:], midway: true, drawn: true}, 0},
		"shuffled validation":    {splitJob{training: torch[:5407], validation: torch[5407:], reshuffles: true}, 0},
		"train_test_split":       {splitJob{training: numpy[1502:], validation: numpy[:1502], drawn: true}, 0},
		"random.shuffle":         {splitJob{training: python[:4204], validation: python[4204:]}, 0},
		"files left out":         {splitJob{training: folds, drawn: true, anonymous: true}, 1},
		"cross-validation":       {splitJob{training: folds, validation: randperm.Perm(1<<30, n)[4800:], drawn: true}, 1},
		"the first files":        {splitJob{training: randperm.Identity(n)[:3003], validation: randperm.Identity(n)[3003:4000], drawn: true}, 0},
		"the global generator":   {splitJob{training: early[:5407], validation: early[5407:], anonymous: true}, 1},
		"that with a test set":   {splitJob{training: early[:4807], validation: early[4807:5407], drawn: true}, 1},
		"that with sanity check": {splitJob{training: early[:4806], validation: early[4806:], sanity: 80, drawn: true}, 1},
		"that on two nodes":      {splitJob{training: early[:5406], validation: early[5406:], nodes: 2}, 1},
		"that after more draws":  {splitJob{training: late[:4806], validation: late[4806:], drawn: true}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(n, n*fileSize/10)
			w.scan = true
			w.seeds = 1 << 16
			for epoch := range c.from + 2 {
				if epoch == c.from {
					w.drawn = 4 * follow.DrawnSlice
				}
				ratio := w.run(c.epoch(epoch))
				if epoch >= c.from && ratio < 0.9 {
					t.Errorf("epoch %d: hit ratio %.3f with %q", epoch+1, ratio, w.catalog.sets[0].pattern())
				}
				if job := w.Report(w.now).Jobs[0]; c.from == 0 && job.Epoch != int(epoch)+1 {
					t.Errorf("epoch %d is reported as %d: %+v", epoch+1, job.Epoch, job.Epochs)
				}
			}
		})
	}
}

func TestASplitOfRowsIsRecognised(t *testing.T) {
	const n = 1500
	for _, shuffled := range [][]int32{randperm.NumPy(42, n), drawnSplit(n, 10_100)} {
		a := newArchive(n, 1, 110_000, 0.3)
		a.scan = true
		job := splitJob{training: shuffled[:1350], validation: shuffled[1350:], anonymous: true}
		for epoch := range uint32(3) {
			if ratio := a.read(job.epoch(epoch)); epoch > 0 && ratio < 0.9 {
				t.Errorf("epoch %d: hit ratio %.3f with %q", epoch+1, ratio, a.job().Pattern)
			}
			if job := a.job(); epoch > 0 && job.Epoch != int(epoch)+1 {
				t.Errorf("epoch %d is reported as %d: %+v", epoch+1, job.Epoch, job.Epochs)
			}
		}
	}
}

func TestASplitOfImageNetsSizeIsRecognised(t *testing.T) {
	testenv.Long(t)
	const n = 1_300_000
	w := newWorld(n, 20_000*fileSize)
	w.scan = true
	job := splitJob{training: randperm.Perm(42, n)[:n*9/10], nodes: 8}
	if ratio := w.run(job.epoch(0)[:2000]); ratio < 0.95 {
		t.Errorf("hit ratio %.3f with %q", ratio, w.catalog.sets[0].pattern())
	}
}
