package gcs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/spokefs/spokefs/storage/plain"
)

// Describe implements objectstore.PlainClient.
func (c *Client) Describe(ctx context.Context, key string) (plain.Object, error) {
	var got object
	err := c.call(ctx, http.MethodGet, key, url.Values{"fields": {"size,generation,updated,metadata"}}, &got)
	o := plain.Object{
		Key: key, ETag: got.Generation, Size: got.Size, Modified: got.Updated,
		Metadata: map[string]string{},
	}
	for name, text := range got.Metadata {
		o.Metadata[strings.ToLower(name)] = text
	}
	return o, err
}

// Put implements objectstore.PlainClient.
func (c *Client) Put(ctx context.Context, h plain.Header, body []byte) error {
	return c.upload(ctx, object{Name: h.Key, Metadata: h.Metadata}, cmp.Or(h.Replaces, noGeneration), body)
}

// Remove implements objectstore.PlainClient.
func (c *Client) Remove(ctx context.Context, key, etag string) error {
	return c.call(ctx, http.MethodDelete, key, url.Values{"ifGenerationMatch": {etag}}, nil)
}

// Begin implements objectstore.PlainClient. The store checks the MD5 of the whole object after the last part.
func (c *Client) Begin(ctx context.Context, h plain.Header) (plain.Upload, error) {
	query := url.Values{"uploadType": {"resumable"}, "ifGenerationMatch": {cmp.Or(h.Replaces, noGeneration)}}
	r, err := c.request(ctx, http.MethodPost, "/upload", "", query)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(object{Name: h.Key, MD5: h.MD5, Metadata: h.Metadata})
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	setBody(r, body)
	answer, err := c.send(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	session, err := answer.Location()
	if err != nil {
		return nil, err
	}
	return &resumableUpload{c: c, size: h.Size, session: session.Query()}, nil
}

func setBody(r *http.Request, body []byte) {
	r.ContentLength = int64(len(body))
	r.Body = io.NopCloser(bytes.NewReader(body))
}

// resumableUpload implements plain.Upload.
type resumableUpload struct {
	c       *Client
	size    int64
	session url.Values // only the query of its URL, so that the token goes to no other host
}

// Sequential implements plain.Upload.
func (*resumableUpload) Sequential() bool { return true }

// Part implements plain.Upload. It can be repeated, because the store ignores bytes that it already has.
func (u *resumableUpload) Part(ctx context.Context, _ int, off int64, body []byte) error {
	r, err := u.c.request(ctx, http.MethodPut, "/upload", "", u.session)
	if err != nil {
		return err
	}
	last := off + int64(len(body)) - 1
	r.Header.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", off, last, u.size))
	r.Header.Set("X-Guploader-No-308", "yes") // asks for a header in place of the status of a redirect
	setBody(r, body)
	answer, err := u.c.send(r)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err // whoever knows the URL can write the object
	} else if err != nil {
		return err
	}
	defer answer.Body.Close()
	unfinished := answer.Header.Get("X-Http-Status-Code-Override") == "308"
	if stored := answer.Header.Get("Range"); unfinished && stored != fmt.Sprint("bytes=0-", last) {
		return fmt.Errorf("the store has %.100q after %d bytes were sent", stored, last+1)
	}
	return nil
}

// Complete implements plain.Upload. The last part has completed the object.
func (*resumableUpload) Complete(context.Context) error { return nil }

// Abort implements plain.Upload. An unfinished session expires by itself.
func (*resumableUpload) Abort(context.Context) error { return nil }
