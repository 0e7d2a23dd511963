package planfs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
)

// Limits, for all portals of a node together. One user may take half of the files and bytes, and the
// oldest submitted files make room for new ones.
const (
	maxDrafts      = 2048
	maxDraftBytes  = 8 * plan.MaxBytes
	maxSubmissions = 4
	submitTimeout  = 10 * time.Minute
	draftLifetime  = 15 * time.Minute // since the last change
)

var errNoRoom = &fabric.Error{Op: "plan", Code: fabric.NoSpace, Err: errors.New("too many plans are being written at once")}

type draftKey struct{ portal, name string }

// draft is a plan file together with its result file.
type draft struct {
	draftKey
	ino      fabric.Ino
	cookie   fabric.Cookie
	owner    fabric.Cred
	base     fabric.Ino // see plan.Document.Base
	verifier uint64     // of an exclusive NFS create
	changed  fabric.Time
	expiry   *time.Timer
	call     *call // nil for a plan file

	text    []byte
	attempt *attempt // of the present text; nil if it has not been synced
	refused error    // why a write failed; the text is unusable until it is truncated to nothing
	result  []byte
}

// attempt is one submission. Syncing the same text again joins it instead of submitting twice.
type attempt struct {
	done chan struct{}
	err  error // valid once done is closed
}

func (a *attempt) finished() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// removable reports whether the draft has served its purpose, or is a call that has not begun.
func (d *draft) removable() bool {
	if d.call != nil && d.attempt == nil {
		return len(d.text) == 0
	}
	return d.attempt != nil && d.attempt.finished() && !errors.Is(d.attempt.err, plan.ErrIncomplete)
}

// tickLocked returns a time later than any before, so that NFS clients notice every change.
func (s *Portals) tickLocked() fabric.Time {
	s.clock = max(s.clock+1, fabric.Time(time.Now().UnixNano()))
	return s.clock
}

func (s *Portals) touchLocked(d *draft) {
	d.changed = s.tickLocked()
	d.expiry.Reset(draftLifetime)
}

func (s *Portals) createLocked(key draftKey, who fabric.Cred, verifier uint64) (*draft, error) {
	if !s.makeRoomLocked(who.UID, 1, 0, nil) {
		return nil, errNoRoom
	}
	s.serial++
	d := &draft{
		draftKey: draftKey{key.portal, strings.Clone(key.name)}, ino: firstFileIno + fabric.Ino(s.serial%(1<<30))*2, verifier: verifier,
		owner: fabric.Cred{UID: who.UID, GID: who.GID, Groups: slices.Clone(who.Groups), Permit: who.Permit}, changed: s.tickLocked(),
	}
	d.cookie, s.dirTime = fabric.Cookie(d.changed), d.changed
	d.expiry = time.AfterFunc(draftLifetime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.removeLocked(d)
	})
	s.drafts[d.ino], s.names[d.draftKey] = d, d
	return d, nil
}

func (s *Portals) removeLocked(d *draft) {
	if s.drafts[d.ino] != d {
		return
	}
	d.expiry.Stop()
	delete(s.drafts, d.ino)
	delete(s.names, d.draftKey)
	if d.call != nil {
		delete(s.calls, callKey(d.portal, d.owner.UID, d.call.key))
	}
	d.text, s.dirTime = nil, s.tickLocked()
}

// makeRoomLocked reports whether a user may add files and bytes, after removing submitted drafts other
// than spare if necessary.
func (s *Portals) makeRoomLocked(uid uint32, files, bytes int, spare *draft) bool {
	for {
		allFiles, allBytes, ownFiles, ownBytes := files, bytes, files, bytes
		var oldest, oldestOwn *draft
		for _, d := range s.drafts {
			own, removable := d.owner.UID == uid, d != spare && d.removable()
			allFiles, allBytes = allFiles+1, allBytes+len(d.text)
			if own {
				ownFiles, ownBytes = ownFiles+1, ownBytes+len(d.text)
			}
			if removable && (oldest == nil || d.changed < oldest.changed) {
				oldest = d
			}
			if removable && own && (oldestOwn == nil || d.changed < oldestOwn.changed) {
				oldestOwn = d
			}
		}
		if ownFiles > maxDrafts/2 || ownBytes > maxDraftBytes/2 {
			oldest = oldestOwn
		} else if allFiles <= maxDrafts && allBytes <= maxDraftBytes {
			return true
		}
		if oldest == nil {
			return false
		}
		s.removeLocked(oldest)
	}
}

