package s3

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/spokefs/spokefs/storage"
)

func TestCredentialsForms(t *testing.T) {
	for _, text := range []string{
		"AK\ns/cret=\n",
		"\ufeffAK\r\ns/cret=",
		"# the hub's key\nAK s/cret=\n\n",
		"AWS_ACCESS_KEY_ID=AK\nAWS_SECRET_ACCESS_KEY=s/cret=\n",
		"#AWS_ACCESS_KEY_ID=old\nexport AWS_SECRET_ACCESS_KEY='s/cret='\nexport AWS_ACCESS_KEY_ID=\"AK\" # new\nexport AWS_REGION=x\n",
		"[other]\naws_access_key_id = no\naws_secret_access_key = no\n[default]\naws_access_key_id = AK\naws_secret_access_key = s/cret=\n",
		"[prod]\nregion = x\naws_access_key_id = AK\naws_secret_access_key = s/cret=\n",
		"\ufeffUser name,Access key ID,Secret access key\r\nhub,AK,s/cret=\r\n",
	} {
		file := filepath.Join(t.TempDir(), "credentials")
		write(t, file, text)
		if got, err := credentialsFile(file).Retrieve(t.Context()); err != nil || got != (aws.Credentials{AccessKeyID: "AK", SecretAccessKey: "s/cret="}) {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		"AK\nsecret\ntoken": "AK secret token", "AK\n#secret": "AK #secret ", "AK\n[secret]": "AK [secret] ",
		"AWS_SESSION_TOKEN=token\nAWS_ACCESS_KEY_ID=AK\nAWS_SECRET_ACCESS_KEY=secret": "AK secret token",
	} {
		if c, err := parseCredentials(text); err != nil || c.AccessKeyID+" "+c.SecretAccessKey+" "+c.SessionToken != want {
			t.Errorf("%q: %+v, %v", text, c, err)
		}
	}
	for _, text := range []string{"", "hush", "AWS_SECRET_ACCESS_KEY=hush\nAK", "[a]\naws_access_key_id=hush\n[b]\naws_access_key_id=hush"} {
		if _, err := parseCredentials(text); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func write(t *testing.T, file, text string) {
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// mock opens a bucket on a server with one object, which refuse may guard. The SDK finds only what the test sets.
func mock(t *testing.T, cfg Config, env map[string]string, refuse func(http.ResponseWriter, *http.Request) bool) *Bucket {
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	for name, value := range env {
		t.Setenv(name, value)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case refuse(w, r):
		case r.Method == http.MethodPut && string(body) != "x":
			w.WriteHeader(http.StatusNotImplemented)
		case r.URL.Query().Has("list-type"):
			io.WriteString(w, `<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>key</Key><ETag>"e"</ETag><Size>1</Size><StorageClass>DEEP_ARCHIVE</StorageClass></Contents></ListBucketResult>`)
		default:
			w.Header().Set("ETag", `"e"`)
			io.WriteString(w, "x")
		}
	}))
	t.Cleanup(server.Close)
	cfg.Endpoint, cfg.Bucket = server.URL, "data"
	b, err := New(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func refuseIf(refuse bool, w http.ResponseWriter, status int, code, message string) bool {
	if refuse {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
	}
	return refuse
}

func listAndGet(t *testing.T, b *Bucket) error {
	_, _, err := b.Source().List(t.Context(), "", "")
	return errors.Join(err, b.Source().Get(t.Context(), "key", "e", 0, make([]byte, 1)))
}

func signedFor(r *http.Request, text string) bool {
	return strings.Contains(r.Header.Get("Authorization"), text)
}

func TestRegion(t *testing.T) {
	for name, c := range map[string]struct {
		key, env, header, message string
		refusals                  int64
	}{
		"key before environment": {key: "eu-west-1", env: "us-west-2"},
		"environment":            {env: "eu-west-1"},
		"redirect":               {header: "eu-west-1", refusals: 1},
		"message":                {key: "us-west-2", message: "the region 'us-west-2' is wrong; expecting 'eu-west-1'", refusals: 1},
	} {
		t.Run(name, func(t *testing.T) {
			var refusals atomic.Int64
			b := mock(t, Config{Region: c.key, AccessKey: "a", Secret: "s"}, map[string]string{"AWS_REGION": c.env}, func(w http.ResponseWriter, r *http.Request) bool {
				if signedFor(r, "/eu-west-1/") {
					return false
				}
				refusals.Add(1)
				w.Header().Set("X-Amz-Bucket-Region", c.header)
				return refuseIf(c.header != "", w, 301, "PermanentRedirect", "") || refuseIf(true, w, 400, "AuthorizationHeaderMalformed", c.message)
			})
			if err := errors.Join(b.Put(t.Context(), "key", []byte("x")), listAndGet(t, b)); err != nil || refusals.Load() != c.refusals {
				t.Errorf("%d refusals: %v", refusals.Load(), err)
			}
		})
	}
}

func TestPublicAndRequesterPaysBuckets(t *testing.T) {
	public := func(w http.ResponseWriter, r *http.Request) bool {
		return refuseIf(signedFor(r, "AWS4"), w, 403, "InvalidAccessKeyId", "")
	}
	pays := func(w http.ResponseWriter, r *http.Request) bool {
		return refuseIf(r.Header.Get("X-Amz-Request-Payer") != "requester", w, 403, "AccessDenied", "")
	}
	keys := map[string]string{"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "s"}
	for name, c := range map[string]struct {
		cfg    Config
		env    map[string]string
		refuse func(http.ResponseWriter, *http.Request) bool
		want   error
	}{
		"anonymous":                 {Config{Anonymous: true}, keys, public, nil},
		"public, no credentials":    {Config{}, nil, public, nil},
		"private, no credentials":   {Config{}, nil, pays, storage.ErrUnavailable},
		"requester pays":            {Config{RequesterPays: true}, keys, pays, nil},
		"never pays without asking": {Config{}, keys, pays, storage.ErrDenied},
	} {
		t.Run(name, func(t *testing.T) {
			if err := listAndGet(t, mock(t, c.cfg, c.env, c.refuse)); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

func TestArchivedObject(t *testing.T) {
	b := mock(t, Config{Anonymous: true}, nil, func(w http.ResponseWriter, r *http.Request) bool {
		return refuseIf(r.URL.Path == "/data/key", w, 403, "InvalidObjectState", "")
	})
	if page, _, err := b.Source().List(t.Context(), "", ""); err != nil || len(page) != 1 || !page[0].Archived {
		t.Errorf("listing: %+v, %v", page, err)
	}
	if err := listAndGet(t, b); !errors.Is(err, storage.ErrArchived) || errors.Is(err, storage.ErrDenied) {
		t.Errorf("got %v", err)
	}
}

func TestRenewedCredentialsAreFound(t *testing.T) {
	for code, status := range map[string]int{"ExpiredToken": 400, "InvalidAccessKeyId": 403} {
		file := filepath.Join(t.TempDir(), "credentials")
		write(t, file, "[default]\naws_access_key_id = old\naws_secret_access_key = s\n")
		b := mock(t, Config{}, map[string]string{"AWS_SHARED_CREDENTIALS_FILE": file}, func(w http.ResponseWriter, r *http.Request) bool {
			return refuseIf(!signedFor(r, "=new/"), w, status, code, "")
		})
		if err := listAndGet(t, b); !errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrDenied) {
			t.Errorf("%s: %v", code, err)
		}
		write(t, file, "[default]\naws_access_key_id = new\naws_secret_access_key = s\n")
		if err := listAndGet(t, b); err != nil {
			t.Errorf("%s, after the renewal: %v", code, err)
		}
	}
}

func TestATokenIsRenewedBeforeItExpires(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(dir+name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("/credentials", "[default]\ncredential_process = cat "+dir+"/token\n")
	env := map[string]string{"AWS_SHARED_CREDENTIALS_FILE": dir + "/credentials"}
	b := mock(t, Config{}, env, func(http.ResponseWriter, *http.Request) bool { return false })
	soon := time.Now().Add(50 * time.Second).Format(time.RFC3339)
	for _, key := range []string{"first", "second"} {
		write("/token", `{"Version": 1, "AccessKeyId": "`+key+`", "SecretAccessKey": "s", "Expiration": "`+soon+`"}`)
		if got, err := b.found.Retrieve(t.Context()); got.AccessKeyID != key {
			t.Errorf("the key is %q, want %q: %v", got.AccessKeyID, key, err)
		}
	}
}

func TestAFailedRenewalLeavesMinutesToTryAgain(t *testing.T) {
	var asked atomic.Int64
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) > 1 {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		soon := time.Now().Add(4 * time.Minute).Format(time.RFC3339)
		fmt.Fprintf(w, `{"AccessKeyId": "first", "SecretAccessKey": "s", "Token": "t", "Expiration": %q}`, soon)
	}))
	defer issuer.Close()
	env := map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": issuer.URL}
	b := mock(t, Config{}, env, func(http.ResponseWriter, *http.Request) bool { return false })
	for range 2 {
		if got, err := b.found.Retrieve(t.Context()); got.AccessKeyID != "first" {
			t.Errorf("the key is %q: %v", got.AccessKeyID, err)
		}
	}
	if asked.Load() < 2 {
		t.Error("a token with four minutes left is not renewed")
	}
}
