package s3

import (
	"context"
	"iter"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/storage"
)

// List implements storage.Bucket.
func (b *Bucket) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		var at storage.Listing
		if after != "" {
			at.After = b.cfg.Prefix + after
		}
		for !at.Whole {
			in := b.listInput(b.cfg.Prefix+prefix, &at)
			out, err := request(ctx, b, func(o option) (*s3.ListObjectsV2Output, error) { return b.client.ListObjectsV2(ctx, in, o) })
			var objects []storage.SourceObject
			if err == nil {
				objects, err = advance(&at, out)
			}
			if err != nil {
				yield(storage.Object{}, b.wrap("list", prefix, err))
				return
			}
			for _, o := range objects {
				if !yield(storage.Object{Key: strings.TrimPrefix(o.Key, b.cfg.Prefix), Size: o.Size}, nil) {
					return
				}
			}
		}
	}
}

// List implements storage.Source.
func (s Source) List(ctx context.Context, prefix, after string) (page []storage.SourceObject, more bool, _ error) {
	at := storage.Listing{After: after}
	for len(page) == 0 && !at.Whole { // a run of delete markers makes an empty page
		in := s.b.listInput(prefix, &at)
		in.EncodingType = types.EncodingTypeUrl // keys may have characters that XML cannot carry
		in.RequestPayer = s.payer()
		out, err := read(ctx, s.b, func(o ...option) (*s3.ListObjectsV2Output, error) { return s.b.client.ListObjectsV2(ctx, in, o...) })
		if err == nil {
			page, err = advance(&at, out)
		}
		if err != nil {
			return nil, false, s.wrap("list", prefix, err)
		}
	}
	return page, !at.Whole, nil
}

// listInput returns the request for the next page. The SDK's paginator would take any reply without a token for the last.
func (b *Bucket) listInput(prefix string, at *storage.Listing) *s3.ListObjectsV2Input {
	in := &s3.ListObjectsV2Input{Bucket: &b.cfg.Bucket, Prefix: &prefix}
	if at.After != "" {
		in.StartAfter = new(at.After)
	}
	if at.Token != "" {
		in.ContinuationToken = new(at.Token)
	}
	return in
}

// advance moves a listing past a reply, and returns its objects.
func advance(at *storage.Listing, out *s3.ListObjectsV2Output) (_ []storage.SourceObject, err error) {
	page := storage.Page{Ending: endingOf(out), Token: aws.ToString(out.NextContinuationToken)}
	for _, o := range out.Contents {
		key := aws.ToString(o.Key)
		if out.EncodingType == types.EncodingTypeUrl {
			if key, err = url.QueryUnescape(key); err != nil {
				return nil, err
			}
		}
		page.Objects = append(page.Objects, storage.SourceObject{
			Key: key, ETag: unquoted(o.ETag), Size: aws.ToInt64(o.Size), Modified: aws.ToTime(o.LastModified),
			Archived: o.StorageClass == types.ObjectStorageClassGlacier || o.StorageClass == types.ObjectStorageClassDeepArchive,
		})
	}
	return page.Objects, at.Advance(page)
}

// endingOf goes by IsTruncated, which S3, MinIO and versitygw always send. Some stores leave it out if it is false.
func endingOf(out *s3.ListObjectsV2Output) storage.Ending {
	switch {
	case aws.ToBool(out.IsTruncated):
		return storage.Truncated
	case out.IsTruncated != nil:
		return storage.LastPage
	case aws.ToString(out.Name) != "":
		return storage.Unstated
	}
	return storage.NoListing
}
