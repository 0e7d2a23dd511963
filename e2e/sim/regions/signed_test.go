package regions

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// bucketAddr is where the simulated network has the east's bucket, for signed URLs.
const bucketAddr = "10.0.0.99:80"

// signer implements direct.Signer without secrets.
type signer struct{}

func (signer) SignGet(_ context.Context, key string, _, _ int64, _ time.Duration) (string, error) {
	return "http://" + bucketAddr + "/" + key, nil
}

func (signer) PutChecksum() direct.Algorithm { return direct.CRC32C }

func (signer) SignPut(_ context.Context, o direct.Object, _ time.Duration) (direct.Upload, error) {
	return direct.Upload{URL: direct.URL("http://" + bucketAddr + "/" + o.Key), Headers: map[string]string{"Sum": fmt.Sprintf("%x", o.Sum)}}, nil
}

// serveSignedPuts verifies the body of each signed PUT, and leaves the rest to store, which returns the status.
func (w *world) serveSignedPuts(store func(key string, object []byte) int) {
	port, cut := w.network.Attach(netip.MustParseAddrPort(bucketAddr).Addr())
	l, err := port.Host(nil).Listen(bucketAddr)
	w.must(err)
	w.t.Cleanup(cut)
	go http.Serve(l, http.HandlerFunc(func(reply http.ResponseWriter, r *http.Request) {
		var object bytes.Buffer
		sum := direct.CRC32C.New()
		if _, err := io.Copy(io.MultiWriter(&object, sum), r.Body); err != nil {
			return // the node has died
		}
		if got := fmt.Sprintf("%x", sum.Sum(nil)); got != r.Header.Get("Sum") {
			w.t.Errorf("%s has the checksum %s, and %s was signed", r.URL.Path, got, r.Header.Get("Sum"))
		}
		reply.WriteHeader(store(r.URL.Path[1:], object.Bytes()))
	}))
}
