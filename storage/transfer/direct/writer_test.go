package direct

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/hedge"
	"github.com/spokefs/spokefs/storage"
)

// numberedPacks is a Registry whose keys count from 1.
type numberedPacks struct {
	begun atomic.Int64
	ended []string
}

func (r *numberedPacks) Begin(context.Context) (Pack, error) {
	return Pack{Key: fmt.Sprint(r.begun.Add(1)), Checksum: CRC32C}, nil
}

func (r *numberedPacks) Sign(_ context.Context, o Object) (Upload, error) {
	return Upload{URL: URL("http://bucket.test/" + o.Key)}, nil
}

func (r *numberedPacks) End(_ context.Context, key string, _ int64) error {
	r.ended = append(r.ended, key)
	return nil
}

func TestASlowPackIsWrittenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const usual = 400 * time.Millisecond
		slow := fmt.Sprint(hedge.Cost + 1)
		b := newTestBucket(t, func(w io.Writer, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if r.URL.Path != "/"+slow {
				time.Sleep(usual)
				io.WriteString(w, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
			}
		})
		deps := b.deps
		deps.Build = func(chunks []storage.Blob) [][]byte { return [][]byte{chunks[0].Data} }
		w, hub := NewWriter(deps), &numberedPacks{}
		defer w.Close()

		const puts = hedge.Cost + 2
		for i := range puts {
			began := time.Now()
			if stored := w.Put(t.Context(), hub, []storage.Blob{{Data: make([]byte, 1000)}}); !stored || time.Since(began) > 3*usual {
				t.Errorf("Put %d: stored is %t after %v", i, stored, time.Since(began))
			}
		}
		if hub.begun.Load() != puts+1 || len(hub.ended) != puts || slices.Contains(hub.ended, slow) || w.Stats().Failed != 0 {
			t.Errorf("%d packs were begun, and these were finished: %v; %+v", hub.begun.Load(), hub.ended, w.Stats())
		}
	})
}
