// Package gcs is a client of Google Cloud Storage's JSON API, for package objectstore.
package gcs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"net/url"
	"strings"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/objectstore"
)

// Config names a bucket.
type Config struct {
	Bucket string
	// Endpoint is the server's URL; empty: Google's. Requests over plain HTTP, as to an emulator, carry no token.
	Endpoint string
	// CredentialsFile is a JSON file of Google's; empty: Application Default Credentials.
	CredentialsFile string
	// Anonymous sends no token.
	Anonymous bool
}

// Client implements objectstore.Client.
type Client struct {
	bucket, endpoint string
	web              *http.Client
	tokens           *tokens // nil if none is sent
	account          *accountFile
	identity         *identity // signs if account has no key; nil if no token is sent
}

// New returns a client. It makes no request.
func New(cfg Config) *Client {
	c := &Client{
		bucket: cfg.Bucket, endpoint: strings.TrimSuffix(cmp.Or(cfg.Endpoint, "https://storage.googleapis.com"), "/"),
		web: &http.Client{Transport: objectstore.Transport()}, account: &accountFile{path: cfg.CredentialsFile},
	}
	if !cfg.Anonymous && strings.HasPrefix(c.endpoint, "https:") {
		c.tokens = &tokens{file: cfg.CredentialsFile, scope: storageScope}
		c.identity = newIdentity(cfg.CredentialsFile, c.web)
	}
	return c
}

// Name implements objectstore.Client.
func (c *Client) Name() string { return "gs://" + c.bucket }

// object is an object's metadata.
type object struct {
	Name       string    `json:"name"`
	Size       int64     `json:"size,string,omitzero"`
	Generation string    `json:"generation,omitzero"`
	CRC32C     string    `json:"crc32c,omitzero"`
	Updated    time.Time `json:"updated,omitzero"`

	MD5      []byte            `json:"md5Hash,omitzero"`
	Metadata map[string]string `json:"metadata,omitzero"`
}

// request returns a request for the bucket's objects, or for one of them. api is "", "/upload" or "/download".
func (c *Client) request(ctx context.Context, method, api, key string, query url.Values) (*http.Request, error) {
	target := c.endpoint + api + "/storage/v1/b/" + url.PathEscape(c.bucket) + "/o"
	if key != "" {
		target += "/" + strings.ReplaceAll(url.QueryEscape(key), "+", "%20")
	}
	return http.NewRequestWithContext(ctx, method, target+"?"+query.Encode(), nil)
}

