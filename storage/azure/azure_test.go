package azure

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/objectstore"
	"github.com/spokefs/spokefs/storage/storagetest"
)

func TestCredentialsAsPeopleSaveThem(t *testing.T) {
	const sas, public = "sv=2024-11-04&sp=rl&sig=a%2Bb%3D", "https://acct.blob.core.windows.net"
	key := strings.Repeat("a2V5", 21) + "aw=="
	t.Setenv("AZURE_STORAGE_ACCOUNT", "")
	for _, c := range []struct {
		text, endpoint string
		want           access
	}{
		{"DefaultEndpointsProtocol=https;AccountName=acct;AccountKey=" + key + ";EndpointSuffix=core.chinacloudapi.cn\r\n", "",
			access{endpoint: "https://acct.blob.core.chinacloudapi.cn", account: "acct", key: key}},
		{"BlobEndpoint=" + public + ";SharedAccessSignature=" + sas, "", access{endpoint: public, account: "acct", sas: sas}},
		{"\ufeff# storage\nexport AZURE_STORAGE_ACCOUNT=acct\nexport AZURE_STORAGE_KEY='" + key + "'\n", "", access{endpoint: public, account: "acct", key: key}},
		{`AZURE_STORAGE_CONNECTION_STRING="AccountName=acct;AccountKey=` + key + `"`, "", access{endpoint: public, account: "acct", key: key}},
		{key + "\n", "http://127.0.0.1:10000/dev", access{endpoint: "http://127.0.0.1:10000/dev", account: "dev", key: key}},
		{"?" + sas, public, access{endpoint: public, account: "acct", sas: sas}},
		{key, "", access{}},
		{"secret words", public, access{}},
	} {
		file := filepath.Join(t.TempDir(), "credentials")
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := findAccess(Config{Endpoint: c.endpoint, CredentialsFile: file})
		if refuse := (c.want == access{}); refuse != (err != nil) || !refuse && got != c.want || refuse && strings.Contains(err.Error(), c.text) {
			t.Errorf("%q: got %+v, %v; want %+v", c.text, got, err, c.want)
		}
	}
}

// Without credentials, the managed identity is used. The identity endpoint is ours.
func TestManagedIdentity(t *testing.T) {
	identity := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"access_token":"token","expires_on":"%d","resource":%q,"token_type":"Bearer"}`, time.Now().Add(time.Hour).Unix(), r.FormValue("resource"))
	}))
	defer identity.Close()
	for name, value := range map[string]string{
		"AZURE_TOKEN_CREDENTIALS": "ManagedIdentityCredential", "IDENTITY_ENDPOINT": identity.URL, "IDENTITY_HEADER": "header",
		"AZURE_STORAGE_CONNECTION_STRING": "", "AZURE_STORAGE_KEY": "", "AZURE_STORAGE_SAS_TOKEN": "",
	} {
		t.Setenv(name, value)
	}
	var keys atomic.Int32
	store := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer token":
			w.WriteHeader(http.StatusForbidden)
		case r.FormValue("comp") == "userdelegationkey":
			fmt.Fprintf(w, `<UserDelegationKey><SignedOid>key-%d</SignedOid><SignedTid>tenant</SignedTid><SignedService>b</SignedService>
				<SignedStart>2030-01-01T00:00:00Z</SignedStart><SignedExpiry>2030-01-02T00:00:00Z</SignedExpiry>
				<SignedVersion>2024-11-04</SignedVersion><Value>a2V5</Value></UserDelegationKey>`, keys.Add(1))
		default:
			w.Header().Set("Content-Length", "7")
		}
	}))
	defer store.Close()
	c := New(Config{Container: "packs", Endpoint: store.URL + "/acct"})
	c.web = store.Client()
	if size, err := c.Size(t.Context(), "k"); size != 7 || err != nil {
		t.Errorf("size %d, %v", size, err)
	}
	for i, key := range []string{"key-1", "key-1", "key-2"} {
		url, err := c.SignGet(t.Context(), "k", 0, 1, time.Duration(i/2)*time.Hour) // the last URL outlives the first key
		for _, want := range []string{store.URL + "/acct/packs/k?", "skoid=" + key, "&sp=r&", "&sr=b&", "&sig="} {
			if !strings.Contains(url, want) {
				t.Errorf("URL %d lacks %s: %s, %v", i, want, url, err)
			}
		}
	}
}

func TestMissingCredentialsGetOneLine(t *testing.T) {
	t.Setenv("AZURE_TOKEN_CREDENTIALS", "EnvironmentCredential") // so that the SDK asks no service
	for _, name := range []string{"AZURE_TENANT_ID", "AZURE_STORAGE_CONNECTION_STRING", "AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN"} {
		t.Setenv(name, "")
	}
	store := httptest.NewTLSServer(http.NotFoundHandler())
	defer store.Close()
	_, err := objectstore.NewBucket(New(Config{Container: "packs", Endpoint: store.URL + "/acct"}), "").Size(t.Context(), "k")
	if err == nil || !strings.HasSuffix(err.Error(), "a role on the bucket): no credentials found") {
		t.Error(err)
	}
}

func TestOnlyAWholeListingIsBelieved(t *testing.T) {
	listing := func(end string, keys ...string) string {
		var blobs strings.Builder
		for _, key := range keys {
			blobs.WriteString("<Blob><Name>" + key + "</Name></Blob>")
		}
		return `<EnumerationResults ContainerName="data"><Blobs>` + blobs.String() + "</Blobs>" + end + "</EnumerationResults>"
	}
	var fullPage []string
	for i := range pageSize {
		fullPage = append(fullPage, fmt.Sprintf("%04d", i))
	}
	storagetest.Listings(t, storagetest.Replies{
		ContentType: "application/xml",
		Whole:       map[string]string{listing("<NextMarker/>"): "", listing("<NextMarker/>", "a", "b"): "a b", listing("", "a"): "a"},
		Cut:         []string{listing("<NextMarker>same</NextMarker>"), listing("", fullPage...), "<EnumerationResults/>"},
	}, func(url string) (storage.Bucket, storage.Source) {
		c := New(Config{Container: "data", Endpoint: url + "/account", Anonymous: true})
		return objectstore.NewBucket(c, ""), objectstore.NewSource(c)
	})
}
