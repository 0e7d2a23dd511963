// Package disk is the only way to local files: caches, journals, Raft logs, state and the directory that
// may be a hub's bucket reach the machine's file system through a [Dir], and nothing else does. [OS] is
// the real one. [Mem] is one in memory whose power can be cut, and [Faulty] fails as planned: they are
// for tests.
//
// # Durability
//
// Bytes written are durable after File.Sync, names after Dir.Sync of the directory they are in; a
// directory is as durable as the one it is in once Dir.Dir has made it. What is not synced may be there
// after a power loss or not, each piece for itself. A failed Sync is final: the file's earlier bytes
// may be gone, and the caller must stop.
package disk

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Errors of Dir and File beside io/fs's ErrNotExist and ErrExist.
var (
	ErrLocked  = errors.New("in use by another process")
	ErrNoSpace = errors.New("no space left on device")
	ErrName    = errors.New("not a plain file name")
)

// Mode says how Open opens a file.
type Mode uint8

// The modes.
const (
	ReadOnly  Mode = iota // must exist
	ReadWrite             // must exist
	Create                // read and write; created if it does not exist
	CreateNew             // read and write, must not exist
)

// Info describes an entry of a Dir.
type Info struct {
	Name  string
	Size  int64
	IsDir bool
	Plain bool // a regular file: neither directory, link, device nor FIFO
}

// File is an open file. ReadAt and WriteAt may be called concurrently with any method.
type File interface {
	io.ReaderAt
	io.WriterAt
	// Sync makes all that was written, and the size, durable.
	Sync() error
	Truncate(size int64) error
	Size() (int64, error)
	// Punch frees the blocks of a range; it reads as zeros after.
	Punch(off, n int64) error
	// Fd is the descriptor for splice and sendfile; ok is false where there is none.
	Fd() (fd uintptr, ok bool)
	io.Closer
}

// Dir is one directory. Names are plain: no separator, not "." or "..".
type Dir interface {
	// Open refuses what is not a regular file, and never follows a link.
	Open(name string, m Mode) (File, error)
	// Rename replaces atomically; durable after Sync.
	Rename(old, name string) error
	// Link gives a file a second name in the directory, or returns ErrExist if that is taken. It is durable after Sync.
	Link(old, name string) error
	Remove(name string) error
	// RemoveAll removes a subdirectory and its contents. It succeeds if there is none.
	RemoveAll(name string) error
	// List returns the entries, sorted by name.
	List() ([]Info, error)
	Stat(name string) (Info, error)
	// Sync makes the names of this directory durable.
	Sync() error
	// Dir opens a subdirectory. If it does not exist, it is durably created with mode 0700.
	Dir(name string) (Dir, error)
	// Lock locks name for this process until the result is closed. It returns ErrLocked if another process has it.
	Lock(name string) (io.Closer, error)
	// Usage returns the size and the free space of the file system, in bytes.
	Usage() (total, free int64, err error)
	// VFS returns the directory in the form that Pebble needs: a file system and a path in it.
	VFS() (fs vfs.FS, path string)
	// Path returns the directory's path in the operating system, or "" if it has none.
	Path() string
}
