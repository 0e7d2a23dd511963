package namespace

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

// Content is a file's data. If Inline is not nil, it has all Size bytes. Otherwise Root is the manifest's root, or zero
// if the file is one hole.
type Content struct {
	Size   int64
	Used   int64 // bytes of data, holes not counted
	Root   storage.Ref
	Inline []byte
}

// Xattr is one extended attribute.
type Xattr struct {
	Name  string
	Value []byte
}

// Inode is all that R covers: attributes, content, link target and extended attributes.
type Inode struct {
	fabric.Attr
	Content  Content // regular files; Size and Used agree with Attr
	Target   string  // symbolic links
	Verifier uint64  // of an NFSv3 exclusive create, or 0
	Xattrs   []Xattr // sorted by name
	// Partial says that Inline and Xattrs were left out to keep a listing small.
	Partial bool
}

// Found is one component of a Lookup. Inode.Ino is 0 if the name does not exist.
type Found struct {
	Dir    fabric.Ino
	Name   string
	Cookie fabric.Cookie
	Inode  Inode
	// Blobs are the manifest root and first bytes of the last component, if requested.
	Blobs []storage.Blob
}

// Dirent is one entry of a List page.
type Dirent struct {
	Name   string
	Cookie fabric.Cookie
	Inode  Inode // Partial
}

// Info is what a node must know about a namespace to use it.
type Info struct {
	ID      uint64 // stable; part of handles and of st_dev
	Name    string
	History uint64 // new after a restore
	// DigestKey keys the digests of chunks and nodes; HandleKey authenticates NFS handles.
	DigestKey [32]byte
	HandleKey [32]byte
	Chunking  Chunking
	ReadOnly  bool // from the asking spoke's access grant
}

// Chunking holds the chunking parameters. They are fixed per namespace, because changing them would end deduplication
// against older data.
type Chunking struct {
	Algorithm uint8 // 1 is FastCDC as in docs/internals/formats/chunk.md
	Min       uint32
	Mean      uint32
	Max       uint32
}

// Ticket lets a node resume or close its session.
type Ticket struct {
	Session fabric.SessionID
	Epoch   uint64
	Secret  [32]byte
}
