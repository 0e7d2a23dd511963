// Package s3 is a storage.Bucket on any server that speaks S3: MinIO, AWS, others. Each key is written
// once, by a conditional PUT. If the response is lost, the PUT is repeated, and it succeeds if the object that it
// finds has the same content.
//
// A Bucket has no goroutines of its own and is safe for concurrent use.
package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/internal/percore"
	"github.com/spokefs/spokefs/storage"
)

// Config of a Bucket.
type Config struct {
	// Endpoint is the server's URL; empty: AWS.
	Endpoint string
	// Bucket is the bucket's name; it must exist.
	Bucket string
	// Prefix is put before every key, with a '/' between; may be empty.
	Prefix string
	// Region defaults to the AWS SDK's setting, or else "us-east-1". If the store names another, that one is used.
	Region string
	// AccessKey and Secret; empty: as the AWS SDK finds them.
	AccessKey, Secret string
	// CredentialsFile holds them instead, optionally with a session token. It is read for each request, so
	// expiring credentials can be replaced without a restart.
	CredentialsFile string
	// Anonymous sends unsigned requests.
	Anonymous bool
	// RequesterPays accepts the charges for the requests of Source.
	RequesterPays bool
	// SSE and SSEKey go with each PUT as x-amz-server-side-encryption and its KMS key id, if not empty.
	SSE, SSEKey string
	// Attempts bounds how often a request is made. Default 4.
	Attempts int
	// Timeout bounds how long an attempt may make no progress. An upload that has been slow gets longer. Default 60 s.
	Timeout time.Duration
	// Addressing is "path" or "virtual". By default, or with "auto", an Endpoint gets paths unless it refuses them.
	Addressing string
}

// maxBackoff bounds the wait between two attempts. Callers try again too, and wait longer.
const maxBackoff = 250 * time.Millisecond

// Bucket implements storage.Bucket.
type Bucket struct {
	cfg      Config
	client   *s3.Client
	region   atomic.Pointer[string]
	style    addressing
	found    *sdkCredentials // used if cfg names no credentials
	public   atomic.Bool     // no credentials were found, and Source has succeeded without
	needsMD5 atomic.Bool     // the store does not verify CRC32C
}

// New returns the bucket. It makes no request.
func New(ctx context.Context, cfg Config) (*Bucket, error) {
	if cfg.Attempts == 0 {
		cfg.Attempts = 4
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = 60 * time.Second
	}
	if cfg.Prefix = strings.Trim(cfg.Prefix, "/"); cfg.Prefix != "" {
		cfg.Prefix += "/"
	}
	// The SDK's own kind of client, so that it can add the certificates of AWS_CA_BUNDLE.
	web := awshttp.NewBuildableClient().WithTimeout(cfg.Timeout).WithTransportOptions(func(t *http.Transport) {
		conns := percore.BucketConnections()
		t.MaxIdleConns, t.MaxIdleConnsPerHost, t.MaxConnsPerHost = conns, conns, conns
		t.ReadBufferSize, t.WriteBufferSize, t.DialContext = recordSize, recordSize, withLargeWrites(t.DialContext)
		// HTTP/2 would put all transfers on one connection, and keep using it after it has stalled.
		t.Protocols = &http.Protocols{}
		t.Protocols.SetHTTP1(true)
		t.ForceAttemptHTTP2, t.TLSClientConfig.NextProtos = false, nil
	})
	opts := []func(*config.LoadOptions) error{
		config.WithRegion(cfg.Region), config.WithDefaultRegion("us-east-1"), config.WithHTTPClient(web),
	}
	if cfg.AccessKey != "" {
		opts = append(opts, config.WithCredentialsProvider(credentials.NewStaticCredentialsProvider(cfg.AccessKey, cfg.Secret, "")))
	}
	b := &Bucket{cfg: cfg, found: &sdkCredentials{}}
	if err := b.style.configure(cfg.Addressing, cfg.Endpoint); err != nil {
		return nil, err
	}
	b.found.search = func(ctx context.Context) (aws.Config, error) { return loadConfig(ctx, opts...) }
	ac, err := b.found.search(ctx)
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	b.found.provider = ac.Credentials
	b.region.Store(&ac.Region)
	b.client = s3.NewFromConfig(ac, func(o *s3.Options) {
		if cfg.Endpoint != "" {
			o.BaseEndpoint = aws.String(cfg.Endpoint)
		}
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		o.Retryer = retry.NewStandard(func(r *retry.StandardOptions) {
			r.MaxAttempts, r.MaxBackoff, r.RateLimiter = cfg.Attempts, maxBackoff, ratelimit.None // stalls would use up a quota of retries
			r.Retryables = append(r.Retryables, retry.RetryableErrorCode{Codes: map[string]struct{}{"ConditionalRequestConflict": {}}})
		})
		o.HTTPClient = newStallGuard(o.HTTPClient, cfg.Timeout)
		switch {
		case cfg.Anonymous:
			unsigned(o)
		case cfg.CredentialsFile != "":
			o.Credentials, o.HTTPSignerV4 = credentialsFile(cfg.CredentialsFile), uncachedSigner{}
		case cfg.AccessKey == "":
			o.Credentials, o.HTTPSignerV4 = b.found, uncachedSigner{}
		}
	})
	return b, nil
}

