package storagetest

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/storage"
)

// Replies are the bodies of a store's replies to listings.
type Replies struct {
	ContentType string
	// Whole has replies that are a whole listing, with the keys that they list.
	Whole map[string]string
	// Cut has replies that are none, in addition to those that are none in any protocol.
	Cut []string
}

// Listings checks that the clients of a store believe only whole listings. Their server gives each request the same reply.
func Listings(t *testing.T, replies Replies, open func(url string) (storage.Bucket, storage.Source)) {
	cut := append([]string{"", "\n", "{}", "null", `{"error":{"code":503}}`, `<?xml version="1.0"?>`,
		"<html><body><h1>Sign in</h1></body></html>", "<Error><Code>InternalError</Code></Error>"}, replies.Cut...)
	for whole := range replies.Whole {
		for end := range len(whole) {
			if end == len(whole)-1 || end == len(whole)/2 || strings.ContainsRune(">},", rune(whole[max(end-1, 0)])) {
				cut = append(cut, whole[:end])
			}
		}
	}
	var checks sync.WaitGroup // clients pause before they try again
	check := func(reply string, judge func(keys string, err error)) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", replies.ContentType)
			io.WriteString(w, reply)
		}))
		t.Cleanup(server.Close)
		bucket, source := open(server.URL)
		checks.Go(func() { judge(keysOfBucket(t, bucket)) })
		checks.Go(func() { judge(keysOfSource(t, source)) })
	}
	for reply, want := range replies.Whole {
		check(reply, func(keys string, err error) {
			if keys != want || err != nil {
				t.Errorf("the reply %q lists %q: %v", reply, keys, err)
			}
		})
	}
	for _, reply := range cut {
		check(reply, func(keys string, err error) {
			if !errors.Is(err, storage.ErrUnavailable) {
				t.Errorf("the reply %q lists %q: %v", reply, keys, err)
			}
		})
	}
	checks.Wait()
}

// maxListed ends a listing that a faulty client would continue for ever.
const maxListed = 10_000

func keysOfBucket(t *testing.T, b storage.Bucket) (string, error) {
	var keys []string
	for o, err := range b.List(t.Context(), "", "") {
		if err != nil || len(keys) > maxListed {
			return strings.Join(keys, " "), err
		}
		keys = append(keys, o.Key)
	}
	return strings.Join(keys, " "), nil
}

func keysOfSource(t *testing.T, s storage.Source) (string, error) {
	var keys []string
	for after := ""; ; after = keys[len(keys)-1] {
		page, more, err := s.List(t.Context(), "", after)
		for _, o := range page {
			keys = append(keys, o.Key)
		}
		if err != nil || !more || len(keys) > maxListed {
			return strings.Join(keys, " "), err
		}
	}
}
