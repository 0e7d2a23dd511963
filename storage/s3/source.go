package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/storage"
)

// Source implements storage.Source.
type Source struct{ b *Bucket }

// Source returns the bucket as a source of imports. Its Config must have no Prefix.
func (b *Bucket) Source() Source { return Source{b} }

func unquoted(etag *string) string { return strings.Trim(aws.ToString(etag), `"`) }

// Get implements storage.Source. It does not rely on the server to honour If-Match or Range.
func (s Source) Get(ctx context.Context, key, etag string, off int64, p []byte) error {
	failed := func(kind error) error { return fmt.Errorf("s3: get %s/%s: %w", s.b.cfg.Bucket, key, kind) }
	span := fmt.Sprintf("%d-%d", off, off+int64(len(p))-1)
	in := &s3.GetObjectInput{
		Bucket: &s.b.cfg.Bucket, Key: &key, IfMatch: aws.String(`"` + etag + `"`),
		Range: aws.String("bytes=" + span), RequestPayer: s.payer(),
	}
	got, err := read(ctx, s.b, func(o ...option) (*s3.GetObjectOutput, error) { return s.b.client.GetObject(ctx, in, o...) })
	if refusal, ok := errors.AsType[*awshttp.ResponseError](err); ok {
		switch refusal.HTTPStatusCode() {
		case http.StatusNotFound, http.StatusPreconditionFailed, http.StatusRequestedRangeNotSatisfiable:
			return failed(storage.ErrChanged)
		}
	}
	if err != nil {
		return s.wrap("get", key, err)
	}
	defer got.Body.Close()
	if unquoted(got.ETag) != etag {
		return failed(storage.ErrChanged)
	}
	if whole := got.ContentRange == nil && off == 0; !whole && !strings.HasPrefix(aws.ToString(got.ContentRange), "bytes "+span+"/") {
		return failed(fmt.Errorf("the response does not have the requested range %s: %w", span, storage.ErrCorrupt))
	}
	_, err = io.ReadFull(got.Body, p)
	return s.wrap("read", key, err)
}

func (s Source) payer() types.RequestPayer {
	if s.b.cfg.RequesterPays {
		return types.RequestPayerRequester
	}
	return ""
}

// read makes a request of a source. If no credentials can be found, it tries without: the bucket may be public.
func read[T any](ctx context.Context, b *Bucket, call func(...option) (T, error)) (out T, err error) {
	if !b.public.Load() {
		if out, err = request(ctx, b, func(o option) (T, error) { return call(o) }); !errors.Is(err, errNoCredentials) {
			return out, err
		}
	}
	out, err = request(ctx, b, func(o option) (T, error) { return call(o, unsigned) })
	_, kind := classify(err)
	if b.public.Store(kind != storage.ErrDenied); kind == storage.ErrDenied {
		// The object is not at fault, and credentials may turn up.
		err = fmt.Errorf("%w, and the bucket is not public: %v", errNoCredentials, err)
	}
	return out, err
}

// wrap is Bucket.wrap, except that rejected credentials are a temporary failure: an import waits for new ones
// instead of giving up on every object.
func (s Source) wrap(op, key string, err error) error {
	advice, kind := classify(err)
	if rejectsCredentials(err) {
		kind = storage.ErrUnavailable
	} else if kind == storage.ErrDenied {
		advice = adviceSource
	}
	return s.b.wrapAs(op, key, err, advice, kind)
}
