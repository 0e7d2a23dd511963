package sitecache

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// How long a peer is passed over. A run of failures doubles the time, since each new try costs a reader up to a second.
const (
	firstAvoid   = 2 * time.Second
	longestAvoid = time.Minute
	corruptAvoid = 10 * time.Minute
)

// peer is another node of the site.
type peer struct {
	site       *Site
	name, addr string
	share      share
	started    time.Time // by its own clock
	avoided    atomic.Pointer[avoidance]
}

type avoidance struct {
	why    error
	until  time.Time
	length time.Duration
}

// trouble returns why the peer is avoided, or nil.
func (p *peer) trouble(now time.Time) error {
	if a := p.avoided.Load(); a != nil && now.Before(a.until) {
		return a.why
	}
	return nil
}

// Avoid implements cache.Peer.
func (p *peer) Avoid(why error) {
	last, now, length := p.avoided.Load(), time.Now(), firstAvoid
	if last != nil && now.Sub(last.until) < longestAvoid {
		length = retry.Backoff{First: firstAvoid, Max: longestAvoid}.After(last.length)
	}
	if errors.Is(why, storage.ErrCorrupt) {
		length = corruptAvoid
	}
	if last != nil && now.Before(last.until) && (length != corruptAvoid || last.length == corruptAvoid) {
		return // other requests have failed for the same reason
	}
	if p.avoided.CompareAndSwap(last, &avoidance{why, now.Add(length), length}) {
		go p.site.deps.Log.Warn("avoiding a node of the site", "node", p.name, "for", length, "err", why) // the caller may hold a lock
	}
}

// namespacePeer implements cache.Peer.
type namespacePeer struct {
	*peer
	namespace uint64
}

var (
	errMissing = fmt.Errorf("the peer cannot provide the blob: %w", storage.ErrUnavailable)
	errStopped = errors.New("the caller has stopped")
)

// buffers hold one blob each.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Fetch implements cache.Peer.
func (p namespacePeer) Fetch(
	ctx context.Context, how transfer.Request, refs []storage.Ref, runs []cache.Run,
) iter.Seq2[storage.Blob, error] {
	switch {
	case runs == nil:
		return p.fetch(ctx, opFetch, how, refs, nil)
	case len(how.Bases) > 0:
		return p.fetch(ctx, opBases, how, refs, runs)
	}
	return p.fetch(ctx, opRuns, how, refs, runs)
}

func (p namespacePeer) fetch(
	ctx context.Context, op byte, how transfer.Request, refs []storage.Ref, runs []cache.Run,
) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		request := binary.BigEndian.AppendUint64([]byte{op}, p.namespace)
		request = binary.BigEndian.AppendUint16(append(request, byte(how.Class)), uint16(len(refs)))
		for _, ref := range refs {
			request = ref.Append(request)
		}
		for _, run := range runs {
			request = binary.BigEndian.AppendUint64(request, uint64(run))
		}
		if op == opBases {
			request = appendBases(request, how.Bases, refs)
		}
		if how.Queue != nil { // it may be queued at the peer, where a reader's own request would not be
			defer time.AfterFunc(waitingEvery, how.Queue.Queued).Stop()
		}
		err := p.exchange(ctx, request, refs, how.Handover, yield)
		if err == nil || errors.Is(err, errStopped) {
			return
		}
		if ctx.Err() == nil {
			p.Avoid(err)
		}
		yield(storage.Blob{}, fmt.Errorf("node %s: %w: %w", p.name, err, storage.ErrUnavailable))
	}
}

// exchange sends a fetch and reads the reply. If the peer has closed an old connection, it tries a new one.
func (p *peer) exchange(
	ctx context.Context, request []byte, refs []storage.Ref, handover *bufpool.Handover, yield func(storage.Blob, error) bool,
) error {
	for tries := 1; ; tries++ {
		c, used, err := p.site.conns.get(ctx, p.addr)
		if err != nil {
			return err
		}
		stop := context.AfterFunc(ctx, c.abort)
		frames := 0
		if err = c.send(request); err == nil {
			frames, err = readReply(c, refs, handover, yield)
		}
		if !stop() {
			return ctx.Err()
		}
		p.site.conns.release(c, err)
		if err == nil || !used || frames > 0 || tries > 1 || errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// readReply yields the blobs of a reply, and counts its frames.
func readReply(c *conn, refs []storage.Ref, handover *bufpool.Handover, yield func(storage.Blob, error) bool) (frames int, err error) {
	var p [frameHeadLen]byte
	for seen := make([]bool, len(refs)); ; {
		if err := c.receive(p[:]); err != nil {
			return frames, err
		}
		frames++
		h := decodeFrameHead(p[:])
		switch {
		case h.frame == frameEnd:
			return frames, nil
		case h.frame == frameWaiting:
			continue
		case h.frame != frameBlob && h.frame != frameMissing, h.index >= len(refs), seen[h.index], h.length > int(refs[h.index].Len)+maxTag:
			return frames, fmt.Errorf("malformed reply: %w", storage.ErrCorrupt)
		}
		b, problem := storage.Blob{Ref: refs[h.index], Kind: h.kind, Form: storage.Raw}, errMissing
		var buf *[]byte
		if seen[h.index] = true; h.frame == frameBlob {
			buf = bufpool.Get(h.length)
			b.Data, problem = *buf, nil
			if err := c.receive(b.Data); err != nil {
				return frames, err
			}
		}
		if !handover.Offer(buf, func() bool { return yield(b, problem) }) {
			return frames, errStopped
		}
	}
}
