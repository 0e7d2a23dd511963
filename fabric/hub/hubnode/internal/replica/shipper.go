package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
)

// Group is a Raft group at its leader. Its methods must be safe for concurrent use.
type Group interface {
	// Newest and Since are as in consensus.Log.
	Newest() (consensus.EntryID, error)
	Since(after consensus.EntryID) iter.Seq2[consensus.Entry, error]
	// Applied returns the index of the last command in the state.
	Applied() uint64
	// Checkpoint calls use with a copy of the state, in the form of backup.Saver. Its files have the path StatePath.
	Checkpoint(use func(from []backup.Source, databases map[string]any) error) error
	Leader() Leader

	// PacksOf returns the packs that a command adds to the state.
	PacksOf(cmd []byte) []storage.Object
	// WatchPacks returns a function that lists the packs that were added since its last call, or else since this one.
	WatchPacks() func() []string
	// Needs reports whether the state still has a use for an object.
	Needs(key string) bool
}

// StatePath is where a base has the group's database.
const StatePath = "state/live"

// A segment ends with the entry that reaches one of these limits, so that a burst of writes arrives in steps.
const (
	segmentBytes     = 8 << 20
	segmentPacks     = 1024
	segmentPackBytes = 512 << 20
)

// Heartbeat is the time after which an idle group gets an empty segment, unless its leader writes pulses. It must stay well
// below the minute of lag at which a planned switch is refused.
const Heartbeat = 30 * time.Second

// maxUnshipped is after how many entries without commands a group with pulses gets an empty segment. It is far less than a
// log keeps, so that the next leader finds the entry at which the stream ends.
const maxUnshipped = 2048

// Shipper writes one group's stream. Resume comes first, and the other methods can then run concurrently. After an error
// of Ship, a new Shipper must resume.
type Shipper struct {
	Replica Replica
	Copier  *Copier
	Name    string // of the stream
	Group   Group
	Now     func() time.Time
	Log     *slog.Logger
	// Repair, if set, gets the objects that may be damaged in one of the two buckets.
	Repair func(ctx context.Context, keys []string) error
	// MayDiscard, if set, can forbid replacing or deleting a stream, which may have changes that the hub has lost.
	MayDiscard func(context.Context) error

	appending longlock.Mutex         // held to replace head
	width     int64                  // guarded by appending; 0 before the first segment
	shipped   uint64                 // guarded by appending; the index of Last as the stream has it
	head      atomic.Pointer[Header] // the stream's newest, with Last moved past entries without commands
	asOf      atomic.Pointer[time.Time]
	sinceBase atomic.Int64 // bytes of commands

	saving longlock.Mutex // guards saver
	saver  backup.Saver
}

func (s *Shipper) stream() Stream { return s.Replica.Stream(s.Name) }

// AsOf returns a time before which every acknowledged change is in the replica. It is zero until the first copy is
// complete, and known is false until the stream has been read.
func (s *Shipper) AsOf() (_ time.Time, known bool) {
	if t := s.asOf.Load(); t != nil {
		return *t, true
	}
	return time.Time{}, false
}

func (s *Shipper) setHead(h Header) {
	s.shipped = h.Last.Index
	s.head.Store(&h)
	s.asOf.Store(&h.AsOf)
}

// Resume finds the end of the stream. If the group's log does not continue it, it copies what the replica lacks and begins
// again from a new base. Until that is done, the stream stays usable as it was.
func (s *Shipper) Resume(ctx context.Context) error {
	if err := s.readHead(ctx); err != nil {
		return err
	}
	err := cmp.Or(s.CheckBase(ctx), s.checkAhead())
	if err == nil {
		err = s.Ship(ctx)
	}
	if !errors.Is(err, consensus.ErrGap) {
		return err
	}
	if err := s.mayDiscard(ctx); err != nil {
		return err
	}
	if s.head.Load().Usable() {
		s.Log.Info("the copy of the log begins again from the present state", "why", err)
	}
	return s.beginAgain(ctx)
}

func (s *Shipper) mayDiscard(ctx context.Context) error {
	if s.MayDiscard == nil || s.head.Load().Number == 0 {
		return nil
	}
	return s.MayDiscard(ctx)
}

// readHead takes a damaged newest segment for one without a base.
func (s *Shipper) readHead(ctx context.Context) error {
	head, err := s.stream().Head(ctx)
	if errors.Is(err, storage.ErrCorrupt) {
		_, head.Number, err = s.stream().span(ctx, 0)
	}
	if err != nil {
		return err
	}
	s.setHead(head)
	return s.Replica.index().Put(ctx, s.Name, []byte("\n"))
}

// CheckBase returns consensus.ErrGap if the stream has no base, as after somebody has emptied the bucket.
func (s *Shipper) CheckBase(ctx context.Context) error {
	base := s.head.Load().Base
	names, err := backup.List(ctx, s.stream().bucket)
	if err == nil && !slices.Contains(names, base.Name) {
		return fmt.Errorf("the stream has no base: %w", consensus.ErrGap)
	}
	return err
}

// checkAhead returns consensus.ErrGap if the log was rolled back over entries that only the origin has.
func (s *Shipper) checkAhead() error {
	if head := s.head.Load(); head.Ahead.Index > head.Last.Index {
		for _, err := range s.Group.Since(head.Ahead) {
			return err
		}
	}
	return nil
}

