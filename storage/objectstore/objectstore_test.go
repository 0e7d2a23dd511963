package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/storagetest"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// store is a Client in memory. Like Azure it cannot start a listing at a key, and it has pages of two objects.
type store struct {
	direct.Signer // nil
	mu            sync.Mutex
	objects       map[string][]byte
	lists         int
	order         func(a, b string) int
}

func newStore() *store { return &store{objects: map[string][]byte{}, order: strings.Compare} }

func (s *store) Name() string { return "test://bucket" }

func (s *store) Create(_ context.Context, key string, body []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.objects[key]; ok {
		return &Refusal{Status: http.StatusPreconditionFailed}
	}
	s.objects[key] = slices.Clone(body)
	return nil
}

func (s *store) get(key string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if body, ok := s.objects[key]; ok {
		return body, nil
	}
	return nil, &Refusal{Status: http.StatusNotFound}
}

func (s *store) Read(_ context.Context, key, _ string, off, n int64) (Part, error) {
	body, err := s.get(key)
	if err != nil {
		return Part{}, err
	}
	end := min(off+n, int64(len(body)))
	return Part{io.NopCloser(bytes.NewReader(body[off:end])), fmt.Sprintf("bytes %d-%d/%d", off, end-1, len(body)), end - off, string(body)}, nil
}

func (s *store) Size(_ context.Context, key string) (int64, error) {
	body, err := s.get(key)
	return int64(len(body)), err
}

func (s *store) Delete(_ context.Context, key string) error {
	_, err := s.get(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, key)
	return err
}

func (s *store) List(_ context.Context, prefix, _, token string) (page storage.Page, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lists++
	for _, key := range slices.SortedFunc(maps.Keys(s.objects), s.order) {
		if !strings.HasPrefix(key, prefix) || token != "" && s.order(key, token) < 0 {
			continue
		}
		if len(page.Objects) == 2 {
			page.Ending, page.Token = storage.Truncated, key
			return page, nil
		}
		page.Objects = append(page.Objects, storage.SourceObject{Key: key, Size: int64(len(s.objects[key]))})
	}
	page.Ending = storage.LastPage
	return page, nil
}

// shaky loses the answer to each first write, and in turn stalls a read, cuts one short and serves one.
type shaky struct {
	*store
	reads int
}

func (s *shaky) Create(ctx context.Context, key string, body []byte) error {
	if err := s.store.Create(ctx, key, body); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

func (s *shaky) Read(ctx context.Context, key, version string, off, n int64) (Part, error) {
	part, err := s.store.Read(ctx, key, version, off, n)
	switch s.reads++; s.reads % 3 {
	case 1:
		<-ctx.Done()
		return Part{}, ctx.Err()
	case 2:
		part.Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))
	}
	return part, err
}

func TestBucket(t *testing.T) {
	storagetest.Bucket(t, func(*testing.T) storage.Bucket { return NewBucket(newStore(), "/pre/fix/") })
}

func TestLostAnswersAndStallsAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, got := NewBucket(&shaky{store: newStore()}, ""), make([]byte, 3)
		if err := errors.Join(b.Put(t.Context(), "k", []byte("first")), b.Get(t.Context(), "k", 2, got)); err != nil || string(got) != "rst" {
			t.Errorf("got %q, %v", got, err)
		}
		if err := b.Put(t.Context(), "k", []byte("other")); !errors.Is(err, storage.ErrExist) {
			t.Errorf("other bytes: %v", err)
		}
	})
}

func TestSourceListsEachPageOnce(t *testing.T) {
	s := newStore()
	for i := range 20 {
		s.objects[fmt.Sprintf("p/%02d", i)] = nil
	}
	source, after, seen := NewSource(s), "p/04", 0 // as after a restart
	for more := true; more; {
		var page []storage.SourceObject
		var err error
		if page, more, err = source.List(t.Context(), "p/", after); err != nil {
			t.Fatal(err)
		}
		after, seen = page[len(page)-1].Key, seen+len(page)
	}
	if seen != 15 || s.lists != 10 {
		t.Errorf("%d objects in %d requests, want 15 in 10", seen, s.lists)
	}
}

func TestAListingOutOfOrderIsRefused(t *testing.T) {
	s := newStore()
	s.objects = map[string][]byte{"a/b": nil, "a/c": nil, "a-b": nil}
	s.order = func(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) }
	if _, _, err := NewSource(s).List(t.Context(), "", "a/c"); !errors.Is(err, storage.ErrInvalid) {
		t.Errorf("got %v; the object a-b would be left out", err)
	}
}

func TestSourceDoesNotTrustTheStoreWithVersions(t *testing.T) {
	s := newStore()
	s.objects["k"] = []byte("new")
	for key, version := range map[string]string{"k": "old", "gone": "new"} {
		if err := NewSource(s).Get(t.Context(), key, version, 0, make([]byte, 3)); !errors.Is(err, storage.ErrChanged) {
			t.Errorf("%s: %v", key, err)
		}
	}
}
