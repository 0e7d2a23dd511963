package azure

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/plain"
)

// Describe implements objectstore.PlainClient.
func (c *Client) Describe(ctx context.Context, key string) (plain.Object, error) {
	sdk, err := c.container()
	if err != nil {
		return plain.Object{}, err
	}
	got, err := sdk.NewBlobClient(key).GetProperties(ctx, nil)
	o := plain.Object{Metadata: map[string]string{}, SourceObject: storage.SourceObject{
		Key: key, ETag: unquoted(got.ETag), Size: value(got.ContentLength), Modified: value(got.LastModified),
	}}
	for name, text := range got.Metadata {
		o.Metadata[strings.ToLower(name)] = value(text)
	}
	return o, refusal(err)
}

// replacing returns the condition that a blob has that ETag, or does not exist if it is "".
func replacing(etag string) *blob.AccessConditions {
	if etag == "" {
		return &blob.AccessConditions{ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfNoneMatch: new(azcore.ETagAny)}}
	}
	return &blob.AccessConditions{ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfMatch: new(azcore.ETag(`"` + etag + `"`))}}
}

func metadataOf(h plain.Header) map[string]*string {
	m := map[string]*string{}
	for name, text := range h.Metadata {
		m[name] = &text
	}
	return m
}

// Put implements objectstore.PlainClient.
func (c *Client) Put(ctx context.Context, h plain.Header, body []byte) error {
	sdk, err := c.container()
	if err != nil {
		return err
	}
	_, err = sdk.NewBlockBlobClient(h.Key).Upload(ctx, streaming.NopCloser(bytes.NewReader(body)), &blockblob.UploadOptions{
		TransactionalValidation: blob.TransferValidationTypeMD5(h.MD5), AccessConditions: replacing(h.Replaces), Metadata: metadataOf(h),
	})
	return refusal(err)
}

// Remove implements objectstore.PlainClient.
func (c *Client) Remove(ctx context.Context, key, etag string) error {
	sdk, err := c.container()
	if err != nil {
		return err
	}
	_, err = sdk.NewBlobClient(key).Delete(ctx, &blob.DeleteOptions{AccessConditions: replacing(etag)})
	return refusal(err)
}

// Begin implements objectstore.PlainClient. The blocks have random IDs, so that those of two writers cannot mix.
func (c *Client) Begin(_ context.Context, h plain.Header) (plain.Upload, error) {
	u := &blockUpload{c: c, header: h}
	id := rand.Text()
	for i := range h.Parts {
		u.blocks = append(u.blocks, base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%.24s%06d", id, i)))
	}
	return u, nil
}

// blockUpload implements plain.Upload.
type blockUpload struct {
	c      *Client
	header plain.Header
	blocks []string
}

// Sequential implements plain.Upload.
func (*blockUpload) Sequential() bool { return false }

// Part implements plain.Upload.
func (u *blockUpload) Part(ctx context.Context, index int, _ int64, body []byte) error {
	sdk, err := u.c.container()
	if err != nil {
		return err
	}
	sum := md5.Sum(body)
	_, err = sdk.NewBlockBlobClient(u.header.Key).StageBlock(ctx, u.blocks[index], streaming.NopCloser(bytes.NewReader(body)),
		&blockblob.StageBlockOptions{TransactionalValidation: blob.TransferValidationTypeMD5(sum[:])})
	return refusal(err)
}

// Complete implements plain.Upload.
func (u *blockUpload) Complete(ctx context.Context) error {
	sdk, err := u.c.container()
	if err != nil {
		return err
	}
	_, err = sdk.NewBlockBlobClient(u.header.Key).CommitBlockList(ctx, u.blocks, &blockblob.CommitBlockListOptions{
		AccessConditions: replacing(u.header.Replaces), Metadata: metadataOf(u.header),
		HTTPHeaders: &blob.HTTPHeaders{BlobContentMD5: u.header.MD5},
	})
	return refusal(err)
}

// Abort implements plain.Upload. Azure has no such request: it discards uncommitted blocks by itself.
func (*blockUpload) Abort(context.Context) error { return nil }
