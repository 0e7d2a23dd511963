package hubnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// signingBucket lets a test step in before a URL is signed.
type signingBucket struct {
	storage.Bucket
	direct.Signer
	before atomic.Pointer[func(lifetime *time.Duration)]
}

func (b *signingBucket) SignGet(ctx context.Context, key string, off, n int64, lifetime time.Duration) (string, error) {
	if before := b.before.Load(); before != nil {
		(*before)(&lifetime)
	}
	return b.Signer.SignGet(ctx, key, off, n, lifetime)
}

// directHub is a hub on MinIO with one large file, and a spoke "west" that may read it directly.
type directHub struct {
	*testNode
	signed atomic.Pointer[http.HandlerFunc]
	bucket *signingBucket
	file   []byte
	writer *testNode
}

func newDirectHub(t *testing.T, store *faultyStore, cfg config.Hub) *directHub {
	cfg.Data, cfg.Listen, cfg.Bucket.Prefix = t.TempDir(), freePort(t), strings.ReplaceAll(t.Name(), "/", "-")
	cfg.Lease.Duration, cfg.Orphan.Duration = 5*time.Second, time.Millisecond
	h := &directHub{testNode: &testNode{cfg: config.Config{Hub: &cfg}}, bucket: &signingBucket{}, file: noise(1, 6<<20)}
	h.wrapBucket = func(b storage.Bucket) storage.Bucket {
		h.bucket.Bucket, h.bucket.Signer = b, b.(direct.Signer)
		return h.bucket
	}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := h.signed.Load(); f != nil && r.URL.Query().Has("X-Amz-Signature") {
			(*f)(w, r)
		} else {
			store.proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	cfg.Bucket.Endpoint = front.URL
	h.start(t)
	t.Cleanup(h.stop)
	must(t, h.CreateNamespace(t.Context(), "main"))
	must(t, h.SetPortal(t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/"}))
	h.writer = h.west(t)
	h.grant(t, system.Grant{DirectReads: true})
	h.writer.start(t)
	synced(t, h.writer.root(t), "large", h.file)
	return h
}

// coldRead reads the file at a new node of the spoke, and returns that node's link.
func (h *directHub) coldRead(t *testing.T) *admin.Link {
	t.Helper()
	n := h.west(t) // its token names no option, and keeps that of the grant
	n.start(t)
	has(t, n.root(t), "large", h.file)
	link := n.remote.Link()
	if strings.Contains(link.DirectError, "X-Amz") || strings.Contains(link.DirectError, "main-") {
		t.Errorf("the status has parts of a signed URL: %s", link.DirectError)
	}
	return link
}

// fallsBack checks that a cold read succeeds although direct reads fail for a reason with these words.
func (h *directHub) fallsBack(t *testing.T, words string) {
	t.Helper()
	if l := h.coldRead(t); l.DirectFailures == 0 || !strings.Contains(l.DirectError, words) {
		t.Errorf("%d direct reads have failed with %q, want %q", l.DirectFailures, l.DirectError, words)
	}
}

// onSigned gives the requests with a signed URL to f.
func (h *directHub) onSigned(f http.HandlerFunc) { h.signed.Store(&f) }

func (h *directHub) packs(t *testing.T) (objects []storage.Object) {
	for o, err := range h.hub.bucket.stored.List(t.Context(), "main-", "") {
		must(t, err)
		objects = append(objects, o)
	}
	return objects
}

// flipABit damages a chunk in the middle of each large pack.
func (h *directHub) flipABit(t *testing.T) {
	for _, o := range h.packs(t) {
		if p := make([]byte, o.Size); o.Size > 1<<20 {
			must(t, h.hub.bucket.stored.Get(t.Context(), o.Key, 0, p))
			p[len(p)/2] ^= 1
			must(t, h.hub.bucket.stored.Delete(t.Context(), o.Key))
			must(t, h.hub.bucket.stored.Put(t.Context(), o.Key, p))
		}
	}
}

func withMasterKey(t *testing.T, cfg config.Hub) config.Hub {
	cfg.Encryption.KeyFile = filepath.Join(t.TempDir(), "master")
	must(t, os.WriteFile(cfg.Encryption.KeyFile, []byte(strings.Repeat("1", 64)), 0o600))
	return cfg
}

func TestDirectReads(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	store, clear := newFaultyStore(t)

	for name, cfg := range map[string]config.Hub{"clear": clear, "encrypted": withMasterKey(t, clear)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newDirectHub(t, store, cfg)
			if name == "encrypted" { // the packs have the older key
				must(t, h.Rotate(t.Context(), admin.Rotation{Namespace: "main"}))
			}
			l := h.coldRead(t)
			if size := int64(len(h.file)); l.DirectFailures > 0 || l.DirectBytes < size*9/10 || l.Down.Socket < size || l.EgressToday < size {
				t.Errorf("of %d bytes: %+v", size, l)
			}
			h.flipABit(t)
			h.fallsBack(t, map[string]string{"clear": "does not match its digest", "encrypted": "not authentic"}[name])
		})
	}

	t.Run("expiry", func(t *testing.T) {
		t.Parallel()
		h := newDirectHub(t, store, clear)
		h.bucket.before.Store(new(func(lifetime *time.Duration) { *lifetime = time.Second }))
		h.onSigned(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(1100 * time.Millisecond)
			store.proxy.ServeHTTP(w, r)
		})
		h.fallsBack(t, "status 403")
	})

	t.Run("compaction", func(t *testing.T) {
		t.Parallel()
		h, ctx := newDirectHub(t, store, clear), t.Context()
		old := h.packs(t)
		var once sync.Once
		h.bucket.before.Store(new(func(*time.Duration) { // the blobs have been located
			once.Do(func() {
				collector := h.main(t).Collector
				if err := errors.Join(collector.Rewrite(ctx), collector.Collect(ctx)); err != nil { // copies the blobs
					t.Error(err)
				}
				eventually(t, "the old packs are condemned", func() bool { return collector.Collect(ctx) == nil })
				for _, o := range old {
					eventually(t, "the old pack is deleted", func() bool {
						found, err := hubbucket.Exists(ctx, h.hub.bucket.stored, o.Key)
						return collector.Reap(ctx) == nil && err == nil && !found
					})
				}
			})
		}))
		h.fallsBack(t, "status 404")
		if l := h.coldRead(t); l.DirectFailures > 0 || l.DirectBytes == 0 {
			t.Errorf("from the new packs: %+v", l)
		}
	})

	t.Run("unreachable", func(t *testing.T) {
		t.Parallel()
		h := newDirectHub(t, store, clear)
		h.onSigned(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		h.fallsBack(t, "get from 127.0.0.1")
	})

	t.Run("range and withdrawal", func(t *testing.T) {
		t.Parallel()
		h, ctx := newDirectHub(t, store, clear), t.Context()
		var signed atomic.Pointer[http.Request]
		h.onSigned(func(w http.ResponseWriter, r *http.Request) {
			signed.Store(r.Clone(ctx))
			store.proxy.ServeHTTP(w, r)
		})
		h.coldRead(t)
		for ranged, want := range map[string]int{signed.Load().Header.Get("Range"): 2, "bytes=0-99": 4, "": 4} {
			again, reply := signed.Load().Clone(ctx), httptest.NewRecorder()
			again.Header.Set("Range", ranged)
			if store.proxy.ServeHTTP(reply, again); reply.Code/100 != want {
				t.Errorf("with the range %q a URL gives status %d", ranged, reply.Code)
			}
		}

		locates := func(want fabric.Code) {
			t.Helper()
			west := identity.Peer{Spoke: "west", Node: "n"}
			if err := answerTo(t, func() error { return second(rpcHandler{h.hub}.Locate(ctx, west, "main", nil)) }); fabric.CodeOf(err) != want {
				t.Errorf("Locate: %v, want %v", err, want)
			}
		}
		locates(fabric.OK)
		h.grant(t, system.Grant{})
		locates(fabric.Denied)

		h.grant(t, system.Grant{DirectReads: true})
		h.label(t, "de")
		h.allowOnly(t, "de") // admits the spoke, but not its URLs
		locates(fabric.Denied)
		if l := h.coldRead(t); l.DirectBytes+l.DirectFailures > 0 {
			t.Errorf("under a rule: %+v", l)
		}
		h.allowOnly(t)
		locates(fabric.Denied)

		h.grant(t, system.Grant{DirectReads: true})
		locates(fabric.OK)
		must(t, h.Revoke(ctx, "west"))
		locates(fabric.Denied)
	})

	t.Run("daily budget", func(t *testing.T) {
		t.Parallel()
		h := newDirectHub(t, store, clear)
		n := h.west(t)
		n.cfg.Spoke.Limits.DailyEgress.Bytes = int64(len(h.file)) * 3 / 2
		n.start(t)
		has(t, n.root(t), "large", h.file)
		ino := synced(t, h.writer.root(t), "second", noise(2, len(h.file)))
		f, err := n.root(t).Open(t.Context(), ino, fabric.OpenRead)
		must(t, err)
		defer f.Close(t.Context())
		p := bytes.Clone(h.file)
		for off := 0; err == nil && off < len(p); off += 1 << 20 {
			_, err = f.ReadAt(t.Context(), p[off:][:1<<20], int64(off))
		}
		if l := n.remote.Link(); fabric.CodeOf(err) != fabric.Quota || l.DirectBytes == 0 {
			t.Errorf("a read beyond the daily budget: %v, %+v", err, l)
		}
	})
}

func TestDirectAccessNeedsABucketThatSigns(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	for _, g := range []system.Grant{{Namespace: "main", DirectReads: true}, {Namespace: "main", DirectWrites: true}} {
		err := h.SetGrant(t.Context(), admin.Grant{Spoke: "west", Grant: g})
		if fabric.CodeOf(err) != fabric.Precondition || !strings.Contains(fmt.Sprint(err), "bucket is a directory") {
			t.Errorf("%+v: %v", g, err)
		}
	}
}
