package opentable

import "encoding/binary"

// Lock is a lock that passes to the next process.
type Lock struct {
	Flock, Exclusive  bool
	Start, End, Owner uint64
	PID               uint32
}

// A lock takes two slots, which begin with zeros so that earlier releases take them for free ones.
const lockSize = 2 * slotSize

// The flags of a lock's first slot.
const (
	isLock = 1 << iota
	isFlock
	isExclusive
)

// AddLocks records the locks that a file passes on to the next process.
func (t *Table) AddLocks(e *Entry, locks []Lock) error {
	le := binary.LittleEndian
	all := make([]byte, len(locks)*lockSize)
	for i, l := range locks {
		p, flags := all[i*lockSize:], uint32(isLock)
		if l.Flock {
			flags |= isFlock
		}
		if l.Exclusive {
			flags |= isExclusive
		}
		le.PutUint64(p[8:], e.Handle)
		le.PutUint64(p[16:], l.Owner)
		le.PutUint32(p[24:], flags)
		le.PutUint32(p[28:], l.PID)
		le.PutUint64(p[slotSize+8:], l.Start)
		le.PutUint64(p[slotSize+16:], l.End)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	at := t.slots * slotSize
	t.slots += int64(len(all) / slotSize)
	_, err := t.file.WriteAt(all, at)
	return err
}

// Locks returns the locks that the previous process has passed on for a file.
func (t *Table) Locks(e *Entry) []Lock { return t.locks[e.Handle] }

// takeLocks reads the locks in the table's content, and erases them: they are for this process only.
func (t *Table) takeLocks(content []byte) error {
	le := binary.LittleEndian
	t.locks = map[uint64][]Lock{}
	for at := 0; at+lockSize <= len(content); at += slotSize {
		p := content[at:]
		flags := le.Uint32(p[24:])
		if le.Uint64(p) != 0 || flags&isLock == 0 || le.Uint64(p[slotSize:]) != 0 {
			continue
		}
		l := Lock{
			Flock: flags&isFlock != 0, Exclusive: flags&isExclusive != 0, Owner: le.Uint64(p[16:]), PID: le.Uint32(p[28:]),
			Start: le.Uint64(p[slotSize+8:]), End: le.Uint64(p[slotSize+16:]),
		}
		handle := le.Uint64(p[8:])
		t.locks[handle] = append(t.locks[handle], l)
		if _, err := t.file.WriteAt(make([]byte, lockSize), int64(at)); err != nil {
			return err
		}
	}
	return nil
}
