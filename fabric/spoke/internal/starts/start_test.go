package starts

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/startlist"
)

// paths numbers files and directories. The root is 1.
type paths []string

func (p *paths) ino(name string) fabric.Ino {
	if name == "." {
		return fabric.RootIno
	}
	if p.ino(path.Dir(name)); !slices.Contains(*p, name) {
		*p = append(*p, name)
	}
	return fabric.Ino(slices.Index(*p, name) + 2)
}

func (p *paths) locate(ino fabric.Ino) (fabric.Ino, string) {
	if ino < 2 || int(ino-2) >= len(*p) {
		return 0, ""
	}
	return p.ino(path.Dir((*p)[ino-2])), path.Base((*p)[ino-2])
}

func newStart(p *paths, frugal bool) *start {
	return &start{frugal: frugal, recording: newRecording(p.locate, fabric.RootIno, nil, map[string]bool{})}
}

func TestOnlyTheNewBlocksOfALibraryAreSteps(t *testing.T) {
	const size, region = 3*startlist.Region + 100, startlist.Region
	p := &paths{}
	r := newStart(p, false).recording
	for _, read := range [][2]int64{
		{block, 100}, {2 * block, block}, {0, 4 * block}, {block + 1, 5}, {region - block, 2 * block}, {3 * region, 100},
	} {
		r.add(touch{startlist.Read, p.ino("lib.so"), read[0], read[1], size})
	}
	var got [][2]int64
	for _, s := range r.list.Steps {
		got = append(got, [2]int64{s.Off, s.Len})
	}
	want := [][2]int64{{block, 2 * block}, {0, block}, {3 * block, block}, {region - block, block}, {region, block}, {3 * region, 100}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got the ranges %v, want %v", got, want)
	}
}

func TestRoles(t *testing.T) {
	const small, large = 1000, startlist.Region + 1
	p := &paths{}
	r := newStart(p, false).recording
	r.add(touch{ino: p.ino("bin")})
	for n := range 2 * maxOfOneSuffix {
		for _, name := range []string{"m%d.pyc", "images/%d.jpg", "shard.%04d", "p%d/about.txt"} {
			if ino := p.ino(fmt.Sprintf(name, n)); r.roleOf(ino, small) == Small {
				r.add(touch{startlist.Read, ino, 0, small, small})
			}
		}
	}
	for _, c := range []struct {
		name string
		size int64
		want Role
	}{
		{"new.pyc", small, Small}, {"new/about.txt", small, Small}, {"config.json", small, Small}, {"empty.py", 0, Data},
		{"new.jpg", small, Data}, {"shard.9999", small, Data}, {"model.safetensors", large, Data}, {"blobs/0af3", large, Data},
		{"libtorch.so", large, Library}, {"libmkl.so.2", large, Library}, {"bin/python3.12", large, Library},
	} {
		if got := r.roleOf(p.ino(c.name), c.size); got != c.want {
			t.Errorf("%s has the role %d, want %d", c.name, got, c.want)
		}
	}
	if _, reads := r.result(); reads != 2*2*maxOfOneSuffix {
		t.Errorf("the list has %d reads, want only the modules and the texts", reads)
	}
}

func TestARecordingStaysWithinTheFormat(t *testing.T) {
	for _, nameLength := range []int{8, 250} {
		locate := func(ino fabric.Ino) (fabric.Ino, string) { return fabric.RootIno, fmt.Sprintf("%0*d", nameLength, ino) }
		r := newRecording(locate, fabric.RootIno, []string{"env"}, nil)
		for ino := range fabric.Ino(2 * startlist.MaxSteps) {
			r.add(touch{startlist.Read, ino + 2, 0, 10, 10})
		}
		l, reads := r.result()
		if _, err := startlist.Decode(l.Encode()); err != nil || reads < 2000 {
			t.Errorf("names of %d bytes: %d reads, %v", nameLength, reads, err)
		}
	}
}

const fileSize = 100_000

// answerOf returns a list of files whose inode numbers are given.
func answerOf(id uint64, files []int) startlist.Answer {
	a := startlist.Answer{ID: id, Names: []startlist.Name{{Ino: fabric.RootIno, Entries: 1}}}
	for _, n := range files {
		a.Steps = append(a.Steps, startlist.Step{Op: startlist.Read, Name: int32(len(a.Names)), Len: fileSize})
		a.Names = append(a.Names, startlist.Name{Name: fmt.Sprint(n), Size: fileSize, Ino: fabric.Ino(n)})
	}
	return a
}

// node runs a start on a link without delay.
type node struct {
	*start
	limit        int64
	cached, read map[fabric.Ino]bool
	misses       int
}

func newNode(frugal bool, limit int64) *node {
	return &node{start: newStart(&paths{}, frugal), limit: limit, cached: map[fabric.Ino]bool{}, read: map[fabric.Ino]bool{}}
}

func (n *node) open(file int) {
	ino := fabric.Ino(file)
	if n.take(0, touch{startlist.Read, ino, 0, fileSize, fileSize}); !n.cached[ino] {
		n.misses++
		n.waited(fileSize, n.limit)
	}
	n.cached[ino], n.read[ino] = true, true
	for b := n.nextBatch(n.limit); b != nil; b = n.nextBatch(n.limit) {
		costs := make([]int64, len(b.Needs))
		for i, need := range b.Needs {
			if !n.cached[need.Ino] {
				n.cached[need.Ino], costs[i] = true, need.Len
			}
		}
		n.done(b, costs, true)
	}
}

func span(from, to int) (files []int) {
	for n := from; n < to; n++ {
		files = append(files, n)
	}
	return files
}

func TestAFollowerFindsAJobThatSkipsOrGoesBack(t *testing.T) {
	n := newNode(false, math.MaxInt64)
	n.answered(answerOf(1, span(100, 5000)), 0)
	for _, file := range slices.Concat(span(100, 400), span(3000, 3300), span(1500, 1800)) {
		n.open(file)
	}
	if n.misses != 5 {
		t.Errorf("%d misses, want the first read and two at each jump", n.misses)
	}
}

// The jobs read random parts of the lists that they are given, so they jump often and leave much unread.
func TestNoListMakesAStartExceedItsBound(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 1))
		frugal, limit := seed%3 == 0, []int64{math.MaxInt64, 4 << 20, 0}[seed/3%3]
		n := newNode(frugal, limit)
		for part := range uint64(60) {
			from := 100 + r.IntN(10_000)
			if part%10 == 0 {
				n.answered(answerOf(part+1, span(from, from+5000)), 0)
			}
			for _, file := range span(from, from+1+r.IntN(30)) {
				n.open(file)
				read, unread := int64(len(n.read))*fileSize, int64(len(n.cached)-len(n.read))*fileSize
				most := maxUnread + read/4
				if frugal {
					most = read / 10
				}
				if unread > min(most, limit) {
					t.Fatalf("seed %d: %d bytes are unread after %d were read", seed, unread, read)
				}
			}
		}
		if limit > 0 && n.account.Used == 0 {
			t.Errorf("seed %d: no list has helped", seed)
		}
	}
}

func TestAJobWithoutAListAsksAtEveryEighthWait(t *testing.T) {
	p := &paths{}
	s, queries := newStart(p, false), 0
	for n := range 800 {
		s.take(0, touch{startlist.Read, p.ino(fmt.Sprint(n)), 0, 10, 10})
		if _, ok := s.waited(10, math.MaxInt64); ok {
			queries++
			s.answered(startlist.Answer{}, 0)
		}
	}
	if queries < 100 || queries > 103 {
		t.Errorf("%d queries", queries)
	}
}
