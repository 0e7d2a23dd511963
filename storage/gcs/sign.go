package gcs

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/textfile"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// SignGet implements direct.Signer with a V4 signature, which covers the Range header.
func (c *Client) SignGet(ctx context.Context, key string, off, n int64, lifetime time.Duration) (string, error) {
	return c.sign(ctx, http.MethodGet, key, map[string]string{"range": direct.RangeHeader(off, n)}, lifetime)
}

// PutChecksum implements direct.Signer.
func (c *Client) PutChecksum() direct.Algorithm { return direct.CRC32C }

// SignPut implements direct.Signer with a V4 signature, which covers the length, the checksum and the condition.
func (c *Client) SignPut(ctx context.Context, o direct.Object, lifetime time.Duration) (direct.Upload, error) {
	headers := map[string]string{
		"x-goog-content-length-range": fmt.Sprintf("%d,%[1]d", o.Size),
		"x-goog-hash":                 string(o.Algorithm) + "=" + o.EncodedSum(),
		"x-goog-if-generation-match":  noGeneration,
	}
	url, err := c.sign(ctx, http.MethodPut, o.Key, headers, lifetime)
	return direct.Upload{URL: direct.URL(url), Headers: headers}, err
}

// sign returns the URL of a request with these headers, whose names are in lower case.
func (c *Client) sign(ctx context.Context, method, key string, headers map[string]string, lifetime time.Duration) (string, error) {
	account, err := c.account.get()
	if errors.Is(err, errNoAccountKey) && c.identity != nil {
		account, err = c.identity.account(ctx)
	}
	if err != nil {
		return "", err
	}
	endpoint, err := url.Parse(c.endpoint)
	if err != nil {
		return "", err
	}
	r := signedRequest{
		method: method, path: "/" + c.bucket + "/" + key, email: account.email, at: time.Now(), lifetime: lifetime,
		headers: map[string]string{"host": endpoint.Hostname()},
	}
	maps.Copy(r.headers, headers)
	target, text := r.canonical()
	signature, err := account.sign(ctx, []byte(text))
	if err != nil {
		return "", err
	}
	return c.endpoint + target + "&X-Goog-Signature=" + hex.EncodeToString(signature), nil
}

// signedRequest is a request of the XML API.
type signedRequest struct {
	method, path, email string
	headers             map[string]string // by their lower-case names
	at                  time.Time
	lifetime            time.Duration
}

// canonical returns the URL's path and query without the signature, and the text to sign.
func (r signedRequest) canonical() (target, toSign string) {
	const algorithm = "GOOG4-RSA-SHA256"
	stamp := r.at.UTC().Format("20060102T150405Z")
	scope := stamp[:8] + "/auto/storage/goog4_request"
	names := slices.Sorted(maps.Keys(r.headers))
	var headers strings.Builder
	for _, name := range names {
		headers.WriteString(name + ":" + r.headers[name] + "\n")
	}
	signed := strings.Join(names, ";")
	query := url.Values{
		"X-Goog-Algorithm": {algorithm}, "X-Goog-Credential": {r.email + "/" + scope}, "X-Goog-Date": {stamp},
		"X-Goog-Expires": {strconv.Itoa(int(r.lifetime.Seconds()))}, "X-Goog-SignedHeaders": {signed},
	}.Encode()
	path := strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(r.path))
	request := sha256.Sum256([]byte(strings.Join([]string{r.method, path, query, headers.String(), signed, "UNSIGNED-PAYLOAD"}, "\n")))
	return path + "?" + query, strings.Join([]string{algorithm, stamp, scope, hex.EncodeToString(request[:])}, "\n")
}

// serviceAccount is who signs.
type serviceAccount struct {
	email string
	sign  func(ctx context.Context, text []byte) ([]byte, error)
}

// accountFile reads a service account's key for each use, so that it can be replaced at any time.
type accountFile struct {
	path string // empty: GOOGLE_APPLICATION_CREDENTIALS

	mu     sync.Mutex // guards the fields below
	text   string
	parsed serviceAccount
}

var errNoAccountKey = fmt.Errorf("%w: hub.bucket.credentials must be the JSON key of a service account", direct.ErrCannotSign)

func (f *accountFile) get() (serviceAccount, error) {
	path := cmp.Or(f.path, os.Getenv("GOOGLE_APPLICATION_CREDENTIALS"))
	if path == "" {
		return serviceAccount{}, errNoAccountKey
	}
	text, err := textfile.Read(path)
	if err != nil {
		return serviceAccount{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if text != f.text || f.parsed.sign == nil {
		f.text = text
		f.parsed, err = parseAccount(text)
	}
	return f.parsed, err
}

func parseAccount(text string) (serviceAccount, error) {
	var file struct {
		Email string `json:"client_email"`
		Key   string `json:"private_key"`
	}
	if json.Unmarshal([]byte(text), &file) != nil || file.Email == "" {
		return serviceAccount{}, errNoAccountKey
	}
	block, _ := pem.Decode([]byte(file.Key))
	if block == nil {
		return serviceAccount{}, errNoAccountKey
	}
	parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
	key, ok := parsed.(*rsa.PrivateKey)
	if !ok {
		return serviceAccount{}, errNoAccountKey
	}
	return serviceAccount{file.Email, func(_ context.Context, text []byte) ([]byte, error) {
		sum := sha256.Sum256(text)
		return rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
	}}, nil
}
