package objectstore

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/spokefs/spokefs/storage"
)

// Source implements storage.Source.
type Source struct {
	client Client

	mu sync.Mutex // guards listings
	// listings has, by prefix, where an unfinished listing goes on. Azure cannot start one at a key, so each page would
	// otherwise cost all the pages before it.
	listings map[string]cursor
}

// NewSource returns a client's bucket as a source of imports.
func NewSource(c Client) *Source { return &Source{client: c, listings: map[string]cursor{}} }

// List implements storage.Source.
func (s *Source) List(ctx context.Context, prefix, after string) (page []storage.SourceObject, more bool, err error) {
	s.mu.Lock()
	at, ok := s.listings[prefix]
	delete(s.listings, prefix)
	s.mu.Unlock()
	if !ok || at.last != after {
		at = cursor{After: after}
	}
	for len(page) == 0 && !at.Whole {
		if page, err = list(ctx, s.client, prefix, &at); err != nil {
			return nil, false, err
		}
	}
	if !at.Whole {
		s.mu.Lock()
		s.listings[prefix] = at
		s.mu.Unlock()
	}
	return page, !at.Whole, nil
}

// Get implements storage.Source.
func (s *Source) Get(ctx context.Context, key, etag string, off int64, p []byte) error {
	err := read(ctx, s.client, key, etag, off, p)
	if r, ok := errors.AsType[*Refusal](err); ok && r.Kind == nil {
		switch r.Status {
		case http.StatusNotFound, http.StatusPreconditionFailed, http.StatusRequestedRangeNotSatisfiable:
			return fmt.Errorf("get %s/%s: %w", s.client.Name(), key, storage.ErrChanged)
		}
	}
	return err
}