func (b *Bucket) key(key string) (*string, error) {
	if key == "" || len(key) > storage.MaxKeyLen {
		return nil, fmt.Errorf("s3: key %q: %w", key, storage.ErrInvalid)
	}
	return aws.String(b.cfg.Prefix + key), nil
}

// Put implements storage.Bucket.
func (b *Bucket) Put(ctx context.Context, key string, body []byte) error {
	k, err := b.key(key)
	if err != nil {
		return err
	}
	if err = b.wrap("put", key, b.putChecked(ctx, key, b.creation(k, int64(len(body))), body)); errors.Is(err, storage.ErrExist) {
		return b.compare(ctx, key, body, err)
	}
	return err
}

// creation returns a PUT that replaces no object, without its body and checksum.
func (b *Bucket) creation(k *string, size int64) s3.PutObjectInput {
	in := s3.PutObjectInput{
		Bucket: &b.cfg.Bucket, Key: k, IfNoneMatch: aws.String("*"), ContentLength: &size,
		ServerSideEncryption: types.ServerSideEncryption(b.cfg.SSE),
	}
	if b.cfg.SSEKey != "" {
		in.SSEKMSKeyId = &b.cfg.SSEKey
	}
	return in
}

// ReleasesBodies implements storage.Releaser.
func (b *Bucket) ReleasesBodies() storage.Bucket { return b }

// compare returns nil if the stored object has the given content, and otherwise taken.
func (b *Bucket) compare(ctx context.Context, key string, body []byte, taken error) error {
	k, _ := b.key(key)
	head, err := b.head(ctx, k)
	if err != nil {
		return b.wrap("head", key, err)
	}
	sum := md5.Sum(body)
	if aws.ToInt64(head.ContentLength) == int64(len(body)) && strings.Trim(aws.ToString(head.ETag), `"`) == hex.EncodeToString(sum[:]) {
		return nil
	}
	if aws.ToInt64(head.ContentLength) == int64(len(body)) { // an ETag need not be an MD5
		there := make([]byte, len(body))
		if err := b.Get(ctx, key, 0, there); err != nil || bytes.Equal(there, body) {
			return err
		}
	}
	return taken
}

// Get implements storage.Bucket.
func (b *Bucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	if len(p) == 0 {
		return nil
	}
	k, err := b.key(key)
	if err != nil {
		return err
	}
	for n := 1; ; n++ { // the SDK does not try again once the body has begun
		if broken, err := b.get(ctx, k, off, p); !broken || n >= b.cfg.Attempts {
			return b.wrap("get", key, err)
		}
	}
}

// get makes one GET. broken reports that its body ended early.
func (b *Bucket) get(ctx context.Context, k *string, off int64, p []byte) (broken bool, err error) {
	in := &s3.GetObjectInput{Bucket: &b.cfg.Bucket, Key: k, Range: aws.String(fmt.Sprintf("bytes=%d-%d", off, off+int64(len(p))-1))}
	got, err := request(ctx, b, func(o option) (*s3.GetObjectOutput, error) { return b.client.GetObject(ctx, in, o) })
	if err != nil {
		return false, err
	}
	defer got.Body.Close()
	if n := aws.ToInt64(got.ContentLength); n < int64(len(p)) {
		return false, fmt.Errorf("%w: %d bytes at %d, want %d", errShort, n, off, len(p))
	}
	err = partial.ReadFull(ctx, got.Body, p)
	return err != nil, err
}

func (b *Bucket) head(ctx context.Context, k *string) (*s3.HeadObjectOutput, error) {
	return request(ctx, b, func(o option) (*s3.HeadObjectOutput, error) {
		return b.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &b.cfg.Bucket, Key: k}, o)
	})
}

// Size implements storage.Bucket.
func (b *Bucket) Size(ctx context.Context, key string) (int64, error) {
	k, err := b.key(key)
	if err != nil {
		return 0, err
	}
	head, err := b.head(ctx, k)
	if err != nil {
		return 0, b.wrap("head", key, err)
	}
	return aws.ToInt64(head.ContentLength), nil
}

// Delete implements storage.Bucket.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	k, err := b.key(key)
	if err != nil {
		return err
	}
	_, err = request(ctx, b, func(o option) (*s3.DeleteObjectOutput, error) {
		return b.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.cfg.Bucket, Key: k}, o)
	})
	if err = b.wrap("delete", key, err); errors.Is(err, storage.ErrNotExist) {
		return nil
	}
	return err
}
