// Package manifest maps the bytes of a file to chunks, with a tree of content-addressed nodes whose root identifies the
// content. It does no I/O: nodes come from a [Source], and new ones are returned to the caller. It has no goroutines or
// locks, and a Node is immutable.
//
// # The tree
//
// A file is a list of items, each a piece of a chunk or a hole. Adjacent holes are one item, and so are contiguous
// pieces of one chunk. A leaf (level 0) holds a run of items, and a node of level k a run of nodes of level k−1 with
// their lengths. The items themselves determine where nodes end, so:
//   - The tree is canonical: equal items give an equal root, whatever the history. An empty file or a single hole has
//     the zero root.
//   - A change rewrites the nodes on its path and at most a few beside them.
//   - An insertion moves node boundaries only nearby, and the rest of the tree is shared.
//
// # Validation
//
// [Decode] checks everything that one node can show by itself; docs/internals/formats/manifest.md has the list. What a node says
// about its children is checked on the way down, and a mismatch is ErrCorrupt. The level falls by one at each step, so
// there can be no cycle. A faulty writer's tree may not be canonical, but it reads as written, and Splice gives the
// right bytes for it.
package manifest
