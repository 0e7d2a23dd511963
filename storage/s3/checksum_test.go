package s3

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// checksumStore is a store that treats a CRC32C in one of the ways that real ones do.
type checksumStore struct {
	crc    string // "echoes", "ignores" or "refuses"
	damage bool   // the next body changes on its way

	mu      sync.Mutex
	objects map[string][]byte
	puts    []string // the checksum of each PUT
}

func (s *checksumStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch crc := r.Header.Get("X-Amz-Checksum-Crc32c"); {
	case r.Method == http.MethodDelete:
		delete(s.objects, r.URL.Path)
	case r.Method != http.MethodPut:
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(s.objects[r.URL.Path]))
	case crc == "" && r.Header.Get("Content-Md5") != "":
		s.puts, s.objects[r.URL.Path] = append(s.puts, "md5"), body
	case s.crc == "refuses":
		s.puts = append(s.puts, "crc")
		w.WriteHeader(http.StatusNotImplemented)
	default:
		if s.damage {
			body[0], s.damage = body[0]+1, false
		}
		s.puts, s.objects[r.URL.Path] = append(s.puts, "crc"), body
		if s.crc == "echoes" {
			w.Header().Set("X-Amz-Checksum-Crc32c", crc)
		}
	}
}

func TestEveryPutIsVerified(t *testing.T) {
	for _, c := range []struct {
		store *checksumStore
		want  []string
	}{
		{&checksumStore{crc: "echoes"}, []string{"crc", "crc", "md5"}},
		{&checksumStore{crc: "ignores"}, []string{"crc", "md5", "md5"}},
		{&checksumStore{crc: "ignores", damage: true}, []string{"crc", "md5", "md5", "md5"}},
		{&checksumStore{crc: "refuses"}, []string{"crc", "md5", "md5", "md5"}},
	} {
		c.store.objects = map[string][]byte{}
		server := httptest.NewServer(c.store)
		defer server.Close()
		b, err := New(t.Context(), Config{Endpoint: server.URL, Bucket: "b", AccessKey: "a", Secret: "s"})
		if err != nil {
			t.Fatal(err)
		}
		large := make([]byte, minCRC)
		for i, body := range [][]byte{large, large, []byte("small")} {
			key := string(rune('a' + i))
			err := b.Put(t.Context(), key, body)
			if errors.Is(err, errDamagedPut) && errors.Is(err, storage.ErrUnavailable) && c.store.objects["/b/"+key] == nil {
				err = b.Put(t.Context(), key, body)
			}
			if err != nil || !bytes.Equal(c.store.objects["/b/"+key], body) {
				t.Errorf("a store that %s: object %s: %v", c.store.crc, key, err)
			}
		}
		if !slices.Equal(c.store.puts, c.want) {
			t.Errorf("a store that %s got %v, want %v", c.store.crc, c.store.puts, c.want)
		}
	}
}
