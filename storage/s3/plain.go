package s3

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/internal/lent"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/plain"
)

// plainStore implements plain.Store.
type plainStore struct{ Source }

// Plain returns the bucket as a store of ordinary objects, for imports and exports. Its Config must have no Prefix.
func (b *Bucket) Plain() plain.Store { return plainStore{b.Source()} }

// Describe implements plain.Store.
func (s plainStore) Describe(ctx context.Context, key string) (plain.Object, error) {
	in := &s3.HeadObjectInput{Bucket: &s.b.cfg.Bucket, Key: &key, RequestPayer: s.payer()}
	got, err := read(ctx, s.b, func(o ...option) (*s3.HeadObjectOutput, error) { return s.b.client.HeadObject(ctx, in, o...) })
	if err != nil {
		return plain.Object{}, s.b.wrap("head", key, err)
	}
	return plain.Object{Metadata: got.Metadata, SourceObject: storage.SourceObject{
		Key: key, ETag: unquoted(got.ETag), Size: aws.ToInt64(got.ContentLength), Modified: aws.ToTime(got.LastModified),
	}}, nil
}

// replacing makes a request that may replace only the object with that ETag, or nothing if it is "".
func (b *Bucket) replacing(ctx context.Context, key, etag string, send func(ifMatch, ifNoneMatch *string) error) error {
	if etag == "" {
		return send(nil, new("*"))
	}
	err := send(new(`"`+etag+`"`), nil)
	if _, status := response(err); status != http.StatusPreconditionFailed {
		return err
	}
	// Some versions of Ceph take the quotes for a part of the ETag.
	if now, headErr := b.head(ctx, &key); headErr == nil && unquoted(now.ETag) == etag {
		return send(&etag, nil)
	}
	return err
}

func (s plainStore) encryption() (_ types.ServerSideEncryption, key *string) {
	if s.b.cfg.SSEKey != "" {
		key = &s.b.cfg.SSEKey
	}
	return types.ServerSideEncryption(s.b.cfg.SSE), key
}

// Put implements plain.Store.
func (s plainStore) Put(ctx context.Context, h plain.Header, body []byte) error {
	in := &s3.PutObjectInput{
		Bucket: &s.b.cfg.Bucket, Key: &h.Key, Metadata: h.Metadata, ContentLength: &h.Size,
		ContentMD5: new(base64.StdEncoding.EncodeToString(h.MD5)),
	}
	in.ServerSideEncryption, in.SSEKMSKeyId = s.encryption()
	err := s.b.replacing(ctx, h.Key, h.Replaces, func(ifMatch, ifNoneMatch *string) error {
		in.IfMatch, in.IfNoneMatch = ifMatch, ifNoneMatch
		_, err := s.b.put(ctx, in, body)
		return err
	})
	return s.b.wrap("put", h.Key, err)
}

// Remove implements plain.Store. It does without the condition at a store that does not implement it.
func (s plainStore) Remove(ctx context.Context, key, etag string) error {
	remove := func(ifMatch, _ *string) error {
		in := &s3.DeleteObjectInput{Bucket: &s.b.cfg.Bucket, Key: &key, IfMatch: ifMatch}
		_, err := request(ctx, s.b, func(o option) (*s3.DeleteObjectOutput, error) { return s.b.client.DeleteObject(ctx, in, o) })
		return err
	}
	err := s.b.replacing(ctx, key, etag, remove)
	if _, status := response(err); status == http.StatusNotImplemented {
		err = remove(nil, nil)
	}
	return s.b.wrap("delete", key, err)
}

// Begin implements plain.Store.
func (s plainStore) Begin(ctx context.Context, h plain.Header) (plain.Upload, error) {
	in := &s3.CreateMultipartUploadInput{Bucket: &s.b.cfg.Bucket, Key: &h.Key, Metadata: h.Metadata}
	in.ServerSideEncryption, in.SSEKMSKeyId = s.encryption()
	got, err := request(ctx, s.b, func(o option) (*s3.CreateMultipartUploadOutput, error) {
		return s.b.client.CreateMultipartUpload(ctx, in, o)
	})
	if err != nil {
		return nil, s.b.wrap("begin to upload", h.Key, err)
	}
	return &multipartUpload{b: s.b, header: h, id: got.UploadId, parts: make([]types.CompletedPart, h.Parts)}, nil
}

// multipartUpload implements plain.Upload.
type multipartUpload struct {
	b      *Bucket
	header plain.Header
	id     *string
	parts  []types.CompletedPart
}

// Sequential implements plain.Upload.
func (*multipartUpload) Sequential() bool { return false }

// Part implements plain.Upload.
func (u *multipartUpload) Part(ctx context.Context, index int, _ int64, body []byte) error {
	sum := md5.Sum(body)
	in := &s3.UploadPartInput{
		Bucket: &u.b.cfg.Bucket, Key: &u.header.Key, UploadId: u.id, PartNumber: new(int32(index + 1)),
		ContentLength: new(int64(len(body))), ContentMD5: new(base64.StdEncoding.EncodeToString(sum[:])),
	}
	got, err := request(ctx, u.b, func(o option) (*s3.UploadPartOutput, error) {
		lentBody := lent.NewBody(body)
		defer lentBody.End()
		in.Body = lentBody
		return u.b.client.UploadPart(ctx, in, o)
	})
	if err == nil {
		u.parts[index] = types.CompletedPart{PartNumber: in.PartNumber, ETag: got.ETag}
	}
	return u.b.wrap("upload a part of", u.header.Key, err)
}

// Complete implements plain.Upload.
func (u *multipartUpload) Complete(ctx context.Context) error {
	in := &s3.CompleteMultipartUploadInput{
		Bucket: &u.b.cfg.Bucket, Key: &u.header.Key, UploadId: u.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: u.parts},
	}
	err := u.b.replacing(ctx, u.header.Key, u.header.Replaces, func(ifMatch, ifNoneMatch *string) error {
		in.IfMatch, in.IfNoneMatch = ifMatch, ifNoneMatch
		_, err := request(ctx, u.b, func(o option) (*s3.CompleteMultipartUploadOutput, error) {
			return u.b.client.CompleteMultipartUpload(ctx, in, o, withoutStallGuard)
		})
		return err
	})
	return u.b.wrap("complete", u.header.Key, err)
}

// withoutStallGuard is for a request on which the store may work for minutes.
func withoutStallGuard(o *s3.Options) {
	if guard, ok := o.HTTPClient.(stallGuard); ok {
		o.HTTPClient = guard.client
	}
}

// Abort implements plain.Upload.
func (u *multipartUpload) Abort(ctx context.Context) error {
	in := &s3.AbortMultipartUploadInput{Bucket: &u.b.cfg.Bucket, Key: &u.header.Key, UploadId: u.id}
	_, err := request(ctx, u.b, func(o option) (*s3.AbortMultipartUploadOutput, error) {
		return u.b.client.AbortMultipartUpload(ctx, in, o)
	})
	return u.b.wrap("abort the upload of", u.header.Key, err)
}
