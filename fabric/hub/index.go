package hub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// Index registers packs and locates blobs: it is the part of the committed state that storage/pack needs. It reads at
// any node, but logs only through the leader.
type Index struct {
	log   Log
	state State
	wall  func() time.Time
}

var _ pack.Index = (*Index)(nil)

// NewIndex returns the index of a namespace's state. Create it first, then the pack.Store, then the Namespace.
func NewIndex(log Log, state State, wall func() time.Time) *Index {
	return &Index{log: log, state: state, wall: wall}
}

// Begin implements pack.Index. Keys are unique by construction, so one that already exists means that our own proposal
// was applied twice.
func (x *Index) Begin(ctx context.Context, key string) error {
	code, err := x.propose(ctx, &namespace.PackBegin{Key: key})
	if err != nil || code == fabric.OK || code == fabric.Exist {
		return err
	}
	return fmt.Errorf("register pack %s: %w: %w", key, storage.ErrInvalid, code)
}

// End implements pack.Index.
func (x *Index) End(ctx context.Context, key string, size int64, entries []pack.Entry) error {
	op := &namespace.PackEnd{Key: key, Size: size, Entries: make([]namespace.PackEntry, len(entries))}
	for i, e := range entries {
		op.Entries[i] = namespace.PackEntry{Ref: e.Ref, Kind: e.Kind, Form: e.Form, Off: e.Off, Len: e.Len,
			Sum: e.Sum, Children: e.Children, For: fabric.SessionID(e.Owner)}
	}
	code, err := x.propose(ctx, op)
	if err != nil || code == fabric.OK {
		return err
	}
	if code == fabric.NotExist { // the upload took so long that the collector gave the pack up
		return fmt.Errorf("index pack %s: upload took too long: %w", key, storage.ErrUnavailable)
	}
	return fmt.Errorf("index pack %s: %w: %w", key, storage.ErrInvalid, code)
}

// Locate implements pack.Index.
func (x *Index) Locate(_ context.Context, refs []storage.Ref, dst []pack.Location) ([]pack.Location, error) {
	v, done := x.state.View()
	defer done()
	dst = slices.Grow(dst, len(refs))
	for l := range namespace.LocateAll(v, refs) {
		dst = append(dst, pack.Location(l))
	}
	return dst, nil
}

func (x *Index) propose(ctx context.Context, op namespace.Op) (fabric.Code, error) {
	res, err := group.Propose(ctx, x.log, x.wall(), op)
	switch {
	case err == nil:
		return res[0].Code, nil
	case errors.Is(err, fabric.Unavailable):
		return 0, fmt.Errorf("%w: %w", storage.ErrUnavailable, err)
	}
	return 0, fmt.Errorf("%w: %w", storage.ErrInvalid, err)
}
