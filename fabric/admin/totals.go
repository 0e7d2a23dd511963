package admin

import (
	"context"
	"fmt"
	"net/http"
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

// Totals is an optional interface of a Node that can describe directory trees without walking them.
type Totals interface {
	Totals(ctx context.Context, r TotalsRequest) ([]Total, error)
	// Sample picks bytes of a tree at the hub.
	Sample(ctx context.Context, s Subtree) (Sample, error)
	// Probe looks the points of a sample up in this node's cache.
	Probe(ctx context.Context, s Sample) ([]PointState, error)
}

func totalRoutes(mux *http.ServeMux, n Node) {
	node, ok := n.(Totals)
	if !ok {
		return
	}
	post(mux, "/v1/totals", func(ctx context.Context, r *TotalsRequest) (any, error) {
		if len(r.Inodes) > MaxTotals {
			return nil, &fabric.Error{Op: fmt.Sprintf("more than %d directories", MaxTotals), Code: fabric.TooBig}
		}
		return node.Totals(ctx, *r)
	})
	post(mux, "/v1/sample", func(ctx context.Context, s *Subtree) (any, error) { return node.Sample(ctx, *s) })
	post(mux, "/v1/probe", func(ctx context.Context, s *Sample) (any, error) {
		if len(s.Points) > SampleSize {
			return nil, &fabric.Error{Op: fmt.Sprintf("more than %d points", SampleSize), Code: fabric.TooBig}
		}
		return node.Probe(ctx, *s)
	})
}

// Totals implements Totals.
func (c *Client) Totals(ctx context.Context, r TotalsRequest) (all []Total, err error) {
	err = c.post(ctx, "/v1/totals", r, decodeInto(&all))
	return all, err
}

// Sample implements Totals.
func (c *Client) Sample(ctx context.Context, s Subtree) (sample Sample, err error) {
	err = c.post(ctx, "/v1/sample", s, decodeInto(&sample))
	return sample, err
}

// Probe implements Totals.
func (c *Client) Probe(ctx context.Context, s Sample) (states []PointState, err error) {
	err = c.post(ctx, "/v1/probe", s, decodeInto(&states))
	return states, err
}
