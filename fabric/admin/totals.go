package admin

import (
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// MaxTotals is the most directories that a TotalsRequest may name, and SampleSize the number of points in a Sample.
const (
	MaxTotals  = 1000
	SampleSize = 256
)

// Total is what a directory contains, at any depth.
type Total struct {
	Bytes       int64     `json:"bytes"`
	Files       int64     `json:"files"` // everything but directories
	Directories int64     `json:"directories"`
	Counted     time.Time `json:"counted,omitzero"` // when this was so; missing if the hub has not counted the directory yet
}

// TotalsRequest asks for the total of a directory or, with Inodes, for those of several in the portal's namespace.
type TotalsRequest struct {
	Subtree
	Inodes []fabric.Ino `json:"inodes,omitempty"`
}

// Sample is a set of bytes from a tree, picked at random.
type Sample struct {
	Namespace string  `json:"namespace"`
	Total     Total   `json:"total,omitzero"`
	Points    []Point `json:"points"`
}

// Point is one byte of a file's published content.
type Point struct {
	Ino    fabric.Ino `json:"ino"`
	Size   int64      `json:"size"`
	Root   []byte     `json:"root,omitempty"` // the encoded ref of the content; missing if that is stored in the inode
	Offset int64      `json:"offset"`
}

// PointState says whether a node has a Point.
type PointState int

// The states of a Point. Each includes those before it.
const (
	PointAbsent PointState = iota
	PointCached
	PointPinned
)

func (r TotalsRequest) check() error {
	if len(r.Inodes) > MaxTotals {
		return &fabric.Error{Op: fmt.Sprintf("more than %d directories", MaxTotals), Code: fabric.TooBig}
	}
	return nil
}

func (s Sample) check() error {
	if len(s.Points) > SampleSize {
		return &fabric.Error{Op: fmt.Sprintf("more than %d points", SampleSize), Code: fabric.TooBig}
	}
	return nil
}
