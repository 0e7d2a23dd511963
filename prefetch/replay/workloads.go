package replay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
)

const (
	kiB = 1 << 10
	miB = 1 << 20
	ms  = time.Millisecond
)

// Workloads returns the names of the generated jobs that prefetch is meant to help.
func Workloads() []string {
	return []string{
		"npz3d", "tfrecord", "cosmo", "images", "imagestorch", "shards", "parquet", "safetensors", "ckpteval", "curriculum", "mixed",
	}
}

// GuardWorkloads returns the names of those in which there is nothing to predict.
func GuardWorkloads() []string { return []string{"uniform", "zipf", "onepass", "wrongplan", "blended"} }

// Generate returns a named workload. scale multiplies its number of files, and of bytes in its large files.
func Generate(name string, seed uint64, scale float64) (*Trace, error) {
	if !(scale >= 0.01 && scale <= 4) {
		return nil, fmt.Errorf("scale must be between 0.01 and 4, got %v", scale)
	}
	g := &generator{Name: name, Lead: 300 * ms, rand: rand.New(rand.NewPCG(seed, 1)), seed: seed, scale: scale}
	generate := map[string]func(){
		"npz3d": g.npz3d, "tfrecord": g.tfrecord, "cosmo": g.cosmo, "images": g.images, "imagestorch": g.images,
		"shards": g.shards, "parquet": g.parquet, "safetensors": g.safetensors, "ckpteval": g.ckpteval,
		"curriculum": g.curriculum, "mixed": g.mixed, "uniform": g.guard, "zipf": g.guard, "onepass": g.guard, "wrongplan": g.guard,
		"blended": g.blended, randomWorkload: g.random,
	}[name]
	if generate == nil {
		known := slices.Concat(Workloads(), GuardWorkloads(), []string{randomWorkload})
		return nil, fmt.Errorf("unknown workload %q: want one of %v", name, known)
	}
	generate()
	return &g.Trace, nil
}

type generator struct {
	Trace
	rand  *rand.Rand
	seed  uint64
	scale float64
}

type sample struct {
	name string
	size int64
}

func (g *generator) count(n int) int { return max(8, int(float64(n)*g.scale)) }

// files makes n files, spread over class folders if classes is above 0. They are in the order of their paths.
func (g *generator) files(dir, suffix string, n, classes int, size func(i int) int64) (all []sample) {
	for i := range n {
		name := fmt.Sprintf("%s/%06d.%s", dir, i, suffix)
		if classes > 0 {
			name = fmt.Sprintf("%s/c%03d/%06d.%s", dir, i*classes/n, i, suffix)
		}
		all = append(all, sample{name, size(i)})
	}
	return all
}

func fixed(size int64) func(int) int64 { return func(int) int64 { return size } }

func (g *generator) normal(mean, deviation, least float64) func(int) int64 {
	return func(int) int64 { return int64(max(least, mean+deviation*g.rand.NormFloat64())) }
}

func (g *generator) shuffle(files []sample) []sample {
	files = slices.Clone(files)
	g.rand.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
	return files
}

// epoch returns a fresh order and records it as a plan.
func (g *generator) epoch(files []sample) []sample {
	files = g.shuffle(files)
	var plan []string
	for _, f := range files {
		plan = append(plan, f.name)
	}
	g.Plans = append(g.Plans, plan)
	return files
}

func (g *generator) read(at time.Duration, stream int, f sample, off, n int64) {
	g.Reads = append(g.Reads, Read{Time: at, Stream: stream, File: f.name, Offset: off, Length: min(n, f.size-off), Size: f.size})
}

// sweep reads a whole file in pieces, spread over a duration.
func (g *generator) sweep(at, over time.Duration, stream int, f sample, piece int64) {
	for off := int64(0); off < f.size; off += piece {
		g.read(at+time.Duration(float64(over)*float64(off)/float64(f.size)), stream, f, off, piece)
	}
}

// loader is a DataLoader on each of a job's ranks.
type loader struct {
	ranks, workers, batch int
	step                  time.Duration
}

// load reads files whole, and returns the time at which the epoch ends.
func (g *generator) load(at time.Duration, l loader, files []sample) time.Duration {
	for i, f := range files {
		batch := i / l.ranks / l.batch
		g.read(at+time.Duration(batch)*l.step, i%l.ranks*l.workers+batch%l.workers, f, 0, f.size)
	}
	return at + time.Duration((len(files)-1)/l.ranks/l.batch+1)*l.step
}

