package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/storage"
)

// Source implements storage.Source.
type Source struct{ b *Bucket }

// Source is the bucket as one to import from. Its Config must have no Prefix.
func (b *Bucket) Source() Source { return Source{b} }

// List implements storage.Source.
func (s Source) List(ctx context.Context, prefix, after string) ([]storage.SourceObject, bool, error) {
	// Keys may have characters that XML cannot carry.
	in := &s3.ListObjectsV2Input{Bucket: &s.b.cfg.Bucket, Prefix: &prefix, EncodingType: types.EncodingTypeUrl}
	if after != "" {
		in.StartAfter = &after
	}
	var page []storage.SourceObject
	pages := s3.NewListObjectsV2Paginator(s.b.client, in)
	for len(page) == 0 && pages.HasMorePages() { // a run of delete markers makes an empty page
		out, err := pages.NextPage(ctx)
		if err != nil {
			return nil, false, s.b.told("list", prefix, err)
		}
		for _, o := range out.Contents {
			key := aws.ToString(o.Key)
			if out.EncodingType == types.EncodingTypeUrl {
				if key, err = url.QueryUnescape(key); err != nil {
					return nil, false, s.b.told("list", prefix, err)
				}
			}
			page = append(page, storage.SourceObject{Key: key, ETag: unquoted(o.ETag), Size: aws.ToInt64(o.Size), Modified: aws.ToTime(o.LastModified)})
		}
	}
	return page, pages.HasMorePages(), nil
}

func unquoted(etag *string) string { return strings.Trim(aws.ToString(etag), `"`) }

// Get implements storage.Source. It does not rely on the server to honour If-Match or Range.
func (s Source) Get(ctx context.Context, key, etag string, off int64, p []byte) error {
	failed := func(kind error) error { return fmt.Errorf("s3: get %s/%s: %w", s.b.cfg.Bucket, key, kind) }
	span := fmt.Sprintf("%d-%d", off, off+int64(len(p))-1)
	got, err := s.b.client.GetObject(ctx, &s3.GetObjectInput{
		Bucket: &s.b.cfg.Bucket, Key: &key, IfMatch: aws.String(`"` + etag + `"`), Range: aws.String("bytes=" + span),
	})
	var refusal *awshttp.ResponseError
	if errors.As(err, &refusal) {
		switch refusal.HTTPStatusCode() {
		case http.StatusNotFound, http.StatusPreconditionFailed, http.StatusRequestedRangeNotSatisfiable:
			return failed(storage.ErrChanged)
		}
	}
	if err != nil {
		return s.b.told("get", key, err)
	}
	defer got.Body.Close()
	if unquoted(got.ETag) != etag {
		return failed(storage.ErrChanged)
	}
	if whole := got.ContentRange == nil && off == 0; !whole && !strings.HasPrefix(aws.ToString(got.ContentRange), "bytes "+span+"/") {
		return failed(fmt.Errorf("the answer is not of bytes %s: %w", span, storage.ErrCorrupt))
	}
	_, err = io.ReadFull(got.Body, p)
	return s.b.told("read", key, err)
}
