// Package startlist defines start lists: what a job has touched while it started, in order. A node records a list and sends it
// to the hub, and another node fetches from it when the same job starts there.
//
// A list names paths and not inodes, so it also fits a snapshot of its tree, and files that have been replaced since. It is only a
// hint: it may be stale, lost or wrong. docs/internals/start-lists.md explains the design.
package startlist

import "github.com/spokefs/spokefs/fabric"

const (
	// MaxSteps bounds the steps of a list, and also its names.
	MaxSteps = 1 << 14
	// MaxText bounds the bytes of all names of a list. An encoded list is then below 1.5 MiB.
	MaxText = 512 << 10
	// Region is the size up to which a file is one step. In a larger file, no step crosses a multiple of it.
	Region = 1 << 20
	// MaxRecent bounds the steps of Query.Recent, and MaxKnown the IDs of Query.Known.
	MaxRecent, MaxKnown = 8, 8
)

// List is the steps of one start.
type List struct {
	// Names is a tree. The first is the namespace's root, and each other one follows its directory.
	Names []Name
	Steps []Step
}

// Name is a file or a directory.
type Name struct {
	Dir  int32 // its directory's place in List.Names
	Name string
	Size int64 // of a file

	// The hub sets these in an Answer, from the portal's root down.
	Ino     fabric.Ino
	Entries int32 // of a directory that may be listed, and at least 1; otherwise 0
}

// Op is what a job did in a step. The values are stored.
type Op uint8

// The operations.
const (
	Search  Op = iota // it looked for a name in a directory
	ReadDir           // it listed a directory
	Read              // it read a range of a file
)

// Step is the first time that a job has needed something.
type Step struct {
	Op       Op
	Name     int32 // a place in List.Names
	Off, Len int64 // of a Read
}

// Query asks for the list that a job seems to follow.
type Query struct {
	// Root is the root of the job's portal, which may lie in a snapshot. The answer has nothing outside it.
	Root fabric.Ino
	// The answer has only what this user may read.
	UID, GID uint32
	Groups   []uint32
	// Recent has the job's latest reads. It has waited for the last one.
	Recent List
	// Known has the IDs of the lists that the job has been given already.
	Known []uint64
	// MaxBytes excludes lists that are longer when encoded.
	MaxBytes int64
}

// Answer is the list for a Query. Its ID is 0 if there is none.
type Answer struct {
	ID uint64
	List
	// Next is the place in Steps after the job's latest read.
	Next int
}

// Select returns a list of the given steps, with only the names that they need.
func (l *List) Select(steps []Step) List {
	selected := List{Names: []Name{l.Names[0]}, Steps: make([]Step, len(steps))}
	places := map[int32]int32{0: 0}
	var placeOf func(n int32) int32
	placeOf = func(n int32) int32 {
		if _, ok := places[n]; !ok {
			name := l.Names[n]
			name.Dir = placeOf(name.Dir)
			places[n] = int32(len(selected.Names))
			selected.Names = append(selected.Names, name)
		}
		return places[n]
	}
	for i, s := range steps {
		s.Name = placeOf(s.Name)
		selected.Steps[i] = s
	}
	return selected
}
