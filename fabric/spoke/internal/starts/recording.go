package starts

import (
	"math/bits"
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/startlist"
)

// Locator returns the directory and the name by which an inode was last found, or zeros.
type Locator func(fabric.Ino) (dir fabric.Ino, name string)

// Role is what a file is to a list.
type Role uint8

// The roles.
const (
	// Data is left to the planner, which needs to see all of its reads: large files, and the samples of a data set.
	Data Role = iota
	// Small is a file that is one step.
	Small
	// Library is a large file of code. Its page faults are steps, since nothing else could predict them.
	Library
)

const (
	// block is the unit in which the ranges of a library are recorded. One word has a bit for each of a Region.
	block = startlist.Region / 64
	// maxOfOneSuffix is how many names with one suffix make a data set, unless they are code. The planner needs as many.
	maxOfOneSuffix = 48
	// maxDataSuffixes bounds the suffixes that a job remembers as those of data.
	maxDataSuffixes = 64
)

// codeSuffixes are those of the modules, libraries and headers of common languages.
var codeSuffixes = strings.Fields(".py .pyc .so .js .mjs .cjs .node .jar .class .rb .pl .pm .lua .jl .ji .rdb .rdx .h .hpp .cuh")

// suffixOf ignores numbers, as in shard.0001.
func suffixOf(name string) string { return strings.TrimRight(path.Ext(name), ".0123456789") }

// recording is the steps that a job has taken so far.
type recording struct {
	locate Locator
	list   startlist.List
	text   int                  // the bytes of its names
	places map[fabric.Ino]int32 // in list.Names
	seen   map[stepKey]uint64   // a bit for each block that is in a step

	// data has the suffixes of the job's data sets. It outlasts the recording.
	data      map[string]bool
	bySuffix  map[string][]string // the distinct names of the small files that are not code
	isSample  map[int32]bool      // those files, if their suffix turns out to be in data
	holdsData map[int32]bool      // directories
}

type stepKey struct {
	op     startlist.Op
	name   int32
	region int64
}

// newRecording begins a recording in the portal whose root has the given inode and path.
func newRecording(locate Locator, root fabric.Ino, rootPath []string, data map[string]bool) *recording {
	r := &recording{
		locate: locate, list: startlist.List{Names: []startlist.Name{{}}}, seen: map[stepKey]uint64{},
		data: data, bySuffix: map[string][]string{}, isSample: map[int32]bool{}, holdsData: map[int32]bool{},
	}
	for i, name := range rootPath {
		r.list.Names = append(r.list.Names, startlist.Name{Dir: int32(i), Name: name})
		r.text += len(name)
	}
	r.places = map[fabric.Ino]int32{root: int32(len(rootPath))}
	return r
}

// placeOf returns an inode's place among the names, and adds it if it is new. ok is false if the list is full, or if no path
// of up to depth names is known to lead to the inode from the portal's root.
func (r *recording) placeOf(ino fabric.Ino, depth int) (place int32, ok bool) {
	if place, ok = r.places[ino]; ok || depth == 0 || len(r.list.Steps) == startlist.MaxSteps {
		return place, ok
	}
	dir, name := r.locate(ino)
	if dir == 0 || name == "" || name == fabric.SnapshotDir {
		return 0, false
	}
	above, ok := r.placeOf(dir, depth-1)
	if !ok || len(r.list.Names) >= startlist.MaxSteps || r.text+len(name) > startlist.MaxText {
		return 0, false
	}
	place = int32(len(r.list.Names))
	r.places[ino], r.text = place, r.text+len(name)
	r.list.Names = append(r.list.Names, startlist.Name{Dir: above, Name: name})
	return place, true
}

// roleOf takes a file that the job opens.
func (r *recording) roleOf(ino fabric.Ino, size int64) Role {
	dir, name := r.locate(ino)
	suffix := suffixOf(name)
	isCode := slices.Contains(codeSuffixes, suffix) || strings.Contains(name, ".so.")
	if above, ok := r.places[dir]; ok && !isCode {
		isCode = r.list.Names[above].Name == "bin" && suffix == ""
		if r.data[suffix] {
			r.holdsData[above] = true
		}
	}
	switch {
	case size == 0 || !isCode && (size > startlist.Region || r.data[suffix]):
		return Data
	case size > startlist.Region:
		return Library
	case isCode:
		return Small
	}
	place, ok := r.placeOf(ino, fabric.MaxDepth)
	if !ok {
		return Data
	}
	r.isSample[place] = true
	if !slices.Contains(r.bySuffix[suffix], name) && len(r.data) < maxDataSuffixes {
		r.bySuffix[suffix] = append(r.bySuffix[suffix], name)
		if len(r.bySuffix[suffix]) == maxOfOneSuffix {
			r.data[suffix] = true
		}
	}
	return Small
}

// touch is one thing that a job does. A small file is read whole.
type touch struct {
	op             startlist.Op
	ino            fabric.Ino
	off, len, size int64
}

// add records the parts of a touch that are new, and reports whether there were any.
func (r *recording) add(t touch) (isNew bool) {
	place, ok := r.placeOf(t.ino, fabric.MaxDepth)
	if !ok {
		return false
	}
	r.list.Names[place].Size = t.size
	first, last := t.off/block, (t.off+max(t.len, 1)-1)/block
	for region := first / 64; region <= last/64; region++ {
		key := stepKey{t.op, place, region}
		touched := ^uint64(0) << max(first-region*64, 0) & (^uint64(0) >> max(region*64+63-last, 0))
		for fresh := touched &^ r.seen[key]; fresh != 0 && len(r.list.Steps) < startlist.MaxSteps; fresh = touched &^ r.seen[key] {
			from := bits.TrailingZeros64(fresh)
			count := bits.TrailingZeros64(^(fresh >> from))
			r.seen[key] |= (1<<count - 1) << from
			off := (region*64 + int64(from)) * block
			r.append(startlist.Step{Op: t.op, Name: place, Off: off, Len: min(int64(count)*block, t.size-off)})
			isNew = true
		}
	}
	return isNew
}

// append adds a step, or extends the last one.
func (r *recording) append(s startlist.Step) {
	if n := len(r.list.Steps); n > 0 && s.Off%startlist.Region != 0 {
		if last := &r.list.Steps[n-1]; last.Name == s.Name && last.Off+last.Len == s.Off {
			last.Len += s.Len
			return
		}
	}
	r.list.Steps = append(r.list.Steps, s)
}

// isOfDataSet reports whether a step has turned out to belong to a data set, which the planner lists and fetches itself.
func (r *recording) isOfDataSet(s startlist.Step) bool {
	return r.holdsData[s.Name] || r.isSample[s.Name] && r.data[suffixOf(r.list.Names[s.Name].Name)]
}

// result returns the list so far, and how many of its steps are reads.
func (r *recording) result() (l startlist.List, reads int) {
	steps := slices.DeleteFunc(slices.Clone(r.list.Steps), r.isOfDataSet)
	for _, s := range steps {
		if s.Op == startlist.Read {
			reads++
		}
	}
	return r.list.Select(steps), reads
}

// recent returns the latest reads.
func (r *recording) recent() startlist.List {
	var reads []startlist.Step
	for _, s := range slices.Backward(r.list.Steps) {
		if s.Op != startlist.Read {
			continue
		}
		if reads = append(reads, s); len(reads) == startlist.MaxRecent {
			break
		}
	}
	slices.Reverse(reads)
	return r.list.Select(reads)
}
