package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
)

// serialFile, in a namespace's directory, has the last serial number. While it exists, the hub may know of a copy.
const serialFile = "journal-copy"

// retryEvery is the pause after a failure, and between looks for a receiver.
const retryEvery = time.Second

// permitEvery is how often the hub is asked whether the receiver may still have the copy.
const permitEvery = 2 * time.Second

// SenderDeps are the dependencies of a Sender.
type SenderDeps struct {
	Journal *journal.Journal
	Dir     disk.Dir // of the namespace
	// Source describes the journal, without Version and Serial. wanted is false while it needs no copy.
	Source func() (s Source, wanted bool)
	// Receivers returns the nodes that may keep the copy, the best first.
	Receivers func() []string
	Dial      func(ctx context.Context, node string) (net.Conn, error)
	// Permit asks the hub whether a node may keep the copy. Precondition means that it no longer may.
	Permit func(ctx context.Context, receiver string) error
	// Replace means that a new copy is to be expected, so that the one of an earlier process is kept until then.
	Replace bool
	// Record has the hub record that receiver has the current copy, or with "" that none has. It returns Stale if the hub
	// takes a later copy for current.
	Record func(ctx context.Context, serial uint64, receiver string) error
	// Fatal ends the process without a word to the hub.
	Fatal func(error)
	Log   *slog.Logger
}

// Sender keeps a copy of one journal up to date. It implements spoke.Mirror.
type Sender struct {
	deps   SenderDeps
	serial uint64 // used by the goroutine, and by Close after it
	kick   chan struct{}
	stop   context.CancelFunc
	done   sync.WaitGroup

	mu       sync.Mutex    // guards the fields below
	changed  chan struct{} // closed and replaced at each change
	recorded bool          // the hub may take a copy for current
	old      *oldCopy      // nil unless the current copy may be one without a stream
	receiver string        // the node whose copy the hub does take for current, while the stream lasts
	wanted   journal.Position
	durable  *journal.Position // at the receiver; nil without a stream
}

// HasRecord reports whether a node has ever sent a copy of the journal in a namespace's directory. It then needs a Sender
// even if it wants no more copies.
func HasRecord(dir disk.Dir) bool {
	_, err := dir.Stat(serialFile)
	return err == nil
}

// StartSender starts a Sender. Its first step is to replace or withdraw the copy of an earlier process.
func StartSender(deps SenderDeps) (*Sender, error) {
	text, err := disk.ReadFile(deps.Dir, serialFile)
	s := &Sender{deps: deps, kick: make(chan struct{}, 1), changed: make(chan struct{}), recorded: len(text) > 0}
	if s.recorded {
		s.serial, err = strconv.ParseUint(string(text), 10, 64)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", serialFile, err)
	}
	if s.recorded && deps.Replace {
		s.old = &oldCopy{}
	}
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	s.done.Go(func() { s.run(ctx) })
	s.done.Go(func() { s.watchDisk(ctx) })
	return s, nil
}

func (s *Sender) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	close(s.changed)
	s.changed = make(chan struct{})
}

