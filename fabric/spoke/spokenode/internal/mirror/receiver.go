package mirror

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	// maxCopies is how many copies a node keeps at once.
	maxCopies = 1024
	// askEvery is how often the hub is asked about a copy whose stream has ended.
	askEvery = 2 * time.Second

	// In the directory of a copy:
	sourceFile = "source.json"
	journalDir = "journal"
)

// ReceiverDeps are the dependencies of a Receiver.
type ReceiverDeps struct {
	Dir   disk.Dir // has a directory for each copy
	Limit int64    // of the bytes of the copies that are being written
	// Accepts reports whether this node could publish to a namespace.
	Accepts func(Source) bool
	// Publish publishes a copy in the name of its node, and withdraws it at the hub. It returns NotExist if the copy is not
	// the current one, and Locked while its node has a session.
	Publish func(ctx context.Context, s Source, journal disk.Dir) error
	Log     *slog.Logger
}

// Receiver stores the copies of other nodes' journals.
type Receiver struct {
	deps  ReceiverDeps
	bytes atomic.Int64
	ctx   context.Context
	stop  context.CancelFunc
	done  sync.WaitGroup

	mu     sync.Mutex // guards copies, and their streams
	copies map[Source]*keptCopy
}

type keptCopy struct {
	stream net.Conn   // nil once it has ended
	busy   sync.Mutex // held while the copy is published or removed, and taken before Receiver.mu
	gone   bool       // busy guards it
}

// StartReceiver takes up the copies that an earlier process has left.
func StartReceiver(deps ReceiverDeps) (*Receiver, error) {
	entries, err := deps.Dir.List()
	if err != nil {
		return nil, err
	}
	k := &Receiver{deps: deps, copies: map[Source]*keptCopy{}}
	k.ctx, k.stop = context.WithCancel(context.Background())
	for _, e := range entries {
		var source Source
		var text []byte
		dir, err := deps.Dir.Dir(e.Name)
		if err == nil {
			text, err = disk.ReadFile(dir, sourceFile)
		}
		switch {
		case err == nil && len(text) == 0: // it was being created or removed
			deps.Dir.RemoveAll(e.Name)
		case err != nil || json.Unmarshal(text, &source) != nil || source.Version != version || source.dirName() != e.Name:
			deps.Log.Error("cannot read the copy of another node's journal; leaving it alone", "dir", e.Name, "err", err)
		default:
			k.resolve(source)
		}
	}
	return k, nil
}

func (s Source) dirName() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s/%d", s.Node, s.Namespace, s.Serial))
	return fmt.Sprintf("%x", sum[:12])
}

// Serve receives one copy from a node, until the stream ends.
func (k *Receiver) Serve(_ context.Context, from string, conn net.Conn) error {
	s := newStream(conn)
	var source Source
	frame, hello, err := s.receive()
	switch {
	case err != nil:
		return err
	case frame != frameSource || json.Unmarshal(hello.Data, &source) != nil || source.Version != version || source.Node != from:
		return errMalformed
	case !k.deps.Accepts(source) || !k.admit(source, conn):
		return fmt.Errorf("the journal of %s for %s: %w", from, source.Namespace, fabric.Denied)
	}
	defer k.resolve(source)
	dir, err := k.deps.Dir.Dir(source.dirName())
	if err == nil {
		err = disk.WriteFile(dir, sourceFile, hello.Data)
	}
	if err == nil {
		dir, err = dir.Dir(journalDir)
	}
	if err == nil {
		err = s.answer(frameSource)
	}
	if err == nil {
		err = k.receive(s, journal.NewCopy(dir))
	}
	k.deps.Log.Info("the stream of another node's journal has ended", "node", from, "namespace", source.Namespace, "err", err)
	return err
}

func (k *Receiver) admit(source Source, conn net.Conn) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, known := k.copies[source]; known || len(k.copies) >= maxCopies {
		return false
	}
	k.copies[source] = &keptCopy{stream: conn}
	return true
}

var errFull = errors.New("the copies of other nodes' journals have reached their limit")

