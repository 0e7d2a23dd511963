package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/plain"
)

// mockStore serves the bucket "data" at store.test, and differs from AWS as docs/operate/bucket.md lists.
type mockStore struct {
	pathStatus     int // the answer to a path-style request, if that is refused
	pathCode       string
	ignoresHost    bool
	conflictsOnce  bool // the next conditional PUT gets 409
	comparesQuotes bool
	lacksHeaders   bool // CRC32C and conditional deletes get 501
	denies         bool // everything in "data"

	mu      sync.Mutex
	objects map[string][]byte // by bucket and key
}

func (s *mockStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	refuse := func(status int, code string) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
	path, virtual := r.URL.Path, r.Host == "data.store.test" && !s.ignoresHost
	if virtual {
		path = "/data" + path
	}
	old, exists := s.objects[path]
	etag, ifMatch := fmt.Sprintf("%x", md5.Sum(old)), r.Header.Get("If-Match")
	if !s.comparesQuotes {
		ifMatch = strings.Trim(ifMatch, `"`)
	}
	switch reads := r.Method == http.MethodGet || r.Method == http.MethodHead; {
	case !virtual && s.pathStatus != 0:
		refuse(s.pathStatus, s.pathCode)
	case s.denies && strings.HasPrefix(path, "/data"):
		refuse(http.StatusForbidden, "AccessDenied")
	case path == "/":
		io.WriteString(w, "<ListAllMyBucketsResult/>")
	case r.URL.Query().Has("list-type"):
		io.WriteString(w, "<ListBucketResult><Name>data</Name></ListBucketResult>")
	case reads && !exists:
		refuse(http.StatusNotFound, "NoSuchKey")
	case reads:
		w.Header().Set("ETag", `"`+etag+`"`)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(old))
	case s.lacksHeaders && (r.Header.Get("X-Amz-Checksum-Crc32c") != "" || r.Method == http.MethodDelete && ifMatch != ""):
		refuse(http.StatusNotImplemented, "NotImplemented")
	case s.conflictsOnce:
		s.conflictsOnce = false
		refuse(http.StatusConflict, "ConditionalRequestConflict")
	case exists && r.Header.Get("If-None-Match") == "*", ifMatch != "" && ifMatch != etag:
		refuse(http.StatusPreconditionFailed, "PreconditionFailed")
	case r.Method == http.MethodDelete:
		delete(s.objects, path)
	default:
		s.objects[path] = body
	}
}

// start returns a client that reaches the store under any host name, and a function that opens its bucket.
func (s *mockStore) start(t *testing.T) (*http.Client, func(addressing string) *Bucket) {
	s.objects = map[string][]byte{}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	web := &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}}}
	return web, func(addressing string) *Bucket {
		b, err := New(t.Context(), Config{Endpoint: "http://store.test", Bucket: "data", AccessKey: "a", Secret: "s", Addressing: addressing})
		if err != nil {
			t.Fatal(err)
		}
		b.client = s3.New(b.client.Options(), func(o *s3.Options) { o.HTTPClient = web })
		return b
	}
}

func TestStoresThatDifferFromAWS(t *testing.T) {
	for name, store := range map[string]*mockStore{
		"CoreWeave":       {pathStatus: 400, pathCode: "PathStyleRequestNotAllowed", conflictsOnce: true},
		"Alibaba":         {pathStatus: 403, pathCode: "SecondLevelDomainForbidden"},
		"another refusal": {pathStatus: 400, pathCode: "InvalidRequest"},
		"OCI":             {ignoresHost: true},
		"R2":              {lacksHeaders: true},
		"Ceph":            {comparesQuotes: true},
	} {
		t.Run(name, func(t *testing.T) {
			want := func(what string, err, want error) {
				t.Helper()
				if !errors.Is(err, want) {
					t.Fatalf("%s: got %v, want %v", what, err, want)
				}
			}
			web, open := store.start(t)
			hub, ctx, pack := open(""), t.Context(), make([]byte, minCRC)
			_, err := hub.Size(ctx, "pack")
			want("a HEAD as the first request", err, storage.ErrNotExist)
			want("a PUT as the first request", open("").Put(ctx, "pack", pack), nil)
			want("a second PUT", hub.Put(ctx, "pack", []byte("other")), storage.ErrExist)

			url, err := hub.SignGet(ctx, "pack", 0, 1, time.Minute)
			want("signing", err, nil)
			direct, err := web.Get(url)
			want("a direct read", err, nil)
			if direct.Body.Close(); direct.StatusCode != http.StatusOK {
				t.Errorf("a direct read: %s", direct.Status)
			}

			etag := fmt.Sprintf("%x", md5.Sum(pack))
			want("an import", open("").Source().Get(ctx, "pack", etag, 1, make([]byte, 9)), nil)
			target, sum := open("").Plain(), md5.Sum([]byte("new"))
			h := plain.Header{Key: "pack", Size: 3, MD5: sum[:], Replaces: etag}
			want("an export", target.Put(ctx, h, []byte("new")), nil)
			want("an export over another version", target.Put(ctx, h, []byte("new")), storage.ErrExist)
			want("a removal", target.Remove(ctx, "pack", fmt.Sprintf("%x", sum)), nil)
			_, err = hub.Size(ctx, "pack")
			want("the removed object", err, storage.ErrNotExist)
		})
	}
}

func TestADeniedPutDoesNotGoToAnotherBucket(t *testing.T) {
	store := &mockStore{ignoresHost: true, denies: true}
	_, open := store.start(t)
	if err := open("").Put(t.Context(), "other/key", []byte("x")); !errors.Is(err, storage.ErrDenied) {
		t.Errorf("got %v", err)
	}
}

func TestAPrescribedStyleIsKept(t *testing.T) {
	_, open := (&mockStore{pathStatus: 400, pathCode: "PathStyleRequestNotAllowed"}).start(t)
	if err := open("path").Put(t.Context(), "key", nil); !strings.Contains(fmt.Sprint(err), `addressing = "virtual"`) {
		t.Errorf("path: %v", err)
	}
	_, open = (&mockStore{pathStatus: 500}).start(t)
	if err := open("virtual").Put(t.Context(), "key", nil); err != nil {
		t.Errorf("virtual: %v", err)
	}
}