func (g *generator) npz3d() {
	g.Lead = 2600 * ms
	files := g.files("npz3d", "npz", 120, 0, g.normal(146_600_628*g.scale, 68_341_808*g.scale, 20*miB*g.scale))
	for batch, epoch := 0, 0; epoch < 4; epoch++ {
		for group := range slices.Chunk(g.epoch(files), 7) {
			at, worker := time.Duration(batch)*323*ms, batch%4
			for _, f := range group {
				g.read(at, worker, f, 0, 4*miB)
				g.read(at, worker, f, f.size-22, 22)
				g.read(at, worker, f, f.size-64, 42)
				g.read(at, worker, f, f.size-146, 124)
				g.sweep(at, 0, worker, f, 4*miB)
			}
			batch++
		}
	}
}

// interleave has readers go through files side by side at a total rate, and returns the time of the end.
func (g *generator) interleave(at time.Duration, firstStream, readers int, files []sample, piece int64, rate float64) time.Duration {
	for group := range slices.Chunk(files, readers) {
		over := time.Duration(float64(group[0].size) * float64(len(group)) / rate * float64(time.Second))
		for i, f := range group {
			g.sweep(at, over, firstStream+i, f, piece)
		}
		at += over
	}
	return at
}

func (g *generator) tfrecord() {
	files := g.files("tfrecord", "tfrecord", 40, 0, fixed(int64(35_859_915*g.scale)))
	for at, epoch := time.Duration(0), 0; epoch < 4; epoch++ {
		at = g.interleave(at, 0, 8, g.epoch(files), 256*kiB, 45_864_000/0.224*g.scale)
	}
}

func (g *generator) cosmo() {
	g.Lead = 100 * ms
	files := g.files("cosmo", "tfrecord", g.count(1600), 0, g.normal(2_828_486, 71_311, miB))
	for epoch := range 4 {
		for i, f := range g.epoch(files) {
			g.sweep(time.Duration(epoch*len(files)+i)*3500*time.Microsecond, 0, i%4, f, miB)
		}
	}
}

func (g *generator) images() {
	g.Lead = 1140 * ms
	files := g.files("images", "jpg", g.count(9000), 257, g.normal(322_957, 120_000, 20*kiB))
	for at, epoch := time.Duration(0), 0; epoch < 5; epoch++ {
		var order []sample
		if g.Name == "imagestorch" {
			for _, i := range randperm.Perm(uint32(g.seed%(1<<20))+uint32(epoch), len(files)) {
				order = append(order, files[i])
			}
		} else {
			order = g.epoch(files)
		}
		at = g.load(at, loader{2, 12, 24, 47550 * time.Microsecond}, order) + 500*ms
	}
}

func (g *generator) shards() {
	files := g.files("shards", "tar", 90, 0, fixed(int64(48*miB*g.scale)))
	for at, epoch := time.Duration(0), 0; epoch < 4; epoch++ {
		at = g.interleave(at, 0, 6, g.epoch(files), miB, 200e6*g.scale)
	}
}

func (g *generator) parquet() {
	const groups, columns, chunk, footer = 8, 20, 700 * kiB, 64 * kiB
	files := g.files("parquet", "parquet", g.count(80), 0, fixed(groups*columns*chunk+footer))
	for epoch := range 4 {
		for i, f := range g.epoch(files) {
			at, stream := time.Duration(epoch*len(files)+i)*groups*20*ms, i%4
			g.read(at, stream, f, f.size-8, 8)
			g.read(at, stream, f, f.size-footer, footer)
			for group := range int64(groups) {
				for _, column := range []int64{2, 7, 8} {
					g.read(at+time.Duration(group)*20*ms, stream, f, (group*columns+column)*chunk, chunk)
				}
			}
		}
	}
}

func (g *generator) safetensors() {
	const header, tensor, ranks = 40 * kiB, 6 * miB, 8
	g.Lead = 0
	tensors := g.count(60)
	files := g.files("model", "safetensors", 6, 0, fixed(header+int64(tensors)*tensor))
	order := g.rand.Perm(tensors)
	for load := range 3 {
		start := time.Duration(load) * time.Minute
		for rank := range ranks {
			at := start + time.Duration(rank)*50*ms
			for _, f := range files {
				g.read(at, rank, f, 0, 8)
				g.read(at, rank, f, 8, header-8)
				for _, t := range order {
					at += 4 * ms
					g.read(at, rank, f, header+int64(t)*tensor+int64(rank)*tensor/ranks, tensor/ranks)
				}
			}
		}
		for i, f := range g.files(fmt.Sprint("once", load), "bin", g.count(500), 0, fixed(4*miB)) {
			g.read(start+20*time.Second+time.Duration(i)*50*ms, streamsPerJob, f, 0, f.size)
		}
	}
}