func (k *Receiver) receive(s *stream, c *journal.Copy) error {
	defer func() {
		k.bytes.Add(-c.Size())
		c.Close()
	}()
	for {
		frame, piece, err := s.receive()
		switch {
		case err != nil:
		case frame == framePiece:
			before := c.Size()
			if err = c.Write(piece); k.bytes.Add(c.Size()-before) > k.deps.Limit {
				err = errFull
			}
		case frame == frameSync:
			if err = c.Sync(); err == nil {
				err = s.answer(frameSync)
			}
		default:
			err = errMalformed
		}
		if err != nil {
			return err
		}
	}
}

// resolve publishes or removes a copy whose stream has ended, in the background.
func (k *Receiver) resolve(source Source) {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := &keptCopy{}
	if k.copies[source] = c; k.ctx.Err() != nil {
		return
	}
	k.done.Go(func() {
		if !retry.Sleep(k.ctx, retryEvery) { // the node's request to record this copy may still be on its way
			return
		}
		for logged := ""; ; {
			err := k.publishOrRemove(source, c)
			if err == nil || k.ctx.Err() != nil {
				return
			}
			if fabric.CodeOf(err) != fabric.Locked && err.Error() != logged {
				logged = err.Error()
				k.deps.Log.Warn("cannot settle the copy of another node's journal; will retry",
					"node", source.Node, "namespace", source.Namespace, "err", err)
			}
			if !retry.Sleep(k.ctx, askEvery) {
				return
			}
		}
	})
}

func (k *Receiver) journalOf(source Source) (disk.Dir, error) {
	dir, err := k.deps.Dir.Dir(source.dirName())
	if err != nil {
		return nil, err
	}
	return dir.Dir(journalDir)
}

func (k *Receiver) publishOrRemove(source Source, c *keptCopy) error {
	c.busy.Lock()
	defer c.busy.Unlock()
	if c.gone {
		return nil
	}
	dir, err := k.journalOf(source)
	if err == nil {
		if err = k.deps.Publish(k.ctx, source, dir); err == nil {
			k.deps.Log.Info("published the journal of a lost node", "node", source.Node, "namespace", source.Namespace)
		}
	}
	if err != nil && fabric.CodeOf(err) != fabric.NotExist {
		return err
	}
	return k.remove(source, c)
}

// remove deletes a copy. The caller holds c.busy.
func (k *Receiver) remove(source Source, c *keptCopy) error {
	if err := errors.Join(k.deps.Dir.RemoveAll(source.dirName()), k.deps.Dir.Sync()); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.copies, source)
	c.gone = true
	return nil
}

// Purge ends the streams of a namespace, and removes its copies unless keep says otherwise. busy means that some are
// still in use, so that it must be called again.
func (k *Receiver) Purge(namespace string, keep func(journal disk.Dir) (bool, error)) (busy bool, err error) {
	idle := map[Source]*keptCopy{}
	k.mu.Lock()
	for source, c := range k.copies {
		switch {
		case source.Namespace != namespace:
		case c.stream != nil:
			c.stream.SetDeadline(time.Now()) // so that closing does not wait for the peer
			c.stream.Close()
			busy = true
		default:
			idle[source] = c
		}
	}
	k.mu.Unlock()
	for source, c := range idle {
		if !c.busy.TryLock() {
			busy = true
			continue
		}
		if !c.gone {
			err = errors.Join(err, k.purgeCopy(source, c, keep))
		}
		c.busy.Unlock()
	}
	return busy, err
}

func (k *Receiver) purgeCopy(source Source, c *keptCopy, keep func(journal disk.Dir) (bool, error)) error {
	dir, err := k.journalOf(source)
	if err != nil {
		return err
	}
	if kept, err := keep(dir); kept || err != nil {
		return err
	}
	return k.remove(source, c)
}

// Kept is a copy at this node.
type Kept struct {
	Source
	Orphaned bool // its stream has ended
}

// Copies lists the copies.
func (k *Receiver) Copies() (all []Kept) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for source, c := range k.copies {
		all = append(all, Kept{source, c.stream == nil})
	}
	slices.SortFunc(all, func(a, b Kept) int { return strings.Compare(a.Node+"/"+a.Namespace, b.Node+"/"+b.Namespace) })
	return all
}

// Close stops publishing. The copies stay for the next process.
func (k *Receiver) Close() {
	k.mu.Lock()
	k.stop()
	k.mu.Unlock()
	k.done.Wait()
}
