package fuse

import (
	"context"
	"errors"
	"slices"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
)

// A kept mount records at all times which files may hold locks, in case of a crash. At a handover it passes the locks on.

// lockPasser is a fabric.File whose locks can pass to the next process.
type lockPasser interface {
	// Locks returns the locks that were taken through the file. fenced means that it takes no more writes.
	Locks() (locks []fabric.Lock, fenced bool)
	// KeepLocks keeps them when this process ends.
	KeepLocks()
	// ReclaimLock takes one over, and fails if anybody else can have had it in between.
	ReclaimLock(ctx context.Context, l fabric.Lock) error
}

// recordLock passes on the result of taking a lock through an open file.
func (k *keptFiles) recordLock(in *fuse.LkIn, l fabric.Lock, err error) error {
	o := k.handles.file(in.Fh)
	if err != nil || o == nil || o.record == nil {
		return err
	}
	o.locks.recording.Lock()
	defer o.locks.recording.Unlock()
	return k.handover.table.Mark(o.record, opentable.Locked|flagIf(l.Exclusive, opentable.Exclusive), true)
}

// recordUnlock records which kinds of locks a file no longer holds. o may be nil.
func (k *keptFiles) recordUnlock(o *openFile) {
	if o == nil || o.record == nil || !k.handover.table.Has(o.record, opentable.Locked) {
		return
	}
	passer, ok := o.file.(lockPasser)
	if !ok {
		return
	}
	o.locks.recording.Lock()
	defer o.locks.recording.Unlock()
	locks, fenced := passer.Locks()
	if fenced {
		k.handover.table.Mark(o.record, opentable.Lost, true)
	}
	exclusive := slices.ContainsFunc(locks, func(l fabric.Lock) bool { return l.Exclusive })
	k.handover.table.Mark(o.record, flagIf(len(locks) == 0, opentable.Locked)|flagIf(!exclusive, opentable.Exclusive), false)
}

// passLocksOn leaves a file's locks to the next process. If that fails, the next process gives the file up.
func (k *keptFiles) passLocksOn(o *openFile) {
	passer, ok := o.file.(lockPasser)
	if !ok {
		return
	}
	table := k.handover.table
	k.recordUnlock(o)
	locks, fenced := passer.Locks()
	switch {
	case fenced:
		table.Mark(o.record, opentable.Lost, true)
	case len(locks) == 0 || table.Has(o.record, opentable.Lost):
	case table.AddLocks(o.record, toTable(locks)) == nil:
		passer.KeepLocks()
	default:
		table.Mark(o.record, opentable.Lost, true)
	}
}

var errLocksEnded = errors.New("its locks ended with the previous process")

// reclaimLocks takes over the locks of a file that has been opened again.
func (k *keptFiles) reclaimLocks(ctx context.Context, o *openFile) error {
	if !k.handover.table.Has(o.record, opentable.Locked) {
		return nil
	}
	locks := k.handover.table.Locks(o.record)
	passer, ok := o.file.(lockPasser)
	if !ok || len(locks) == 0 {
		return errLocksEnded
	}
	for _, stored := range locks {
		l := fromTable(stored)
		k.locks.track(k.node(o.file.Ino()), o, l.Kind, l.Owner)
		if err := passer.ReclaimLock(ctx, l); err != nil {
			return errors.Join(errLocksEnded, err)
		}
	}
	return nil
}

func toTable(locks []fabric.Lock) (stored []opentable.Lock) {
	for _, l := range locks {
		stored = append(stored, opentable.Lock{
			Flock: l.Kind == fabric.LockFlock, Exclusive: l.Exclusive, Start: l.Start, End: l.End, Owner: l.Owner, PID: l.PID,
		})
	}
	return stored
}

func fromTable(s opentable.Lock) fabric.Lock {
	l := fabric.Lock{Kind: fabric.LockPosix, Exclusive: s.Exclusive, Start: s.Start, End: s.End, Owner: s.Owner, PID: s.PID}
	if s.Flock {
		l.Kind = fabric.LockFlock
	}
	return l
}