func (g *generator) ckpteval() {
	g.Lead = 1440 * ms
	train := g.files("train", "jpg", g.count(5000), 0, func(i int) int64 { return int64(110+i%61) * kiB })
	eval := g.files("eval", "jpg", g.count(500), 0, fixed(130*kiB))
	for at, epoch := time.Duration(0), 0; epoch < 4; epoch++ {
		at = g.load(at, loader{1, 6, 64, 120 * ms}, g.epoch(train))
		at = g.load(at, loader{1, 6, 64, 50 * ms}, eval)
		if epoch == 1 {
			for rank, f := range g.files("checkpoint", "distcp", 8, 0, fixed(int64(96*miB*g.scale))) {
				g.sweep(at, 10*time.Second, 100+rank, f, 4*miB)
			}
			at += 10 * time.Second
		}
	}
}

func (g *generator) curriculum() {
	g.Lead = 1920 * ms
	pool := g.shuffle(g.files("pool", "jpg", g.count(20000), 0, func(i int) int64 { return int64(120+2*(i%97)) * kiB }))
	g.Unread = map[string]int64{}
	for _, f := range pool {
		g.Unread[f.name] = f.size
	}
	n := len(pool) * 3 / 10
	for at, epoch := time.Duration(0), 0; epoch < 15; epoch++ {
		at = g.load(at, loader{2, 12, 32, 80 * ms}, g.epoch(pool[epoch/3*n/5:][:n]))
	}
}

func (g *generator) mixed() {
	g.Lead = 770 * ms
	images := g.files("images", "jpg", g.count(4000), 0, func(i int) int64 { return int64(200+i%211) * kiB })
	var end time.Duration
	for range 5 {
		end = g.load(end, loader{1, 8, 24, 48 * ms}, g.epoch(images))
	}
	tars := g.files("tars", "tar", 40, 0, fixed(int64(24*miB*g.scale)))
	for at, epoch := time.Duration(0), 0; epoch < 3; epoch++ {
		at = g.interleave(at, streamsPerJob, 3, g.shuffle(tars), miB, float64(3*40*tars[0].size)/end.Seconds())
	}
	for i, f := range g.files("scan", "bin", g.count(180), 0, fixed(12*miB)) {
		g.sweep(time.Duration(i)*200*ms, 200*ms, 2*streamsPerJob, f, miB)
	}
	hot, reads := g.files("hot", "json", g.count(3000), 0, fixed(24*kiB)), g.count(9000)
	for i := range reads {
		f := hot[int(float64(len(hot))*math.Pow(g.rand.Float64(), 4))]
		g.read(end*time.Duration(i)/time.Duration(reads), 3*streamsPerJob+i%8, f, 0, f.size)
	}
}

// blended reads windows of five corpora with unequal weights. Each corpus has epochs of its own, each in a new order.
func (g *generator) blended() {
	const window, header, workers, batch = 256 * kiB, 1000, 4, 8
	weights := []int{0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 4}
	windows := g.count(800)
	corpora := g.files("tokens", "bin", 5, 0, fixed(header+int64(windows)*window))
	unread := make([][]int, len(corpora))
	for i := range 4 * windows * len(corpora) {
		c := weights[g.rand.IntN(len(weights))]
		if len(unread[c]) == 0 {
			unread[c] = g.rand.Perm(windows)
		}
		g.read(time.Duration(i/batch)*50*ms, i/batch%workers, corpora[c], header+int64(unread[c][0])*window, window)
		unread[c] = unread[c][1:]
	}
}

// guard generates reads with nothing to predict, or with plans that are wrong.
func (g *generator) guard() {
	files := g.files("data", "jpg", g.count(4000), 40, g.normal(110_000, 30_000, 20*kiB))
	g.Unread = map[string]int64{}
	for _, f := range files {
		g.Unread[f.name] = f.size
	}
	var order []sample
	switch ranked := g.shuffle(files); g.Name {
	case "onepass":
		order = ranked
	case "zipf":
		zipf := rand.NewZipf(g.rand, 1.1, 1, uint64(len(files)-1))
		for range 4 * len(files) {
			order = append(order, ranked[zipf.Uint64()])
		}
	default:
		for range 4 * len(files) {
			order = append(order, files[g.rand.IntN(len(files))])
		}
		if g.Name == "wrongplan" {
			g.epoch(files)
			g.epoch(files)
		}
	}
	g.load(0, loader{1, 4, 16, 50 * ms}, order)
}
