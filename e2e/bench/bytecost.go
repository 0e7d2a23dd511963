package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
)

// dataPath is one way on which bytes travel.
type dataPath struct {
	name    string
	measure func(*release, context.Context) (byteCost, error)

	target     float64 // for its CPU time over the baseline's; 0: none
	withBucket bool    // the bucket's CPU time counts
}

var dataPaths = []dataPath{
	{"cold-large", largeFileSet.readCold, 0.65, false},
	{"direct-large", largeFileSet.readDirectly, 0.5, false},
	{"checkpoint", firstCheckpoint(image, false), 0.7, false},
	{"direct-checkpoint", firstCheckpoint(image, true), 0.5, false},
	{"weights", firstCheckpoint(bf16, false), 0.6, false},
	{"peer-large", largeFileSet.readFromPeer, 1, false},
	{"peer-small", smallFileSet.readFromPeer, 1, false},
	{"cold-small", smallFileSet.readCold, 1, true},

	{"retinanet", realJob{"retinanet-b200", "fuse", 0}.measure, 0, true},
	{"retinanet-nfs", realJob{"retinanet-b200", "nfs", 0}.measure, 0, true},
	{"retinanet-small-hub", realJob{"retinanet-b200", "fuse", 0.1}.measure, 0, true},
	{"resnet50", realJob{"resnet50-h100", "fuse", 0}.measure, 0, true},
	{"resnet50-nfs", realJob{"resnet50-h100", "nfs", 0}.measure, 0, true},
}

func pathsNamed(names []string) (paths []dataPath, err error) {
	if len(names) == 0 {
		return slices.DeleteFunc(slices.Clone(dataPaths), func(p dataPath) bool { return p.target == 0 }), nil
	}
	for _, name := range names {
		i := slices.IndexFunc(dataPaths, func(p dataPath) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown path %q", name)
		}
		paths = append(paths, dataPaths[i])
	}
	return paths, nil
}

// byteCost is what one turn on a path has cost per GB.
type byteCost struct {
	spoke, peer, hub, bucket float64 // seconds of CPU time
	gets, seconds            float64
	written                  float64            // GB that the spoke has written to its disk
	epochs                   []trainbench.Epoch // of a training job
}

func (p dataPath) cpu(c byteCost) float64 {
	if !p.withBucket {
		c.bucket = 0
	}
	return c.spoke + c.peer + c.hub + c.bucket
}

func (c byteCost) cells() []string {
	au := ""
	for _, e := range c.epochs {
		au += fmt.Sprintf("%.0f%s ", 100*e.AU, strings.TrimSuffix(":"+e.Limit, ":"))
	}
	return []string{
		number(1000 / c.seconds), number(c.spoke), number(c.peer), number(c.hub), number(c.bucket), number(c.gets), number(c.written), au,
	}
}

// byteCosts is the step "cpu". It measures each path with this release and the baseline in turns.
func (b *bench) byteCosts(ctx context.Context) error {
	paths, err := pathsNamed(b.cfg.Paths)
	if err != nil {
		return err
	}
	if b.cfg.Baseline == "" || os.Getenv("SPOKEFS_MINIO") == "" {
		return errors.New("the step cpu needs -baseline and SPOKEFS_MINIO")
	}
	b.report.data = fmt.Sprintf("Scale %s, the median of %d turns.", number(b.cfg.Scale), b.cfg.Turns)
	details := &table{
		title: "The median turn: seconds of CPU time, GETs, and the spoke's disk writes, per GB",
		heads: []string{"path", "MB/s", "spoke", "peer", "hub", "MinIO", "GETs", "GB written", "AU by epoch"},
	}
	b.report.tables = append(b.report.tables, details)
	return b.withRelease(ctx, b.cfg.Binary, func(ours *release) error {
		return b.withRelease(ctx, b.cfg.Baseline, func(baseline *release) error {
			for _, p := range paths {
				if err := b.comparePath(ctx, p, [2]*release{ours, baseline}, details); err != nil {
					return fmt.Errorf("%s: %w", p.name, err)
				}
			}
			return nil
		})
	})
}

// comparePath reports the turn with the median ratio of the first release to the second.
func (b *bench) comparePath(ctx context.Context, p dataPath, releases [2]*release, details *table) (err error) {
	names := [2]string{p.name, p.name + ", baseline"}
	turns := make([][2]byteCost, b.cfg.Turns)
	for i := range turns {
		for _, side := range []int{i % 2, 1 - i%2} { // neither is always first
			if turns[i][side], err = p.measure(releases[side], ctx); err != nil {
				return err
			}
			b.say("%s: %q", names[side], turns[i][side].cells())
		}
	}
	ratio := func(turn [2]byteCost) float64 { return p.cpu(turn[0]) / p.cpu(turn[1]) }
	slices.SortFunc(turns, func(x, y [2]byteCost) int { return cmp.Compare(ratio(x), ratio(y)) })
	median := turns[len(turns)/2]
	for side, name := range names {
		details.add(name, median[side].cells()...)
	}
	b.report.figures = append(b.report.figures, figure{id: "cpu-" + p.name, what: "CPU time", conditions: []condition{{
		what:  fmt.Sprintf("against the baseline (%.2f to %.2f)", ratio(turns[0]), ratio(turns[len(turns)-1])),
		value: ratio(median), unit: "ratio", target: cmp.Or(p.target, 1), most: true,
	}}})
	return nil
}
