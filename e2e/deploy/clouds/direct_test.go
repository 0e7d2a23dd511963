package clouds

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/objectstore"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// serviceAccountFile returns a new key in the form of Google's.
func serviceAccountFile(t *testing.T) string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	text, err := json.Marshal(map[string]string{
		"type": "service_account", "client_email": "hub@example.org",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
	})
	must(t, err)
	file := filepath.Join(t.TempDir(), "account.json")
	must(t, os.WriteFile(file, text, 0o600))
	return file
}

func TestDirectReadsAndWrites(t *testing.T) {
	eachCloud(t, func(t *testing.T, c cloud) {
		t.Parallel()
		c.create(t, "packs")
		if c.kind == "gcs" {
			c.credentials = serviceAccountFile(t)
		}
		const config = "[hub.bucket]\nkind = %q\nbucket = \"packs\"\nprefix = \"a b\"\nendpoint = %q\ncredentials = %q"
		w, ctx := harness.Open(t, harness.Spec{Config: fmt.Sprintf(config, c.kind, c.endpoint, c.credentials)}), t.Context()
		data := make([]byte, 8<<20)
		rand.Read(data)
		must(t, w.Hub.Admin.Write(ctx, "main", "large", bytes.NewReader(data)))
		grant := system.Grant{Namespace: "main", DirectReads: true, DirectWrites: true}
		must(t, w.Hub.Admin.SetGrant(ctx, admin.Grant{Spoke: "far", Grant: grant}))
		far, err := w.Join(ctx, "far", harness.Spec{})
		must(t, err)
		var got bytes.Buffer
		must(t, far.Admin.Read(ctx, "main", "large", &got))
		status, err := far.Admin.Status(ctx)
		must(t, err)
		if l := status.Link; !bytes.Equal(got.Bytes(), data) || l.DirectFailures > 0 || l.DirectBytes < int64(len(data))/2 {
			t.Errorf("read %d of %d bytes: %+v", got.Len(), len(data), l)
		}

		data = make([]byte, 32<<20)
		for saves := 0; status.Link.DirectWriteBytes == 0; saves++ { // a busy machine flushes parts that are too small
			rand.Read(data)
			must(t, far.Admin.Write(ctx, "main", "saved", bytes.NewReader(data)))
			got.Reset()
			must(t, w.Hub.Admin.Read(ctx, "main", "saved", &got))
			status, err = far.Admin.Status(ctx)
			must(t, err)
			if l := status.Link; !bytes.Equal(got.Bytes(), data) || l.DirectWriteFailures > 0 || saves == 10 {
				t.Fatalf("read back %d of %d bytes, after %d saves: %+v", got.Len(), len(data), saves, l)
			}
		}
	})
}

// Azurite checks signatures, which Google's emulator does not.
func TestAnAzureURLReadsOneObjectForAWhile(t *testing.T) {
	c, ctx := startAzure(t), t.Context()
	c.create(t, "packs")
	bucket := objectstore.NewBucket(c.client("packs"), "")
	must(t, bucket.Put(ctx, "ns/k", []byte("x")))
	for _, try := range []struct {
		method   string
		lifetime time.Duration
		want     int
	}{{"DELETE", time.Hour, http.StatusForbidden}, {"GET", -time.Hour, http.StatusForbidden}, {"GET", time.Hour, http.StatusOK}} {
		url, err := bucket.SignGet(ctx, "ns/k", 0, 1, try.lifetime)
		must(t, err)
		request, err := http.NewRequestWithContext(ctx, try.method, url, nil)
		must(t, err)
		reply, err := http.DefaultClient.Do(request)
		must(t, err)
		if reply.Body.Close(); reply.StatusCode != try.want {
			t.Errorf("%+v: %s", try, reply.Status)
		}
	}

	token, err := azureContainer(t, c.endpoint, "packs").GetSASURL(sas.ContainerPermissions{Read: true}, time.Now().Add(time.Hour), nil)
	must(t, err)
	must(t, os.WriteFile(c.credentials, []byte(token), 0o600))
	if url, err := bucket.SignGet(ctx, "ns/k", 0, 1, time.Hour); url != "" || !errors.Is(err, direct.ErrCannotSign) {
		t.Errorf("the hub's own token must not be passed on: %v", err)
	}
}

func TestAnAzureURLReplacesNoObject(t *testing.T) {
	c, ctx := startAzure(t), t.Context()
	c.create(t, "packs")
	bucket := objectstore.NewBucket(c.client("packs"), "")
	upload, err := bucket.SignPut(ctx, direct.Object{Key: "ns/k", Size: 1}, time.Hour)
	must(t, err)
	for _, want := range []int{http.StatusCreated, http.StatusForbidden} {
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, string(upload.URL), bytes.NewReader([]byte("x")))
		must(t, err)
		request.Header.Set("x-ms-blob-type", "BlockBlob") // and no condition
		reply, err := http.DefaultClient.Do(request)
		must(t, err)
		if reply.Body.Close(); reply.StatusCode != want {
			t.Errorf("got %s, want %d", reply.Status, want)
		}
	}
}
