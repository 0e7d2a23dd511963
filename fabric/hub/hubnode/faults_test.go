package hubnode

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/testenv"
)

// faultyStore is MinIO behind a proxy, where a fault may take the requests for packs.
type faultyStore struct {
	*harness.MinIO
	t           *testing.T
	proxy       http.Handler
	fault       atomic.Pointer[http.HandlerFunc]
	credentials string // file
}

func newFaultyStore(t *testing.T) (*faultyStore, config.Hub) {
	if testing.Short() {
		t.Skip("starts MinIO")
	}
	s := &faultyStore{MinIO: harness.OpenMinIO(t), t: t, credentials: filepath.Join(t.TempDir(), "s3")}
	to, err := url.Parse(s.Endpoint)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.ErrorLog, s.proxy = log.New(io.Discard, "", 0), proxy
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := s.fault.Load(); f != nil && strings.Contains(r.URL.Path, "/main-") {
			(*f)(w, r)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	s.setSecret(s.Secret)
	return s, hubOn(t, "kind = \"s3\"\nendpoint = %q\nbucket = %q\ncredentials = %q", front.URL, s.Bucket, s.credentials)
}

func (s *faultyStore) set(f http.HandlerFunc) { s.fault.Store(&f) }

func (s *faultyStore) setSecret(secret string) {
	must(s.t, os.WriteFile(s.credentials, []byte(s.Access+"\n"+secret), 0o600))
}

// refuse answers with an error of S3; with lie, after MinIO has carried out the request.
func (s *faultyStore) refuse(status int, code string, lie bool) {
	s.set(func(w http.ResponseWriter, r *http.Request) {
		if lie {
			s.proxy.ServeHTTP(httptest.NewRecorder(), r)
		}
		io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	})
}

// tripwire is an empty reader that calls itself.
type tripwire func()

func (f tripwire) Read([]byte) (int, error) { f(); return 0, io.EOF }

// killMidway kills MinIO when half of an upload has passed; restart waits for that.
func (s *faultyStore) killMidway() (restart func()) {
	dead := make(chan struct{})
	kill := tripwire(sync.OnceFunc(func() { s.Kill(); close(dead) }))
	s.set(func(w http.ResponseWriter, r *http.Request) {
		r.Body = io.NopCloser(io.MultiReader(io.LimitReader(r.Body, r.ContentLength/2), kill, r.Body))
		s.proxy.ServeHTTP(w, r)
	})
	return func() { <-dead; must(s.t, s.Start(s.t.Context())) }
}

// spoil changes the body of the nth answer from now.
func (s *faultyStore) spoil(n int64, change func(body []byte) []byte) (happened func() bool) {
	var count atomic.Int64
	s.set(func(w http.ResponseWriter, r *http.Request) {
		got := httptest.NewRecorder()
		s.proxy.ServeHTTP(got, r)
		body := got.Body.Bytes()
		if count.Add(1) == n {
			body = change(body)
		}
		maps.Copy(w.Header(), got.Header())
		w.WriteHeader(got.Code)
		w.Write(body)
	})
	return func() bool { return count.Load() >= n }
}

// A file is written under each fault. Status names bucket, key and remedy; without a restart the file is
// stored once the fault is over. Then they are read cold, through damaged answers, without an error.
func TestBucketFaults(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, cfg := newFaultyStore(t)
	o := operate(t, cfg)
	fs := o.cold()
	mend := func() {}
	faults := []struct {
		name, advice string
		begin        func()
	}{
		{"storm", "check the store", func() { s.refuse(503, "SlowDown", false) }},
		{"lost answers", "check the store", func() { s.refuse(500, "InternalError", true) }},
		{"full", "make room", func() { s.refuse(507, "XMinioStorageFull", false) }},
		{"credentials", "renew the credentials", func() { s.setSecret("withdrawn"); mend = func() { s.setSecret(s.Secret) } }},
		{"killed", "check the store", func() { mend = s.killMidway() }},
	}
	for i, f := range faults {
		f.begin()
		ino := write(t, fs, fs.Root(), f.name, noise(uint64(i), 600_000))
		eventually(t, "status tells of "+f.name, func() bool {
			told := o.hub.Requests().Fault
			return strings.Contains(told, s.Bucket+"/main-") && strings.Contains(told, f.advice)
		})
		if f.name == "full" {
			brief, cancel := context.WithTimeout(t.Context(), time.Second)
			err := fs.Sync(brief, ino)
			if err == nil || brief.Err() == nil {
				t.Errorf("fsync does not wait for room: %v", err)
			}
			cancel()
		}
		mend()
		s.fault.Store(nil)
		eventually(t, "fsync succeeds after "+f.name, func() bool { return fs.Sync(t.Context(), ino) == nil })
	}
	o.stop()
	o = operate(t, cfg)
	for i, f := range faults {
		fs := o.cold() // one spoke for all would fetch the later files ahead
		change := func(p []byte) []byte { return p[:len(p)/2] }
		if i%2 == 0 {
			change = func(p []byte) []byte { return bytes.Repeat([]byte{1}, len(p)) }
		}
		happened := s.spoil(int64(1+i/2%2), change) // of nodes, or of chunks
		if has(t, fs, f.name, noise(uint64(i), 600_000)); !happened() {
			t.Errorf("%s was not read from the bucket", f.name)
		}
	}
	if found, err := o.admin.Fsck(t.Context(), admin.Fsck{}); err != nil || len(found) > 0 {
		t.Error(found, err)
	}
}