// beginAgain copies nearly all packs before it takes the checkpoint, because the log must reach back to that when it ends.
func (s *Shipper) beginAgain(ctx context.Context) error {
	began := s.Now()
	newPacks := s.Group.WatchPacks()
	if _, err := s.compareBuckets(ctx); err != nil {
		return err
	}
	if err := s.copyPacks(ctx, 1, newPacks()); err != nil {
		return err
	}
	seg := segment{Number: s.head.Load().Number + 1, AsOf: s.Now(), Swept: began}
	var err error
	if seg.Last, err = s.Group.Newest(); err != nil {
		return err
	}
	seg.Needs = s.Group.Applied()
	seg.Reaches = seg.Needs
	name, err := s.upload(ctx, s.stream().bucket)
	if err != nil {
		return err
	}
	if seg.Ahead, err = s.Group.Newest(); err != nil {
		return err
	}
	if err := s.copyPacks(ctx, 1, newPacks()); err != nil {
		return err
	}
	if err := s.Copier.copyNewKeys(ctx); err != nil { // an earlier attempt may have ended between packs and keys
		return err
	}
	seg.Base = Base{Name: name, Next: seg.Number}
	seg.Origin = seg.Base
	return s.append(ctx, &seg)
}

// upload saves a checkpoint as a base that no segment names yet.
func (s *Shipper) upload(ctx context.Context, to storage.Bucket) (name string, _ error) {
	err := s.Group.Checkpoint(func(from []backup.Source, databases map[string]any) (err error) {
		name, err = s.saver.Save(ctx, to, "", s.Now(), from, databases)
		return err
	})
	return name, err
}

// copyPacks returns consensus.ErrGap if one was collected already, since the states in between cannot be shipped whole.
func (s *Shipper) copyPacks(ctx context.Context, width int64, keys []string) error {
	return s.Copier.copyAll(ctx, width, slices.Values(keys), func(key string) error {
		if !s.Group.Needs(key) {
			return fmt.Errorf("pack %s was collected: %w", key, consensus.ErrGap)
		}
		s.Log.Error("the hub's bucket has lost a pack, so the standby lacks it too", "key", key)
		return nil
	})
}

// Ship returns once everything that was committed before the call is in the stream.
func (s *Shipper) Ship(ctx context.Context) error {
	s.appending.Lock()
	defer s.appending.Unlock()
	now := s.Now()
	goal, err := s.Group.Newest()
	if err != nil {
		return err
	}
	s.width = max(s.width, 1)
	for {
		head := s.head.Load()
		seg, packs, packBytes, err := s.read(head, goal.Index)
		if err != nil {
			return err
		}
		complete := seg.Last.Index >= goal.Index
		if complete {
			seg.AsOf = now
		}
		if len(seg.commands) == 0 && !s.needsEmptySegment(head, seg.Last, now) {
			passed := *head
			passed.Last = seg.Last
			s.head.Store(&passed)
			s.asOf.Store(&now)
			return nil
		}
		began := s.Now()
		if err := s.copyPacks(ctx, s.width, packs); err != nil {
			return err
		}
		s.width = nextWidth(s.width, s.Copier.widest, packBytes >= s.width*segmentPackBytes, s.Now().Sub(began))
		if err := s.append(ctx, &seg); err != nil || complete {
			return err
		}
	}
}

// needsEmptySegment reports whether the stream must get a header although the log has no new command up to last. A standby
// must know the present leader, because that says how long a takeover waits.
func (s *Shipper) needsEmptySegment(head *Header, last consensus.EntryID, now time.Time) bool {
	due := now.Sub(head.AsOf).Abs() >= Heartbeat
	return s.Group.Leader() != head.Leader || due && last.Index-s.shipped >= maxUnshipped
}

// after returns an empty segment that follows head.
func after(head *Header) segment {
	seg := segment{Header: *head}
	seg.Number++
	seg.Needs = head.Reaches
	return seg
}

// read returns the segment that follows head, up to some index of the log, and the packs that it names.
func (s *Shipper) read(head *Header, until uint64) (seg segment, packs []string, packBytes int64, _ error) {
	seg = after(head)
	var bytes int64
	for e, err := range s.Group.Since(head.Last) {
		if err != nil {
			return seg, nil, 0, err
		}
		seg.Last = e.EntryID
		seg.AsOf = time.Unix(0, e.Appended)
		for _, cmd := range e.Commands {
			seg.indexes = append(seg.indexes, e.Index)
			seg.commands = append(seg.commands, cmd)
			seg.Reaches = max(seg.Reaches, e.Index)
			bytes += int64(len(cmd))
			for _, p := range s.Group.PacksOf(cmd) {
				packs = append(packs, p.Key)
				packBytes += p.Size
			}
		}
		if e.Index >= until || bytes >= segmentBytes || len(packs) >= segmentPacks || packBytes >= s.width*segmentPackBytes {
			break
		}
	}
	s.sinceBase.Add(bytes)
	return seg, packs, packBytes, nil
}

func (s *Shipper) append(ctx context.Context, seg *segment) error {
	seg.Leader = s.Group.Leader()
	if err := s.stream().append(ctx, seg); err != nil {
		return err
	}
	s.setHead(seg.Header)
	return nil
}
