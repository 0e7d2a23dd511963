package content

import (
	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// A chunk of a file that has an earlier version crosses the link as a delta. This file has what both directions share.
// deltafetch.go and deltaput.go find the earlier version, and note the places of the chunks that will be transferred.

// remember notes a file that is read or written here. It returns nil unless the file is large and in chunks of our own.
func (s *Store) remember(c *namespace.Content) *earlier.Seen {
	if c.Size < earlier.MinSize || c.Root.IsZero() || c.Root.External() {
		return nil
	}
	return s.recent.Add(earlier.File{Root: c.Root, Size: c.Size})
}

// rememberWritten is remember for content that this node has made.
func (s *Store) rememberWritten(c *namespace.Content, how earlier.Outcome) {
	if seen := s.remember(c); seen != nil {
		s.recent.Known.Add(seen.File, true)
		seen.SetOutcome(how)
	}
}

// NoteMayGrow says that content may be only the start of what its writer will publish.
func (s *Store) NoteMayGrow(c *namespace.Content) {
	if seen := s.remember(c); seen != nil {
		seen.MayGrow.Store(true)
	}
}

// TakeBase returns the base of a chunk whose place was noted, or nil.
func (s *Store) TakeBase(ref storage.Ref) delta.Base {
	at, ok := s.places.Take(ref)
	if !ok {
		return nil
	}
	return s.baseOf(ref, at)
}

func (s *Store) baseOf(ref storage.Ref, at earlier.Place) delta.Base {
	return s.baseAt(s.localNode, at.Match.File, at.Off+at.Match.Shift, int64(ref.Len))
}

// baseAt returns n bytes of a file as a base, with zeros beyond its ends. It returns nil if nodes lacks a part of the manifest.
func (s *Store) baseAt(nodes manifest.Source, f earlier.File, off, n int64) delta.Base {
	start, end := max(off, 0), min(off+n, f.Size)
	if start >= end {
		return nil
	}
	var base delta.Base
	if start > off {
		base = append(base, delta.Piece{Len: uint32(start - off)})
	}
	inside := Range{Content: &namespace.Content{Root: f.Root, Size: f.Size}, Off: start, Len: end - start}
	err := s.walk(nodes, inside, func(e manifest.Extent, run cache.Run) bool {
		base = append(base, delta.Piece{Ref: e.Ref, At: e.At, Len: uint32(e.Len), Run: uint64(run)})
		return true
	})
	if end < off+n {
		base = append(base, delta.Piece{Len: uint32(off + n - end)})
	}
	if err != nil || len(base) > delta.MaxPieces {
		return nil
	}
	return base
}