// Sync returns when all records so far are durable in the current copy, or else when the hub knows that there is none.
func (s *Sender) Sync(ctx context.Context) (copied bool, err error) {
	end := s.deps.Journal.End()
	for {
		s.mu.Lock()
		if s.wanted.Before(end) {
			s.wanted = end
		}
		settled, changed := !s.recorded || s.durable != nil && !s.durable.Before(end), s.changed
		copied = s.receiver != ""
		if s.old != nil && s.old.waiting.IsZero() {
			s.old.waiting = time.Now()
		}
		s.mu.Unlock()
		if settled {
			return copied, nil
		}
		select {
		case s.kick <- struct{}{}:
		default:
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// Receiver returns the node that has the current copy, or "".
func (s *Sender) Receiver() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.receiver
}

// Close ends the stream. If the journal has nothing unpublished, it also withdraws the copy, for as long as ctx lasts.
// Otherwise the receiver publishes it.
func (s *Sender) Close(ctx context.Context) {
	s.stop()
	s.done.Wait()
	if live, _ := s.deps.Journal.Live(); live == 0 {
		ctx, cancel := context.WithTimeout(ctx, retryEvery)
		defer cancel()
		s.withdraw(ctx) // if this fails, the receiver finds nothing to publish
	}
}

func (s *Sender) run(ctx context.Context) {
	var lastErr string
	for failures := 0; ctx.Err() == nil; {
		err := s.withdrawUnlessNeeded(ctx)
		if source, wanted := s.deps.Source(); err == nil && wanted {
			if receivers := s.deps.Receivers(); len(receivers) > 0 {
				receiver := receivers[failures%len(receivers)]
				err = fmt.Errorf("copy at %s: %w", receiver, s.send(ctx, source, receiver))
				wasCurrent := s.recorded && s.old == nil || errors.Is(err, errInterrupted) // only this goroutine changes them
				if failures++; wasCurrent && ctx.Err() == nil {
					failures = 0
					err = errors.Join(err, s.withdrawUnlessNeeded(ctx)) // at once, since Sync waits for it
				}
			}
		}
		if err != nil && ctx.Err() == nil && err.Error() != lastErr {
			lastErr = err.Error()
			s.deps.Log.Warn("the journal has no second copy, so fsync waits for the hub; will retry", "err", err)
		}
		retry.Sleep(ctx, retryEvery)
	}
}

// nextSerial returns a number that is higher than any that was used.
func (s *Sender) nextSerial() (uint64, error) {
	s.serial += 2 // the odd numbers are for withdraw, which must work on a full disk
	return s.serial, disk.WriteFile(s.deps.Dir, serialFile, strconv.AppendUint(nil, s.serial, 10))
}

func (s *Sender) withdraw(ctx context.Context) error {
	if !s.recorded { // only this goroutine changes it
		return nil
	}
	if err := s.record(ctx, s.serial+1, ""); err != nil {
		if fabric.CodeOf(err) == fabric.Stale { // the data directory is older than the hub's record
			s.serial = 2*s.serial + 2
		}
		return fmt.Errorf("withdraw the copy at the hub: %w", err)
	}
	s.update(func() {
		s.recorded = false
		s.old = nil
	})
	return nil
}

func (s *Sender) record(ctx context.Context, serial uint64, receiver string) error {
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	return s.deps.Record(ctx, serial, receiver)
}

// recordUntilKnown repeats record until the hub has answered. Ending the stream instead could make the receiver remove a copy
// that the hub then records in place of an older one.
func (s *Sender) recordUntilKnown(ctx context.Context, serial uint64, receiver string) error {
	for {
		err := s.record(ctx, serial, receiver)
		code := fabric.CodeOf(err)
		if code != fabric.Unavailable && code != fabric.Unknown && code != fabric.Canceled {
			return err
		}
		if !retry.Sleep(ctx, retryEvery) {
			return err
		}
	}
}

func (s *Sender) permit(ctx context.Context, receiver string) error {
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	return s.deps.Permit(ctx, receiver)
}

// awaitRefusal returns the hub's reason once receiver may no longer have the copy, or the error of ctx. A hub that cannot be
// reached refuses nothing.
func (s *Sender) awaitRefusal(ctx context.Context, receiver string) error {
	for {
		if !retry.Sleep(ctx, permitEvery) {
			return ctx.Err()
		}
		if err := s.permit(ctx, receiver); fabric.CodeOf(err) == fabric.Precondition {
			return err
		}
	}
}

// send makes a new copy, and keeps it up to date until that fails.
func (s *Sender) send(ctx context.Context, source Source, receiver string) error {
	var recording sync.WaitGroup
	defer s.update(func() { s.receiver, s.durable = "", nil })
	defer recording.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	recording.Go(func() { s.endWhenOverdue(ctx, cancel) })
	if err := s.permit(ctx, receiver); err != nil {
		return err
	}
	conn, err := s.deps.Dial(ctx, receiver)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	recording.Go(func() { cancel(s.awaitRefusal(ctx, receiver)) })
	hello := source
	if hello.Serial, err = s.nextSerial(); err != nil {
		return err
	}
	hello.Version = version
	t := &tail{stream: newStream(conn), journal: s.deps.Journal}
	defer t.journal.EndTail()
	if err := t.begin(hello); err != nil {
		return err
	}
	if err := t.sync(); err != nil { // the bulk, while nobody waits for it
		return err
	}
	s.update(func() { s.recorded = true })
	if err := t.sync(); err != nil { // what was synced without us meanwhile
		return err
	}
	s.synced(t)
	known := make(chan string, 1)
	recording.Go(func() {
		if err := s.recordUntilKnown(ctx, hello.Serial, receiver); err != nil {
			cancel(fmt.Errorf("record it at the hub: %w", err))
		} else {
			known <- receiver
		}
	})
	err = s.follow(ctx, t, known, func() bool { return s.wants(source) && slices.Contains(s.deps.Receivers(), receiver) })
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if s.Receiver() == "" || !s.wants(source) || errors.Is(err, os.ErrDeadlineExceeded) { // after silence, Sync has waited enough
		return err
	}
	s.update(func() { s.old = &oldCopy{interrupted: true} })
	return fmt.Errorf("%w: %w", errInterrupted, err)
}

// wants reports whether the journal still needs a copy, and is the one that source describes.
func (s *Sender) wants(source Source) bool {
	now, wanted := s.deps.Source()
	return wanted && now == source
}

// synced records how far the new copy is durable. That counts only once the hub cannot take an older one for current.
func (s *Sender) synced(t *tail) {
	if s.old == nil { // only this goroutine changes it
		s.update(func() { s.durable = new(t.sent) })
	}
}

// follow sends what is appended, and syncs on demand, for as long as the copy fits. known has the receiver's name once the
// hub has recorded it.
func (s *Sender) follow(ctx context.Context, t *tail, known <-chan string, fits func() bool) error {
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	for {
		var err error
		needed := false
		select {
		case <-s.deps.Journal.Grown():
			err = t.catchUp()
		case receiver := <-known:
			// Had the stream ended before that, the receiver would have been told that the copy is old, and removed it.
			if err = t.sync(); err == nil {
				s.update(func() {
					s.receiver, s.durable = receiver, new(t.sent)
					s.old = nil
				})
				s.deps.Log.Info("the journal has a second copy", "node", receiver)
			}
		case <-s.kick:
			s.mu.Lock()
			needed = s.durable != nil && s.durable.Before(s.wanted)
			s.mu.Unlock()
		case <-tick.C:
			if needed = true; !fits() {
				return errors.New("it is no longer wanted there")
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		if needed {
			if err = t.sync(); err == nil {
				s.synced(t)
			}
		}
		if err != nil {
			return err
		}
	}
}

// tail is a stream, and how far it has come in the journal.
type tail struct {
	*stream
	journal *journal.Journal
	sent    journal.Position
}

// catchUp sends all that the journal has now.
func (t *tail) catchUp() error {
	for end := t.journal.End(); t.sent.Before(end); {
		piece, err := t.journal.Tail(t.sent, t.payload())
		if err != nil {
			return err
		}
		if len(piece.Data) == 0 { // the rest was published and removed
			t.sent = end
			return nil
		}
		if err := t.sendPiece(piece); err != nil {
			return err
		}
		t.sent = piece.End()
	}
	return nil
}

func (t *tail) sync() error {
	if err := t.catchUp(); err != nil {
		return err
	}
	return t.ask(frameSync, journal.Piece{})
}
