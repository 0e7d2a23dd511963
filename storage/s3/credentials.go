package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"

	"github.com/spokefs/spokefs/internal/textfile"
	"github.com/spokefs/spokefs/storage"
)

// credentialsFile is the path of Config.CredentialsFile.
type credentialsFile string

// Retrieve implements aws.CredentialsProvider.
func (f credentialsFile) Retrieve(context.Context) (aws.Credentials, error) {
	text, err := textfile.Read(string(f))
	if err != nil {
		return aws.Credentials{}, err
	}
	c, err := parseCredentials(text)
	if err != nil {
		return c, fmt.Errorf("%s: %w", f, err)
	}
	return c, nil
}

// parseCredentials accepts the access key, the secret and an optional session token as bare words, as shell
// assignments, as an AWS credentials file or as the CSV file of the AWS console. Errors never quote the text.
func parseCredentials(text string) (aws.Credentials, error) {
	profiles, profile := map[string]*aws.Credentials{}, "default"
	set := func(name, value string) bool {
		c := profiles[profile]
		if c == nil {
			c = &aws.Credentials{}
		}
		field := credentialField(c, name)
		if field != nil {
			*field, profiles[profile] = unquote(value), c
		}
		return field != nil
	}
	var words, header []string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		name, value, assigns := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		switch cells := strings.Split(line, ","); {
		case line == "" || line == "#" || strings.HasPrefix(line, "# ") || line[0] == '#' && assigns && strings.Contains(name, "_"):
		case line[0] == '[' && line[len(line)-1] == ']':
			profile = strings.TrimSpace(line[1 : len(line)-1])
		case assigns && set(name, value):
		case len(cells) > 1 && strings.Contains(strings.ToLower(line), "access key id"):
			header = cells
		case len(cells) == len(header):
			for i, cell := range cells {
				set(header[i], cell)
			}
		default:
			words = append(words, strings.Fields(line)...)
		}
	}
	if len(profiles) == 0 && len(words) < 2 { // a bare secret may look like a profile's name
		words = strings.Fields(text)
	}
	c := profiles["default"]
	switch {
	case len(profiles) == 0 && (len(words) == 2 || len(words) == 3):
		words = append(words, "")
		c = &aws.Credentials{AccessKeyID: words[0], SecretAccessKey: words[1], SessionToken: words[2]}
	case len(profiles) == 1:
		for _, c = range profiles {
		}
	case len(profiles) > 1 && c == nil:
		return aws.Credentials{}, errors.New("it has several profiles, and none is called default")
	}
	if c == nil || !c.HasKeys() {
		return aws.Credentials{}, errors.New("want an access key and a secret: " +
			"one per line, or as AWS_ACCESS_KEY_ID= and AWS_SECRET_ACCESS_KEY= lines")
	}
	return *c, nil
}

func credentialField(c *aws.Credentials, name string) *string {
	switch strings.TrimPrefix(strings.ReplaceAll(strings.ToLower(unquote(name)), " ", "_"), "aws_") {
	case "access_key_id":
		return &c.AccessKeyID
	case "secret_access_key":
		return &c.SecretAccessKey
	case "session_token", "security_token":
		return &c.SessionToken
	}
	return nil
}

// unquote removes the quotes around a value, and a comment after it.
func unquote(s string) string {
	if s = strings.TrimSpace(s); s != "" && (s[0] == '"' || s[0] == '\'') {
		s, _, _ = strings.Cut(s[1:], s[:1])
		return s
	}
	s, _, _ = strings.Cut(s, " #")
	return strings.TrimSpace(s)
}

// errNoCredentials means that the SDK's search for credentials failed.
var errNoCredentials error = &explained{"no credentials found", []error{storage.ErrNoCredentials}}

// sdkCredentials are those that the AWS SDK finds. The SDK reads ~/.aws/credentials only once, so the search is
// repeated after the store has rejected them.
type sdkCredentials struct {
	search func(context.Context) (aws.Config, error)

	mu       sync.Mutex // guards provider
	provider aws.CredentialsProvider
}

// Retrieve implements aws.CredentialsProvider.
func (s *sdkCredentials) Retrieve(ctx context.Context) (c aws.Credentials, err error) {
	s.mu.Lock()
	if s.provider == nil {
		var found aws.Config
		found, err = s.search(ctx)
		s.provider = found.Credentials
	}
	provider := s.provider
	s.mu.Unlock()
	if err == nil {
		c, err = provider.Retrieve(ctx)
	}
	if err != nil {
		s.forget()
		return c, fmt.Errorf("%w: %w", errNoCredentials, err)
	}
	return c, nil
}

// loadConfig is the SDK's search. The SDK renews a token minutes before it expires, unless a margin is set. Only the token of a
// credential_process needs one, or it could expire while its request is on the way.
func loadConfig(ctx context.Context, opts ...func(*config.LoadOptions) error) (aws.Config, error) {
	found, err := config.LoadDefaultConfig(ctx, opts...)
	if err != nil || !aws.IsCredentialsProvider(found.Credentials, (*processcreds.Provider)(nil)) {
		return found, err
	}
	margin := config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = time.Minute })
	return config.LoadDefaultConfig(ctx, append(slices.Clip(opts), margin)...)
}

func (s *sdkCredentials) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.provider = nil
}

// uncachedSigner derives the signing key for each request. The SDK's signer caches it by access key until
// midnight, and would miss a new secret.
type uncachedSigner struct{}

// SignHTTP implements s3.HTTPSignerV4.
func (uncachedSigner) SignHTTP(
	ctx context.Context, c aws.Credentials, r *http.Request, hash, service, region string, at time.Time, opts ...func(*v4.SignerOptions),
) error {
	return v4.NewSigner(func(o *v4.SignerOptions) {
		o.DisableURIPathEscaping = true
	}).SignHTTP(ctx, c, r, hash, service, region, at, opts...)
}
