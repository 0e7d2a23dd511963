// Package detect finds the directory that holds a data set, from the first few files that a job opens.
package detect

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

const (
	// Large is the size from which two files of one directory are enough to suspect a data set.
	Large = 4 << 20

	// window is how many opens make a directory a candidate, and how many of the latest are judged for a shuffle.
	window = 16
	// maxDirs bounds the counts. At that size, the detector starts again.
	maxDirs = 8192
	// Directories that are read one after another are class folders from minClasses on. Fewer may be splits.
	minClasses = 4
	classPause = 30 * time.Second
)

// Candidate is a directory whose files of one kind may be a data set.
type Candidate struct {
	Root fabric.Ino
	Kind prefetch.Kind
	// Recursive is set if the files are spread over subdirectories, such as one folder per class.
	Recursive bool
}

// Includes reports whether a survey of the candidate takes an entry of a directory.
func (c Candidate) Includes(name string, isDir bool) bool {
	if isDir {
		return c.Recursive
	}
	return prefetch.KindOf(name) == c.Kind
}

type key struct {
	dir  fabric.Ino
	kind prefetch.Kind
}

// counts is what was opened in and below one directory.
type counts struct {
	files, large int                // opens in the directory itself, and those of them that were of Large files
	through      [window]fabric.Ino // the subdirectories that recent opens went through; a ring that below indexes
	below        int                // opens anywhere in its subdirectories
	pair         pair
	classes      int            // subdirectories that have become candidates in short succession
	lastClass    fabric.Instant // when the last of those became one
}

// Detector counts opens by directory. The zero value is ready.
type Detector struct {
	dirs map[key]*counts
}

func (d *Detector) at(dir fabric.Ino, kind prefetch.Kind) *counts {
	c := d.dirs[key{dir, kind}]
	if c == nil {
		if d.dirs == nil || len(d.dirs) >= maxDirs {
			d.dirs = map[key]*counts{}
		}
		c = &counts{}
		d.dirs[key{dir, kind}] = c
	}
	return c
}

// Visit takes the opening of a file that is in no data set. It names a candidate again each time the evidence
// has doubled, in case the caller turned it down.
func (d *Detector) Visit(a *prefetch.Access) (found Candidate, ok bool) {
	if a.Parent == 0 {
		return found, false
	}
	child := a.Parent
	for _, dir := range a.Above {
		if dir == 0 {
			break
		}
		c := d.at(dir, a.Kind)
		c.through[c.below%window] = child
		c.below++
		if doubled(c.below, window) && c.shuffled() {
			found, ok = Candidate{Root: dir, Kind: a.Kind, Recursive: true}, true
		}
		child = dir
	}
	if ok {
		return found, true
	}
	c := d.at(a.Parent, a.Kind)
	c.files++
	if above := a.Above[0]; above != 0 {
		parent := d.at(above, a.Kind)
		if parent.visitSubdir(a, c) {
			return Candidate{Root: above, Kind: a.Kind, Recursive: true}, true
		}
	}
	if a.Size >= Large {
		c.large++
	}
	return Candidate{Root: a.Parent, Kind: a.Kind}, doubled(c.files, window) || a.Size >= Large && doubled(c.large, 2)
}

// visitSubdir takes an open that a subdirectory has counted, and reports whether it shows the subdirectories to be class folders.
func (c *counts) visitSubdir(a *prefetch.Access, sub *counts) bool {
	if c.pair.visit(a.Parent, a.Process) {
		return true
	}
	becameCandidate := sub.files == window && sub.large == 0
	if !becameCandidate {
		return false
	}
	return c.addClass(a.At)
}

// addClass takes a subdirectory that has become a candidate, and reports whether this directory is one instead.
func (c *counts) addClass(now fabric.Instant) bool {
	if now.Sub(c.lastClass) > classPause {
		c.classes = 0
	}
	c.lastClass = now
	c.classes++
	return doubled(c.classes, minClasses)
}

// doubled reports whether n is a power of two, and at least first.
func doubled(n, first int) bool { return n >= first && n&(n-1) == 0 }

// minShuffledDirs is how many subdirectories a shuffle must be seen in. Two are not enough: they may be the data sets of two jobs.
const minShuffledDirs = 3

// shuffled reports whether recent opens jumped about among several subdirectories.
func (c *counts) shuffled() bool {
	switches, distinct := 0, 0
	for i, dir := range c.through {
		if dir != c.through[(i+1)%window] {
			switches++
		}
		seen := false
		for _, earlier := range c.through[:i] {
			seen = seen || earlier == dir
		}
		if !seen {
			distinct++
		}
	}
	return distinct >= minShuffledDirs && switches > window/2
}
