package hubnode

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// savedSize is that of a file whose first two packs can be written directly.
const savedSize = 32 << 20

// save writes a file at a new node that may write directly, reads it at another, and returns the writer's link.
func (h *directHub) save(t *testing.T, seed uint64) *admin.Link {
	t.Helper()
	h.grant(t, system.Grant{DirectWrites: true})
	name, data, writer, reader := fmt.Sprint(seed), noise(seed, savedSize), h.west(t), h.west(t)
	// On a busy machine, the timer would flush the file in parts that are too small for packs of their own.
	writer.spokeDeps.Tune = func(c *spoke.Config, _ *journal.Config) { c.Linger = time.Hour }
	writer.start(t)
	synced(t, writer.root(t), name, data)
	link := writer.remote.Link()
	writer.stop()
	reader.start(t)
	has(t, reader.root(t), name, data)
	if strings.Contains(link.DirectWriteError, "X-Amz") {
		t.Errorf("the status has parts of a signed URL: %s", link.DirectWriteError)
	}
	return link
}

func (h *directHub) savesDirectly(t *testing.T, seed uint64) {
	t.Helper()
	if l := h.save(t, seed); l.DirectWriteFailures > 0 || l.DirectWriteBytes < savedSize*9/10 || l.Up.Socket < savedSize {
		t.Errorf("of %d bytes: %+v", savedSize, l)
	}
}

func (h *directHub) savesThroughTheHub(t *testing.T, seed uint64, words string) {
	t.Helper()
	if l := h.save(t, seed); l.DirectWriteBytes > 0 || !strings.Contains(l.DirectWriteError, words) {
		t.Errorf("%d bytes were written directly, and the error is %q; want %q", l.DirectWriteBytes, l.DirectWriteError, words)
	}
}

