// Package survey defines the call with which a node follows a tree without rights, and so without holding up its writers. The
// answer comes from what the hub has committed, and may be a little old. See "Pins and warm-ups" in docs/internals/cache.md.
package survey

import (
	"encoding/binary"
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

const (
	// MaxNames bounds the files and directories of a tree.
	MaxNames = 10_000_000
	// MaxPage bounds the bytes of Page.Files.
	MaxPage = 2 << 20
)

// Filter selects files by shell patterns. One without a slash matches names, and one with a slash matches paths within the tree.
type Filter struct{ Include, Exclude []string }

// Keeps reports whether a file is selected, or a directory may have such files.
func (f Filter) Keeps(name string, dir bool) bool {
	return !matchesAny(f.Exclude, name) && (dir || len(f.Include) == 0 || matchesAny(f.Include, name))
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		subject := name
		if !strings.Contains(p, "/") {
			subject = path.Base(name)
		}
		ok, _ := path.Match(p, subject)
		return ok
	})
}

// Tree is the regular files at or below a path that pass a filter. No symbolic link is followed.
type Tree struct {
	Root fabric.Ino // where Path begins
	Path string
	Filter
}

// Query asks for the list of a tree's files.
type Query struct {
	Tree
	// Known is the digest of the list that the caller has or is reading, or 0.
	Known uint64
	// Have is how many bytes of that list the caller has. If it is no longer the hub's, the answer begins at the start of the new one.
	Have int64
}

// Page is the next part of a list.
type Page struct {
	Digest uint64 // of the whole list; never 0
	Files  []byte // empty if the caller has all of it
	More   bool
}

// File is an entry of a list.
type File struct {
	Ino  fabric.Ino
	Used int64 // its size without holes
	// Version changes with the chunks of the file. It is 0 if there are none.
	Version uint32
}

// VersionOf returns the File.Version for the root of some content.
func VersionOf(root storage.Ref) uint32 {
	if root.IsZero() {
		return 0
	}
	var folded uint32 // the root of imported content is no digest throughout
	for word := range slices.Chunk(root.Sum[:], 4) {
		folded = folded*31 + binary.LittleEndian.Uint32(word)
	}
	return max(folded, 1)
}

// Encode returns the list of files that are sorted by inode. It takes about 8 bytes for each.
func Encode(files []File) (list []byte) {
	var last fabric.Ino
	for _, f := range files {
		list = binary.AppendUvarint(binary.AppendUvarint(list, uint64(f.Ino-last)), uint64(f.Used))
		list, last = binary.LittleEndian.AppendUint32(list, f.Version), f.Ino
	}
	return list
}

// Decode reverses Encode. It returns Invalid for other bytes.
func Decode(list []byte) (files []File, _ error) {
	var last fabric.Ino
	for len(list) > 0 {
		step, n := binary.Uvarint(list)
		used, m := binary.Uvarint(list[max(n, 0):])
		if n <= 0 || m <= 0 || len(list) < n+m+4 || used > uint64(fabric.MaxFileSize) {
			return nil, fabric.Invalid
		}
		last += fabric.Ino(step)
		files, list = append(files, File{last, int64(used), binary.LittleEndian.Uint32(list[n+m:])}), list[n+m+4:]
	}
	return files, nil
}