// send makes a request, and returns a successful response.
func (c *Client) send(r *http.Request) (*http.Response, error) {
	if c.tokens != nil {
		token, err := c.tokens.get()
		if err != nil {
			return nil, fmt.Errorf("%w: %w", objectstore.ErrNoCredentials, err)
		}
		token.SetAuthHeader(r)
	}
	answer, err := c.web.Do(r)
	if err != nil || answer.StatusCode < 300 {
		return answer, err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusUnauthorized && c.tokens != nil {
		c.tokens.forget()
	}
	body, err := io.ReadAll(io.LimitReader(answer.Body, 64<<10))
	if err != nil {
		return nil, err
	}
	return nil, refusal(answer.StatusCode, body)
}

// refusal interprets an error response, which is JSON except for downloads.
func refusal(status int, body []byte) error {
	var parsed struct{ Error struct{ Message string } }
	r := &objectstore.Refusal{Status: status, Text: string(body)}
	if json.Unmarshal(body, &parsed) == nil {
		r.Text = parsed.Error.Message
	}
	switch text := strings.ToLower(r.Text); {
	case status == http.StatusNotFound && strings.Contains(text, "bucket does not exist"):
		r.Kind = objectstore.ErrNoBucket
	case status == http.StatusBadRequest && strings.Contains(text, "crc32c"): // damaged on the way
		r.Kind = storage.ErrUnavailable
	}
	return r
}

// call makes a request without a body, and decodes the answer into out unless that is nil.
func (c *Client) call(ctx context.Context, method, key string, query url.Values, out any) error {
	r, err := c.request(ctx, method, "", key, query)
	if err != nil {
		return err
	}
	return c.decode(r, out)
}

func (c *Client) decode(r *http.Request, out any) error {
	answer, err := c.send(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, 16<<20))
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(body, out)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// noGeneration is the generation of a key that is free.
const noGeneration = "0"

// Create implements objectstore.Client.
func (c *Client) Create(ctx context.Context, key string, body []byte) error {
	return c.upload(ctx, object{Name: key}, noGeneration, body)
}

// upload replaces a generation of an object. The checksum goes in the metadata, which makes the upload multipart.
func (c *Client) upload(ctx context.Context, o object, generation string, body []byte) error {
	r, err := c.request(ctx, http.MethodPost, "/upload", "", url.Values{"uploadType": {"multipart"}, "ifGenerationMatch": {generation}})
	if err != nil {
		return err
	}
	o.CRC32C = base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.Checksum(body, castagnoli)))
	var frame bytes.Buffer // what surrounds body, which is not copied
	parts := multipart.NewWriter(&frame)
	metadata, _ := parts.CreatePart(textproto.MIMEHeader{"Content-Type": {"application/json"}})
	json.NewEncoder(metadata).Encode(o)
	parts.CreatePart(textproto.MIMEHeader{"Content-Type": {"application/octet-stream"}})
	cut := frame.Len()
	parts.Close()
	r.Header.Set("Content-Type", "multipart/related; boundary="+parts.Boundary())
	r.ContentLength = int64(frame.Len() + len(body))
	r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(frame.Bytes()[:cut]), bytes.NewReader(body), bytes.NewReader(frame.Bytes()[cut:])))
	var stored object
	if err := c.decode(r, &stored); err != nil || stored.CRC32C == o.CRC32C {
		return err
	}
	return errors.New("the store has not confirmed the checksum") // the next attempt compares the object
}

// Read implements objectstore.Client.
func (c *Client) Read(ctx context.Context, key, version string, off, n int64) (objectstore.Part, error) {
	query := url.Values{"alt": {"media"}}
	if version != "" {
		query.Set("ifGenerationMatch", version)
	}
	r, err := c.request(ctx, http.MethodGet, "/download", key, query)
	if err != nil {
		return objectstore.Part{}, err
	}
	r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", off, off+n-1))
	r.Header.Set("Accept-Encoding", "gzip") // otherwise an object with that encoding comes decompressed, and whole
	answer, err := c.send(r)
	if err != nil {
		return objectstore.Part{}, err
	}
	h := answer.Header
	return objectstore.Part{Body: answer.Body, ContentRange: h.Get("Content-Range"),
		Length: answer.ContentLength, Version: h.Get("X-Goog-Generation")}, nil
}

// Size implements objectstore.Client.
func (c *Client) Size(ctx context.Context, key string) (int64, error) {
	var o object
	err := c.call(ctx, http.MethodGet, key, url.Values{"fields": {"size"}}, &o)
	return o.Size, err
}

// Delete implements objectstore.Client.
func (c *Client) Delete(ctx context.Context, key string) error {
	return c.call(ctx, http.MethodDelete, key, nil, nil)
}

// List implements objectstore.Client. Every storage class can be read at once, so no object counts as archived.
func (c *Client) List(ctx context.Context, prefix, after, token string) (page storage.Page, err error) {
	query := url.Values{"prefix": {prefix}, "maxResults": {"1000"}, "fields": {"kind,nextPageToken,items(name,size,generation,updated)"}}
	if after != "" {
		query.Set("startOffset", after)
	}
	if token != "" {
		query.Set("pageToken", token)
	}
	var answer struct {
		Kind          string
		NextPageToken string
		Items         []object
	}
	if err := c.call(ctx, http.MethodGet, "", query, &answer); err != nil {
		return page, err
	}
	switch page.Token = answer.NextPageToken; {
	case page.Token != "":
		page.Ending = storage.Truncated
	case answer.Kind == "storage#objects" || answer.Items != nil: // an empty listing has only its kind
		page.Ending = storage.LastPage
	}
	for _, o := range answer.Items {
		page.Objects = append(page.Objects, storage.SourceObject{Key: o.Name, ETag: o.Generation, Size: o.Size, Modified: o.Updated})
	}
	return page, nil
}
