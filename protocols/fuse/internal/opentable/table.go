// Package opentable lists a mount's open files in shared memory, where the next process finds them even after a crash.
// docs/protocols/keeper.md has the layout.
package opentable

import (
	"encoding/binary"
	"io"
	"math"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// Flags describe an open file.
type Flags uint32

// The flags. Their values are part of the layout.
const (
	Read      Flags = 1 << iota
	Write           // it is open for writing
	Direct          // it bypasses the page cache
	Locked          // it may hold a lock
	Lost            // it cannot be continued
	Exclusive       // it may hold an exclusive lock
)

// Entry is one open file.
type Entry struct {
	Handle   uint64 // the kernel's, never 0
	Ino      uint64
	UID, GID uint32
	Flags    Flags

	slot int64
}

// slotSize divides the page size, so that a process cannot die in the middle of writing a slot.
const slotSize = 32

// Table is safe for concurrent use.
type Table struct {
	file      *os.File
	locks     map[uint64][]Lock // by handle; see Locks
	hadNoOpen bool

	mu     sync.Mutex // guards the fields below, and the Flags of entries
	slots  int64
	free   []int64
	groups map[uint64]bool // by first node
}

// New returns an empty table.
func New() (*Table, error) {
	fd, err := unix.MemfdCreate("spokefs-open-files", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return &Table{file: os.NewFile(uintptr(fd), "open files"), groups: map[uint64]bool{}}, nil
}

// Load continues the table of an earlier process, and returns its entries.
func Load(file *os.File) (*Table, []*Entry, error) {
	p, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	if err != nil {
		return nil, nil, err
	}
	t := &Table{file: file, groups: map[uint64]bool{}}
	if err := t.takeLocks(p); err != nil {
		return nil, nil, err
	}
	var entries []*Entry
	for le := binary.LittleEndian; len(p) >= slotSize; p, t.slots = p[slotSize:], t.slots+1 {
		if handle := le.Uint64(p); handle != 0 {
			entries = append(entries,
				&Entry{handle, le.Uint64(p[8:]), le.Uint32(p[16:]), le.Uint32(p[20:]), Flags(le.Uint32(p[24:])), t.slots})
		} else {
			t.loadUnnumbered(p)
		}
	}
	return t, entries, nil
}

// File returns the shared memory.
func (t *Table) File() *os.File { return t.file }

// Add records a file.
func (t *Table) Add(e *Entry) error {
	t.mu.Lock()
	if n := len(t.free); n > 0 {
		e.slot, t.free = t.free[n-1], t.free[:n-1]
	} else {
		e.slot, t.slots = t.slots, t.slots+1
	}
	t.mu.Unlock()
	return t.write(e)
}

// Mark sets or clears flags of a recorded file.
func (t *Table) Mark(e *Entry, flags Flags, on bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	was := e.Flags
	if e.Flags &^= flags; on {
		e.Flags |= flags
	}
	if e.Flags == was {
		return nil
	}
	return t.write(e)
}

// Has reports whether a recorded file has any of the flags.
func (t *Table) Has(e *Entry, flags Flags) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return e.Flags&flags != 0
}

// Remove forgets a file.
func (t *Table) Remove(e *Entry) error {
	err := t.write(&Entry{slot: e.slot})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free = append(t.free, e.slot)
	return err
}

func (t *Table) write(e *Entry) error {
	var p [slotSize]byte
	le := binary.LittleEndian
	le.PutUint64(p[0:], e.Handle)
	le.PutUint64(p[8:], e.Ino)
	le.PutUint32(p[16:], e.UID)
	le.PutUint32(p[20:], e.GID)
	le.PutUint32(p[24:], uint32(e.Flags))
	_, err := t.file.WriteAt(p[:], e.slot*slotSize)
	return err
}