// resizeLocked prepares the text for a change and gives it a new size.
func (s *Portals) resizeLocked(d *draft, size int64) error {
	switch {
	case size == 0:
		d.text, d.refused = nil, nil
	case d.refused != nil:
		return d.refused
	case size > plan.MaxBytes:
		d.refused = plan.ErrTooBig
	case int(size) > len(d.text) && !s.makeRoomLocked(d.owner.UID, 0, int(size)-len(d.text), d):
		d.refused = errNoRoom
	default:
		if d.attempt != nil && !d.attempt.finished() {
			d.text = bytes.Clone(d.text) // the submission is still reading the old text
		}
		d.text = append(d.text, make([]byte, max(0, int(size)-len(d.text)))...)[:size]
	}
	d.attempt, d.result = nil, nil
	if d.refused != nil {
		d.text, d.result = nil, encodeResult(nil, d.refused)
	}
	s.touchLocked(d)
	return d.refused
}

func (s *Portals) writeLocked(d *draft, p []byte, off int64) error {
	if off < 0 {
		return fabric.Invalid
	}
	end := min(off, plan.MaxBytes) + int64(len(p))
	if len(p) == 0 || end <= int64(len(d.text)) && bytes.Equal(d.text[off:end], p) {
		return nil // a retransmitted NFS write must not submit the plan again
	}
	if err := s.resizeLocked(d, max(end, int64(len(d.text)))); err != nil {
		return err
	}
	copy(d.text[off:], p)
	return nil
}

// sync submits the draft unless its present text has been submitted, and returns the outcome. The
// submission outlives ctx, so that a request that times out and is sent again makes progress.
func (s *Portals) sync(ctx context.Context, d *draft, who fabric.Cred) error {
	s.mu.Lock()
	if d.attempt == nil && d.refused == nil {
		d.attempt = &attempt{done: make(chan struct{})}
		go s.run(d, d.attempt, d.text)
	}
	a, refused := d.attempt, d.refused
	s.mu.Unlock()
	if a == nil {
		return refused
	}
	select {
	case <-a.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	if who.Commit == fabric.CommitReply && errors.Is(a.err, plan.ErrIncomplete) {
		return nil // NFS has no close, and clients sync in the middle of a file
	}
	return a.err
}

func (d *draft) reader() *plan.Reader {
	return &plan.Reader{Portal: d.portal, Dir: d.base, Who: d.owner}
}

// inTurn runs a request once fewer than maxSubmissions others are running.
func (s *Portals) inTurn(ctx context.Context, request func(context.Context) (any, error)) (any, error) {
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, submitTimeout)
	defer cancel()
	return request(ctx)
}

// submit submits the text of a plan. job is its name if it has none.
func (s *Portals) submit(ctx context.Context, r *plan.Reader, text []byte, job string) (any, error) {
	doc, err := plan.Parse(text, job)
	if err != nil {
		return nil, err
	}
	return s.prefetcher.Submit(ctx, r, doc)
}

func (s *Portals) run(d *draft, a *attempt, text []byte) {
	result, err := s.inTurn(s.ctx, func(ctx context.Context) (any, error) { return s.submit(ctx, d.reader(), text, d.name) })
	switch fabric.CodeOf(err) {
	case fabric.Canceled, fabric.Unavailable, fabric.Held, fabric.Stale:
		// Clients retry on these codes, and would get the same answer for ever.
		err = &fabric.Error{Op: "plan", Code: fabric.Unknown, Err: errors.New(err.Error())}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	a.err = err
	close(a.done)
	if d.attempt == a && s.drafts[d.ino] == d {
		d.result = encodeResult(result, err)
		s.touchLocked(d)
	}
}

func encodeResult(v any, err error) []byte {
	if err != nil {
		v = map[string]string{"error": err.Error()}
	}
	text, _ := json.Marshal(v) // none of the types can fail
	return append(text, '\n')
}
