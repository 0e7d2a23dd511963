package local

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// bucketAddr is where a spoke from ShapedDirect finds the bucket. No socket has this address.
const bucketAddr = "bucket.invalid:80"

// ShapedDirect is Shaped for a spoke that reads the hub's bucket itself, by HTTP over the same link.
func (h *Hub) ShapedDirect(name string, cfg spoke.Config, shape wire.Shape, cacheBytes int64) *Spoke {
	h.t.Helper()
	l, server := newPipeListener(), &http.Server{Handler: http.HandlerFunc(h.Bucket.serveRange)}
	h.done.Go(func() { server.Serve(l) })
	h.t.Cleanup(func() { server.Close() })
	return h.shaped(name, cfg, shape, cacheBytes, l)
}

// Locate answers a spoke from ShapedDirect.
func (g gate) Locate(_ context.Context, _ identity.Peer, _ string, refs []storage.Ref) ([]direct.Range, error) {
	var places []direct.Place
	for i, l := range slices.Collect(namespace.LocateAll(g.State(), refs)) {
		if l.Key != "" {
			blob := direct.Blob{Index: i, Kind: l.Kind, Form: l.Form, Len: l.Len}
			places = append(places, direct.Place{Blob: blob, Pack: l.Key, Off: int64(l.Off)})
		}
	}
	ranges := direct.Group(places)
	for i := range ranges {
		r := &ranges[i]
		r.GetOff, r.GetLen, r.URL = r.Off, r.Len(), direct.URL("http://"+bucketAddr+"/"+r.Pack)
	}
	return ranges, nil
}

// serveRange sends a range of an object as it arrives.
func (b *Bucket) serveRange(w http.ResponseWriter, r *http.Request) {
	var first, last int64
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	buf, sent := bufpool.Get(int(last-first+1)), 0
	defer bufpool.Put(buf)
	sendUpTo := func(end int) {
		if sent == 0 {
			w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/*", first, last))
			w.Header().Set("Content-Length", fmt.Sprint(len(*buf)))
			w.WriteHeader(http.StatusPartialContent)
		}
		w.Write((*buf)[sent:end])
		sent = end
	}
	err := b.Get(partial.Watch(r.Context(), *buf, sendUpTo), strings.TrimPrefix(r.URL.Path, "/"), first, *buf)
	switch {
	case err == nil:
		sendUpTo(len(*buf))
	case sent == 0:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}
