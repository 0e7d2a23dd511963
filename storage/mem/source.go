package mem

import (
	"context"
	"crypto/md5"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// sourcePage is the length of a Source's pages. It is short, so that tests need few objects for many pages.
const sourcePage = 3

// Source implements storage.Source. The zero Source is empty.
type Source struct {
	mu      sync.Mutex // guards the fields below
	objects map[string]sourceObject
	read    int64
}

type sourceObject struct {
	storage.SourceObject
	body string
}

// Put makes or replaces an object.
func (s *Source) Put(key, body string, modified time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.objects == nil {
		s.objects = map[string]sourceObject{}
	}
	etag := fmt.Sprintf("%x", md5.Sum([]byte(body)))
	s.objects[key] = sourceObject{storage.SourceObject{Key: key, ETag: etag, Size: int64(len(body)), Modified: modified}, body}
}

// Delete removes objects.
func (s *Source) Delete(keys ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		delete(s.objects, key)
	}
}

// BytesRead returns how many bytes Get has returned.
func (s *Source) BytesRead() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.read
}

// List implements storage.Source.
func (s *Source) List(_ context.Context, prefix, after string) (page []storage.SourceObject, more bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		if key <= after || !strings.HasPrefix(key, prefix) {
			continue
		}
		if len(page) == sourcePage {
			return page, true, nil
		}
		page = append(page, s.objects[key].SourceObject)
	}
	return page, false, nil
}

// Get implements storage.Source.
func (s *Source) Get(_ context.Context, key, etag string, off int64, p []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.objects[key]
	if o.ETag != etag {
		return fmt.Errorf("%s: %w", key, storage.ErrChanged)
	}
	s.read += int64(copy(p, o.body[off:]))
	return nil
}
