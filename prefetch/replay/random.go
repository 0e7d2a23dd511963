package replay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
)

// A random workload is put together from parts, so that the planner meets jobs that nobody has tuned it for. It has one
// to three jobs. Each reads one of up to two data sets at its own pace, in one to three phases with an order each.

// randomWorkload is the name under which Generate returns one.
const randomWorkload = "random"

// fileShape is a kind of data set.
type fileShape struct {
	name, suffix string
	count        int
	size         float64
}

var fileShapes = []fileShape{
	{"tiny", "json", 3000, 12 * kiB},
	{"small", "jpg", 2000, 110 * kiB},
	{"medium", "wav", 800, 700 * kiB},
	{"large", "npy", 200, 3 * miB},
	{"huge", "bin", 40, 20 * miB},
}

// ordering returns the files of one pass of a phase.
type ordering func(pass int) []sample

// orderings make an ordering of a data set each.
var orderings = []struct {
	name string
	make func(g *generator, files []sample) ordering
}{
	{"shuffled", func(g *generator, files []sample) ordering { return func(int) []sample { return g.shuffle(files) } }},
	{"sorted", func(_ *generator, files []sample) ordering { return func(int) []sample { return files } }},
	{"sampler", (*generator).samplerOrder},
	{"repeated", (*generator).repeatedOrder},
	{"subset", (*generator).subsetOrder},
	{"rank", (*generator).rankOrder},
	{"uniform", (*generator).uniformOrder},
	{"skewed", (*generator).skewedOrder},
	{"neighbours", (*generator).neighbourOrder},
	{"echo", (*generator).echoOrder},
}

// between draws a number whose logarithm is uniform.
func (g *generator) between(least, most float64) float64 {
	return least * math.Pow(most/least, g.rand.Float64())
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func (g *generator) random() {
	g.Lead = time.Duration(g.between(100, 1500)) * ms
	g.Unread = map[string]int64{}
	var sets [][]sample
	var shapes, jobs []string
	for i := range oneOf(g.rand, 1, 1, 2) {
		shape := oneOf(g.rand, fileShapes...)
		sets = append(sets, g.randomSet(fmt.Sprint("set", i), shape))
		shapes = append(shapes, fmt.Sprintf("%s%d", shape.name, i))
	}
	for job := range max(len(sets), oneOf(g.rand, 1, 1, 2, 3)) {
		set := job % len(sets)
		jobs = append(jobs, shapes[set]+" "+g.randomJob(job, sets[set]))
	}
	g.Name = fmt.Sprintf("%s %d (%s)", randomWorkload, g.seed, strings.Join(jobs, "; "))
}

func (g *generator) randomSet(dir string, shape fileShape) []sample {
	count := g.count(int(float64(shape.count) * g.between(0.6, 1.6)))
	classes := oneOf(g.rand, 0, count/50)
	files := g.files(dir, shape.suffix, count, classes, g.normal(shape.size, shape.size*g.rand.Float64()/3, shape.size/4))
	for _, f := range files {
		g.Unread[f.name] = f.size
	}
	return files
}

// randomJob adds a job's reads, and returns the names of its phases.
func (g *generator) randomJob(job int, files []sample) string {
	var at time.Duration
	if job > 0 {
		at = time.Duration(g.between(0.1, 15) * float64(time.Second))
	}
	workers := oneOf(g.rand, 2, 4, 8)
	batch := max(1, min(oneOf(g.rand, 4, 16, 32), len(files)/100))
	perFile := time.Duration(g.between(6, 24) * float64(time.Second) / float64(len(files)))
	paced := g.rand.IntN(2) == 0 // a large file is consumed while it is read
	var names []string
	phases := oneOf(g.rand, 1, 1, 2, 3)
	for range phases {
		o := oneOf(g.rand, orderings...)
		order, passes := o.make(g, files), 1+g.rand.IntN(5-phases)
		names = append(names, fmt.Sprintf("%s×%d", o.name, passes))
		for pass := range passes {
			for i, group := range slices.Collect(slices.Chunk(order(pass), batch)) {
				var over time.Duration
				if paced && batch == 1 {
					over = perFile * time.Duration(workers)
				}
				for _, f := range group {
					g.sweep(at, over, job*streamsPerJob+i%workers, f, miB)
				}
				at += perFile * time.Duration(len(group))
			}
		}
	}
	return strings.Join(names, " ")
}

// samplerOrder is that of PyTorch's DistributedSampler.
func (g *generator) samplerOrder(files []sample) ordering {
	seed := uint32(oneOf(g.rand, 0, 42, 1234))
	return func(pass int) (order []sample) {
		for _, i := range randperm.Perm(seed+uint32(pass), len(files)) {
			order = append(order, files[i])
		}
		return order
	}
}

// repeatedOrder is shuffled once, as a manifest may be.
func (g *generator) repeatedOrder(files []sample) ordering {
	order := g.shuffle(files)
	return func(int) []sample { return order }
}

// subsetOrder shuffles the same part of the files in each pass.
func (g *generator) subsetOrder(files []sample) ordering {
	part := g.shuffle(files)[:int(float64(len(files))*g.between(0.2, 0.9))+1]
	return func(int) []sample { return g.shuffle(part) }
}

// rankOrder is another part in each pass, as one node of several reads.
func (g *generator) rankOrder(files []sample) ordering {
	nodes := oneOf(g.rand, 2, 4)
	return func(int) []sample { return g.shuffle(files)[:len(files)/nodes] }
}

// draw returns as many files as there are, with replacement.
func draw(files []sample, index func(i int) int) []sample {
	order := make([]sample, len(files))
	for i := range order {
		order[i] = files[index(i)]
	}
	return order
}

func (g *generator) uniformOrder(files []sample) ordering {
	return func(int) []sample { return draw(files, func(int) int { return g.rand.IntN(len(files)) }) }
}

// skewedOrder prefers some files, as weighted sampling does.
func (g *generator) skewedOrder(files []sample) ordering {
	ranked, power := g.shuffle(files), g.between(1.5, 6)
	return func(int) []sample {
		return draw(ranked, func(int) int { return int(float64(len(files)) * math.Pow(g.rand.Float64(), power)) })
	}
}

// neighbourOrder draws from a window that moves through the files, as a shuffle buffer or overlapping clips do.
func (g *generator) neighbourOrder(files []sample) ordering {
	window := 2 + int(float64(len(files))*g.between(0.01, 0.2))
	return func(int) []sample {
		return draw(files, func(i int) int { return (i + g.rand.IntN(window)) % len(files) })
	}
}

// echoOrder reads each block of a shuffled part several times before the next, as repeated augmentation does.
func (g *generator) echoOrder(files []sample) ordering {
	times, block := oneOf(g.rand, 2, 3), 2+int(float64(len(files))*g.between(0.01, 0.1))
	return func(int) (order []sample) {
		for group := range slices.Chunk(g.shuffle(files)[:len(files)/2], block) {
			for range times {
				order = append(order, g.shuffle(group)...)
			}
		}
		return order
	}
}
