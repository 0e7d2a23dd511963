// Package opentable lists a mount's open files in shared memory, where the next process finds them even after a crash.
// docs/internals/protocols/keeper.md has the layout.
package opentable

import (
	"encoding/binary"
	"errors"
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
	Parked          // it is Lost because some of the file was parked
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

	mu      sync.Mutex // guards the fields below, and the Flags of entries
	slots   int64
	writers map[*Entry]bool // the entries with Write
	free    []int64
	groups  map[uint64]bool // by first node
}

// New returns an empty table.
func New() (*Table, error) {
	fd, err := unix.MemfdCreate("spokefs-open-files", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return &Table{file: os.NewFile(uintptr(fd), "open files"), writers: map[*Entry]bool{}, groups: map[uint64]bool{}}, nil
}

// Load continues the table of an earlier process, and returns its entries.
func Load(file *os.File) (*Table, []*Entry, error) {
	p, err := readAll(file)
	if err != nil {
		return nil, nil, err
	}
	t := &Table{file: file, writers: map[*Entry]bool{}, groups: map[uint64]bool{}}
	if err := t.takeLocks(p); err != nil {
		return nil, nil, err
	}
	var entries []*Entry
	for ; len(p) >= slotSize; p, t.slots = p[slotSize:], t.slots+1 {
		e := decode(p, t.slots)
		if e.Handle == 0 {
			t.loadUnnumbered(p)
			continue
		}
		entries = append(entries, e)
		if e.Flags&Write != 0 {
			t.writers[e] = true
		}
	}
	return t, entries, nil
}

func readAll(file *os.File) ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
}

func decode(p []byte, slot int64) *Entry {
	le := binary.LittleEndian
	return &Entry{le.Uint64(p), le.Uint64(p[8:]), le.Uint32(p[16:]), le.Uint32(p[20:]), Flags(le.Uint32(p[24:])), slot}
}

// LoseWritersIn is Table.LoseWriters for a table that has not been loaded. It changes nothing else.
func LoseWritersIn(file *os.File, ino uint64) error {
	p, err := readAll(file)
	t := &Table{file: file, writers: map[*Entry]bool{}}
	for slot := range int64(len(p) / slotSize) {
		if e := decode(p[slot*slotSize:], slot); e.Handle != 0 && e.Flags&Write != 0 {
			t.writers[e] = true
		}
	}
	return errors.Join(err, t.LoseWriters(ino))
}

// LoseWriters marks the files that have an inode open for writing as Lost and Parked.
func (t *Table) LoseWriters(ino uint64) (err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for e := range t.writers {
		if e.Ino == ino {
			e.Flags |= Lost | Parked
			err = errors.Join(err, t.write(e))
		}
	}
	return err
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
	err := t.write(e)
	if err == nil && e.Flags&Write != 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.writers[e] = true
	}
	return err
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
	t.mu.Lock()
	delete(t.writers, e)
	t.mu.Unlock()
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
