package objectstore

import (
	"context"

	"github.com/spokefs/spokefs/storage/plain"
)

// PlainClient is a Client that also makes the requests of a plain.Store, each of them once.
type PlainClient interface {
	Client
	plain.Describer
	Put(ctx context.Context, h plain.Header, body []byte) error
	Begin(ctx context.Context, h plain.Header) (plain.Upload, error)
	Remove(ctx context.Context, key, etag string) error
}

// sharedLink is how many uploads of an export may share a slow link. Each gets that much more time.
const sharedLink = 8

// plainStore implements plain.Store.
type plainStore struct {
	*Source
	client PlainClient
}

// NewPlain returns a client's bucket as a store of ordinary objects, for imports and exports.
func NewPlain(c PlainClient) plain.Store { return plainStore{NewSource(c), c} }

// Describe implements plain.Store.
func (s plainStore) Describe(ctx context.Context, key string) (o plain.Object, err error) {
	err = try(ctx, s.client, "head", key, 0, func(ctx context.Context) (err error) {
		o, err = s.client.Describe(ctx, key)
		return err
	})
	return o, err
}

// Put implements plain.Store.
func (s plainStore) Put(ctx context.Context, h plain.Header, body []byte) error {
	return try(ctx, s.client, "put", h.Key, sharedLink*len(body), func(ctx context.Context) error { return s.client.Put(ctx, h, body) })
}

// Remove implements plain.Store.
func (s plainStore) Remove(ctx context.Context, key, etag string) error {
	return try(ctx, s.client, "delete", key, 0, func(ctx context.Context) error { return s.client.Remove(ctx, key, etag) })
}

// Begin implements plain.Store.
func (s plainStore) Begin(ctx context.Context, h plain.Header) (plain.Upload, error) {
	u := &retriedUpload{client: s.client, key: h.Key}
	return u, try(ctx, s.client, "begin to upload", h.Key, 0, func(ctx context.Context) (err error) {
		u.Upload, err = s.client.Begin(ctx, h)
		return err
	})
}

// retriedUpload repeats the requests of an upload while the store is unavailable.
type retriedUpload struct {
	plain.Upload
	client Client
	key    string
}

// Part implements plain.Upload.
func (u *retriedUpload) Part(ctx context.Context, index int, off int64, body []byte) error {
	return try(ctx, u.client, "upload a part of", u.key, sharedLink*len(body), func(ctx context.Context) error {
		return u.Upload.Part(ctx, index, off, body)
	})
}

// Complete implements plain.Upload.
func (u *retriedUpload) Complete(ctx context.Context) error {
	return try(ctx, u.client, "complete", u.key, 0, u.Upload.Complete)
}
