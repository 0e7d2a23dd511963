// Package azure is a client of Azure Blob Storage, for package objectstore.
package azure

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/objectstore"
)

// Config names a container.
type Config struct {
	Container string
	// Endpoint is the account's URL. If it is empty, the credentials or AZURE_STORAGE_ACCOUNT name the account.
	Endpoint string
	// CredentialsFile has a connection string, an account key or a SAS token. If it is empty, those of the environment
	// apply, or else the machine's identity.
	CredentialsFile string
	// Anonymous sends no credentials.
	Anonymous bool
}

// Client implements objectstore.Client.
type Client struct {
	cfg Config
	web *http.Client

	mu      sync.Mutex // guards current
	current *account
}

// account has the SDK's clients for one set of credentials.
type account struct {
	access    access
	container *container.Client
	keys      delegationKeys
}

// New returns a client. It makes no request.
func New(cfg Config) *Client {
	return &Client{cfg: cfg, web: &http.Client{Transport: objectstore.Transport()}}
}

// Name implements objectstore.Client.
func (c *Client) Name() string { return "az://" + c.cfg.Container }

// account returns the account for the current credentials, which can be replaced at any time.
func (c *Client) account() (*account, error) {
	now, err := findAccess(c.cfg)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", objectstore.ErrNoCredentials, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil || now != c.current.access {
		sdk, err := now.open(c.web)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", objectstore.ErrNoCredentials, err)
		}
		c.current = &account{now, sdk.NewContainerClient(url.PathEscape(c.cfg.Container)), delegationKeys{service: sdk}}
	}
	return c.current, nil
}

func (c *Client) container() (*container.Client, error) {
	a, err := c.account()
	if err != nil {
		return nil, err
	}
	return a.container, nil
}

// refusal converts an error of the SDK. It drops the request's URL, which may hold a SAS token.
func refusal(err error) error {
	answer, ok := errors.AsType[*azcore.ResponseError](err)
	if !ok {
		if failed, ok := errors.AsType[*url.Error](err); ok {
			return failed.Err
		}
		return err
	}
	r := &objectstore.Refusal{Status: answer.StatusCode, Text: answer.ErrorCode}
	switch bloberror.Code(answer.ErrorCode) {
	case bloberror.ContainerNotFound, bloberror.ContainerBeingDeleted, bloberror.ResourceNotFound: // the last: a private container
		r.Kind = objectstore.ErrNoBucket
	case bloberror.BlobAlreadyExists:
		r.Kind = storage.ErrExist
	case bloberror.BlobArchived, bloberror.BlobBeingRehydrated:
		r.Kind = storage.ErrArchived
	case bloberror.AuthenticationFailed:
		r.Kind = objectstore.ErrNoCredentials
	case bloberror.MD5Mismatch:
		r.Kind = storage.ErrUnavailable
	}
	return r
}

// Create implements objectstore.Client.
func (c *Client) Create(ctx context.Context, key string, body []byte) error {
	sdk, err := c.container()
	if err != nil {
		return err
	}
	sum := md5.Sum(body)
	_, err = sdk.NewBlockBlobClient(key).Upload(ctx, streaming.NopCloser(bytes.NewReader(body)), &blockblob.UploadOptions{
		TransactionalValidation: blob.TransferValidationTypeMD5(sum[:]),
		AccessConditions: &blob.AccessConditions{ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfNoneMatch: new(
			azcore.ETagAny)}},
	})
	return refusal(err)
}

// Read implements objectstore.Client.
func (c *Client) Read(ctx context.Context, key, version string, off, n int64) (objectstore.Part, error) {
	sdk, err := c.container()
	if err != nil {
		return objectstore.Part{}, err
	}
	options := &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: off, Count: n}}
	if version != "" {
		options.AccessConditions = &blob.AccessConditions{ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfMatch: new(
			azcore.ETag(`"` + version + `"`))}}
	}
	got, err := sdk.NewBlobClient(key).DownloadStream(ctx, options)
	if err != nil {
		return objectstore.Part{}, refusal(err)
	}
	return objectstore.Part{Body: got.Body, ContentRange: value(got.ContentRange),
		Length: value(got.ContentLength), Version: unquoted(got.ETag)}, nil
}

// Size implements objectstore.Client.
func (c *Client) Size(ctx context.Context, key string) (int64, error) {
	sdk, err := c.container()
	if err != nil {
		return 0, err
	}
	got, err := sdk.NewBlobClient(key).GetProperties(ctx, nil)
	return value(got.ContentLength), refusal(err)
}

// Delete implements objectstore.Client.
func (c *Client) Delete(ctx context.Context, key string) error {
	sdk, err := c.container()
	if err != nil {
		return err
	}
	_, err = sdk.NewBlobClient(key).Delete(ctx, nil)
	return refusal(err)
}

// pageSize is the most objects that a page of a listing has.
const pageSize = 1000

// List implements objectstore.Client.
func (c *Client) List(ctx context.Context, prefix, _, token string) (page storage.Page, err error) {
	sdk, err := c.container()
	if err != nil {
		return page, err
	}
	options := &container.ListBlobsFlatOptions{Prefix: &prefix, MaxResults: new(int32(pageSize))}
	if token != "" {
		options.Marker = &token
	}
	got, err := sdk.NewListBlobsFlatPager(options).NextPage(ctx)
	if err != nil {
		return page, refusal(err)
	}
	for _, item := range value(got.Segment).BlobItems {
		p := value(item.Properties)
		page.Objects = append(page.Objects, storage.SourceObject{
			Key: value(item.Name), ETag: unquoted(p.ETag), Size: value(p.ContentLength), Modified: value(p.LastModified),
			Archived: value(p.AccessTier) == blob.AccessTierArchive,
		})
	}
	page.Ending, page.Token = endingOf(&got), value(got.NextMarker)
	return page, nil
}

// endingOf goes by NextMarker, which is empty on the last page. If a store leaves it out, only a short page can be the last.
func endingOf(got *container.ListBlobsFlatResponse) storage.Ending {
	switch {
	case got.Segment == nil:
		return storage.NoListing
	case value(got.NextMarker) != "", got.NextMarker == nil && len(got.Segment.BlobItems) >= pageSize:
		return storage.Truncated
	}
	return storage.LastPage
}

func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

func unquoted(etag *azcore.ETag) string { return strings.Trim(string(value(etag)), `"`) }