func TestDirectWrites(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	store, clear := newFaultyStore(t)

	for name, cfg := range map[string]config.Hub{"clear": clear, "encrypted": withMasterKey(t, clear)} {
		t.Run(name, func(t *testing.T) {
			h := newDirectHub(t, store, cfg)
			h.savesDirectly(t, 2)
			if !slices.ContainsFunc(h.packs(t), func(o storage.Object) bool { return storage.SpokeOfPack(o.Key) == "west" }) {
				t.Errorf("no pack names its writer: %v", h.packs(t))
			}
			if v, err := h.main(t).Collector.Verify(t.Context(), 0, false); err != nil || len(v.Bad) > 0 || v.Read < savedSize {
				t.Errorf("scrub: %+v, %v", v, err)
			}
		})
	}

	t.Run("faults on the way", func(t *testing.T) {
		h := newDirectHub(t, store, clear)
		h.onSigned(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			body[len(body)/2] ^= 1
			r.Body = io.NopCloser(bytes.NewReader(body))
			store.proxy.ServeHTTP(w, r)
		})
		h.savesThroughTheHub(t, 2, "status 400")
		h.onSigned(func(_ http.ResponseWriter, r *http.Request) { store.proxy.ServeHTTP(httptest.NewRecorder(), r) })
		h.savesThroughTheHub(t, 3, "has not confirmed the checksum")
		h.onSigned(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		h.savesThroughTheHub(t, 4, "put to 127.0.0.1")
	})

	t.Run("a URL writes one object once", func(t *testing.T) {
		h := newDirectHub(t, store, clear)
		var signed atomic.Pointer[http.Request]
		h.onSigned(func(w http.ResponseWriter, r *http.Request) {
			signed.Store(r.Clone(t.Context()))
			store.proxy.ServeHTTP(w, r)
		})
		h.savesDirectly(t, 2)
		for what, change := range map[string]func(*http.Request){
			"as it was":             func(*http.Request) {},
			"without the condition": func(r *http.Request) { r.Header.Del("If-None-Match") },
			"with another length":   func(r *http.Request) { r.ContentLength, r.URL.Path = 10, r.URL.Path+"x" },
			"as a GET":              func(r *http.Request) { r.Method, r.ContentLength = http.MethodGet, 0 },
		} {
			again, reply := signed.Load().Clone(t.Context()), httptest.NewRecorder()
			change(again)
			again.Body = io.NopCloser(bytes.NewReader(make([]byte, again.ContentLength)))
			if store.proxy.ServeHTTP(reply, again); reply.Code/100 == 2 {
				t.Errorf("the request %s gives status %d", what, reply.Code)
			}
		}
	})

	t.Run("the hub signs only what a grant allows", func(t *testing.T) {
		h, ctx := newDirectHub(t, store, clear), t.Context()
		registryOf := func(spoke string, want fabric.Code) direct.Registry {
			t.Helper()
			r, err := rpcHandler{h.hub}.Registry(identity.Peer{Spoke: spoke, Node: "n"}, "main", fabric.SessionID{})
			if fabric.CodeOf(err) != want {
				t.Fatalf("the registry of %s: %v, want %v", spoke, err, want)
			}
			return r
		}
		registryOf("west", fabric.Denied)
		h.grant(t, system.Grant{DirectWrites: true, ReadOnly: true})
		registryOf("west", fabric.Denied)
		h.grant(t, system.Grant{DirectWrites: true})
		must(t, h.SetGrant(ctx, admin.Grant{Spoke: "east", Grant: system.Grant{Namespace: "main", DirectWrites: true}}))
		west := registryOf("west", fabric.OK)
		own, err := west.Begin(ctx)
		must(t, err)
		foreign, err := registryOf("east", fabric.OK).Begin(ctx)
		must(t, err)
		for _, c := range []struct {
			key  string
			size int64
			want fabric.Code
		}{
			{own.Key, direct.MaxPack, fabric.OK}, {own.Key, direct.MaxPack + 1, fabric.Invalid}, {own.Key, -1, fabric.Invalid},
			{foreign.Key, 100, fabric.Precondition}, {h.packs(t)[0].Key, 100, fabric.Precondition}, {"OWNER-by_west", 100, fabric.Precondition},
		} {
			_, err := west.Sign(ctx, direct.Object{Key: c.key, Size: c.size, Algorithm: direct.CRC32C, Sum: make([]byte, 4)})
			if fabric.CodeOf(err) != c.want {
				t.Errorf("%+v: %v", c, err)
			}
			if west.End(ctx, c.key, c.size) == nil {
				t.Errorf("%+v was never stored, but is indexed", c)
			}
		}
		must(t, h.Revoke(ctx, "west"))
		registryOf("west", fabric.Denied)
	})

	t.Run("limits", func(t *testing.T) {
		h := newDirectHub(t, store, clear)
		h.grant(t, system.Grant{})
		n := h.west(t)
		n.start(t)
		if offered := n.remote.Link().DirectOffered; !slices.Equal(offered, []string{"main"}) {
			t.Errorf("the hub offers direct access to %q", offered)
		}

		h.grant(t, system.Grant{ReadOnly: true})
		n = h.west(t)
		n.start(t)
		if offered := n.remote.Link().DirectOffered; len(offered) > 0 {
			t.Errorf("the hub offers direct writes to a read-only grant of %q", offered)
		}

		g := system.Grant{DirectWrites: true}
		g.Bytes = savedSize / 2
		h.grant(t, g)
		n = h.west(t)
		n.start(t)
		fs, ctx := n.root(t), t.Context()
		f, err := fs.Open(ctx, write(t, fs, fs.Root(), "beyond", nil), fabric.OpenWrite)
		must(t, err)
		defer f.Close(ctx)
		if _, _, err = f.WriteAt(ctx, noise(2, savedSize), 0); err == nil {
			err = f.Sync(ctx)
		}
		if fabric.CodeOf(err) != fabric.Quota {
			t.Errorf("a write beyond the grant's bytes: %v", err)
		}
	})
}
