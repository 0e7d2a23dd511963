package replica

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
)

// This file has what deletes from a replica: new bases, sweeps, and namespaces that leave it.

const (
	// A stream gets a new base after this time or so many bytes of commands. That bounds what a new standby must replay.
	baseEvery = time.Hour
	baseBytes = 1 << 30
	// maxSwept bounds the objects that one sweep deletes, and so its memory.
	maxSwept = 1 << 20
)

// Tidy saves a base and sweeps, where those are due. A new base also makes up for a lost segment.
func (s *Shipper) Tidy(ctx context.Context, sweepEvery time.Duration) error {
	head := s.head.Load()
	saved, _ := backup.TimeOf(head.Base.Name)
	whole, err := s.stream().hasSegments(ctx, head.Base.Next, head.Number)
	if err != nil {
		return err
	}
	if !whole || s.Now().Sub(saved).Abs() >= baseEvery || s.sinceBase.Load() >= baseBytes {
		if err := s.SaveBase(ctx); err != nil {
			return err
		}
	}
	if s.Now().Sub(head.Swept).Abs() >= sweepEvery {
		return s.Sweep(ctx)
	}
	return nil
}

// settle ships all that is committed, and then a header with some change. If it succeeds, every standby that is ever
// promoted has the state as of the call, so whatever that state does not need may be deleted.
func (s *Shipper) settle(ctx context.Context, change func(*Header)) error {
	if err := s.Ship(ctx); err != nil {
		return err
	}
	s.appending.Lock()
	defer s.appending.Unlock()
	seg := after(s.head.Load())
	seg.AsOf, _ = s.AsOf()
	change(&seg.Header)
	if err := s.append(ctx, &seg); err != nil {
		return err
	}
	return s.Replica.Next().Check(ctx)
}

// SaveBase adds a base while shipping goes on, and deletes what lies before the previous one.
func (s *Shipper) SaveBase(ctx context.Context) error { return s.saveBase(ctx, s.stream().bucket) }

// ReplaceBase saves a base that shares no object with one from which the standby cannot catch up, unless there is a newer one.
func (s *Shipper) ReplaceBase(ctx context.Context, name string) error {
	if name != s.head.Load().Base.Name {
		return nil
	}
	s.Log.Warn("the standby reports damage in its copy of the metadata; saving a new base")
	return s.saveBase(ctx, unlisted{s.stream().bucket})
}

func (s *Shipper) saveBase(ctx context.Context, to storage.Bucket) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	head := s.head.Load()
	name, err := s.upload(ctx, to)
	if err != nil {
		return err
	}
	base := Base{Name: name, Next: head.Number + 1}
	if err := s.settle(ctx, func(h *Header) { h.Base = base }); err != nil {
		return err
	}
	s.sinceBase.Store(0)
	return s.stream().prune(ctx, head.Base, base)
}

// Sweep compares a namespace's objects in the two buckets. It repairs each from the other, and deletes from the replica what
// the hub has collected.
func (s *Shipper) Sweep(ctx context.Context) error {
	began := s.Now()
	garbage, err := s.compareBuckets(ctx)
	if err != nil {
		return err
	}
	if err := s.settle(ctx, func(h *Header) { h.Swept = began }); err != nil {
		return err
	}
	return deleteKeys(ctx, s.Replica.Stored, garbage)
}

// compareBuckets copies what the replica lacks, and has the other differences repaired. It returns the replica's garbage.
func (s *Shipper) compareBuckets(ctx context.Context) (garbage []string, _ error) {
	var suspects []string
	err := s.Copier.Mirror(ctx, s.Name+"/", "", func(key string, alone bool) {
		switch {
		case len(garbage)+len(suspects) >= maxSwept:
		case s.Group.Needs(key):
			suspects = append(suspects, key)
		case alone:
			garbage = append(garbage, key)
		}
	})
	if err == nil && s.Repair != nil {
		if err := s.Repair(ctx, suspects); err != nil && ctx.Err() == nil { // one object must not stop the copy of all others
			s.Log.Error("cannot repair a pack from the other bucket", "err", err)
		}
	}
	return garbage, err
}

// LeaveOut takes the place of Resume for a namespace that must not be in the replica. It deletes all but a header that says why.
func (s *Shipper) LeaveOut(ctx context.Context, why string) error {
	if err := s.readHead(ctx); err != nil {
		return err
	}
	if s.head.Load().LeftOut == "" {
		if err := s.mayDiscard(ctx); err != nil {
			return err
		}
	}
	seg := segment{Number: s.head.Load().Number + 1, LeftOut: why}
	if err := s.append(ctx, &seg); err != nil {
		return err
	}
	if err := s.Replica.Next().Check(ctx); err != nil {
		return err
	}
	if err := s.stream().deleteSegments(ctx, seg.Number); err != nil {
		return err
	}
	if _, err := deleteAll(ctx, s.stream().bucket, backup.Prefix); err != nil {
		return err
	}
	_, err := deleteAll(ctx, s.Replica.Stored, s.Name+"/")
	return err
}

// DropRemoved deletes the streams and packs of removed namespaces. It is for the system group's shipper, and present
// returns the streams that its state calls for.
func (s *Shipper) DropRemoved(ctx context.Context, present func(context.Context) ([]string, error)) error {
	names, err := s.Replica.Streams(ctx)
	if err != nil {
		return err
	}
	keep, err := present(ctx)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == System || slices.Contains(keep, name) })
	if len(names) == 0 {
		return nil
	}
	if err := s.mayDiscard(ctx); err != nil {
		return err
	}
	if err := s.settle(ctx, func(*Header) {}); err != nil {
		return err
	}
	for _, name := range names {
		if err := s.Replica.drop(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// drop forgets a stream only once it finds nothing to delete, because the stream's shipper may not have stopped yet.
func (r Replica) drop(ctx context.Context, name string) error {
	segments, err := deleteAll(ctx, r.Stream(name).bucket, "")
	if err != nil {
		return err
	}
	packs, err := deleteAll(ctx, r.Stored, name+"/")
	if err != nil || segments+packs > 0 {
		return err
	}
	return r.index().Delete(ctx, name)
}
