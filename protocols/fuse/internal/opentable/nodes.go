package opentable

import (
	"encoding/binary"
	"maps"
	"slices"
)

// With no-open nobody knows which files are open. So the table of a snapshot's mount also lists the nodes that the kernel
// may have cached, in groups of neighbouring numbers. These slots begin with zeros, like those of locks, and are never freed.

// GroupSize is the number of nodes in a group. A group's first node is a multiple of it.
const GroupSize = 64

// The flags of these slots.
const (
	isGroup  = 1 << 8
	isNoOpen = 1 << 9
)

// AddNode records that the kernel may have cached a node.
func (t *Table) AddNode(node uint64) error {
	first := node - node%GroupSize
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.groups[first] {
		return nil
	}
	if err := t.appendLocked(first, isGroup); err != nil {
		return err
	}
	t.groups[first] = true
	return nil
}

// Groups returns the first nodes of the groups that any process has recorded.
func (t *Table) Groups() []uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.groups))
}

// SetNoOpen records that the kernel may have stopped sending opens.
func (t *Table) SetNoOpen() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.appendLocked(0, isNoOpen)
}

// HadNoOpen reports whether an earlier process has called SetNoOpen.
func (t *Table) HadNoOpen() bool { return t.hadNoOpen }

func (t *Table) appendLocked(node uint64, flags Flags) error {
	t.slots++
	return t.write(&Entry{Ino: node, Flags: flags, slot: t.slots - 1})
}

// loadUnnumbered reads the next slot, which has no handle.
func (t *Table) loadUnnumbered(p []byte) {
	switch binary.LittleEndian.Uint32(p[24:]) {
	case isGroup:
		t.groups[binary.LittleEndian.Uint64(p[8:])] = true
	case isNoOpen:
		t.hadNoOpen = true
	default:
		t.free = append(t.free, t.slots)
	}
}
