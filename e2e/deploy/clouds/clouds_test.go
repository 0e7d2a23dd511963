package clouds

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/objectstore"
	"github.com/spokefs/spokefs/storage/storagetest"
)

func TestBucket(t *testing.T) {
	eachCloud(t, func(t *testing.T, c cloud) {
		c.create(t, "packs")
		storagetest.Bucket(t, func(t *testing.T) storage.Bucket { return objectstore.NewBucket(c.client("packs"), t.Name()) })
	})
}

// The hub keeps its packs in the cloud and imports from it, and a spoke without credentials reads.
func TestHubAndImport(t *testing.T) {
	eachCloud(t, func(t *testing.T, c cloud) {
		c.create(t, "packs")
		c.create(t, "datasets")
		ctx, source := t.Context(), c.client("datasets")
		w := harness.Open(t, harness.Spec{Config: fmt.Sprintf("[hub.bucket]\nkind = %q\nbucket = \"packs\"\nendpoint = %q\ncredentials = %q", c.kind, c.endpoint, c.credentials)})
		far, err := w.Join(ctx, "far", harness.Spec{})
		must(t, err)
		run := func(at *harness.Node, succeeds bool, says string, args ...string) {
			t.Helper()
			out, err := w.Spokefs(append(args, "--socket", at.Socket())...)
			if (err == nil) != succeeds || !strings.Contains(string(out), says) {
				t.Fatalf("%q: %v: %.400q, want %.100q", args, err, out, says)
			}
		}
		big := make([]byte, 9<<20+1)
		rand.NewChaCha8([32]byte{}).Read(big)
		objects := map[string]string{"big": string(big), "a-b": "first", "a/b": "second", "sp ace+%2F&é?#": "odd", "changed": "old"}
		for key, body := range objects {
			must(t, source.Create(ctx, "v1/"+key, []byte(body)))
		}
		for i := range 1100 { // more than a page
			must(t, source.Create(ctx, fmt.Sprintf("v1/many/%04d", i), nil))
		}

		from := c.scheme + "://datasets/v1"
		run(w.Hub, false, "the hub's own objects", "import", c.scheme+"://packs", "main")
		run(w.Hub, false, "nowhere", "import", c.scheme+"://nowhere", "main")
		run(w.Hub, true, "done: 1105 objects", "import", from, "main:/data")
		change := func(body string) {
			must(t, errors.Join(source.Delete(ctx, "v1/changed"), source.Create(ctx, "v1/changed", []byte(body))))
		}
		change("new")
		run(far, true, "new", "cat", "main:/data/changed") // an open waits for the refresh of its file
		change("newer")
		run(w.Hub, true, "1 updated", "import", from, "main:/data")
		run(far, true, "newer", "cat", "main:/data/changed")
		run(w.Hub, true, "5 migrated", "import", from, "main:/data", "--migrate", "--wait")
		run(w.Hub, true, from, "imports", "main")

		objects["changed"] = "newer"
		for key := range objects {
			must(t, source.Delete(ctx, "v1/"+key))
		}
		w.Hub.Kill()
		must(t, w.Hub.Start(ctx))
		for key, body := range objects {
			run(far, true, body, "cat", "main:/data/"+key)
		}
		run(w.Hub, true, "", "gc", "main")
		run(w.Hub, true, "", "fsck", "main")
	})
}

func TestAzureCredentialsAndTiers(t *testing.T) {
	c, ctx := startAzure(t), t.Context()
	c.create(t, "packs")
	bucket, sdk := objectstore.NewBucket(c.client("packs"), ""), azureContainer(t, c.endpoint, "packs")
	must(t, bucket.Put(ctx, "k", []byte("x")))
	with := func(credentials string) { must(t, os.WriteFile(c.credentials, []byte(credentials), 0o600)) }

	with(base64.StdEncoding.EncodeToString(make([]byte, 64)))
	if _, err := bucket.Size(ctx, "k"); err == nil || !strings.Contains(err.Error(), "renew the credentials") {
		t.Errorf("with a wrong key: %v", err)
	}
	readOnly, err := sdk.GetSASURL(sas.ContainerPermissions{Read: true}, time.Now().Add(time.Hour), nil)
	must(t, err)
	with(readOnly)
	must(t, bucket.Get(ctx, "k", 0, make([]byte, 1)))
	if err := bucket.Put(ctx, "other", nil); !errors.Is(err, storage.ErrDenied) || strings.Contains(err.Error(), "sig=") {
		t.Errorf("a put with a token for reading: %v", err)
	}

	with("AccountName=tester;AccountKey=" + accountKey)
	_, err = sdk.NewBlobClient("k").SetTier(ctx, blob.AccessTierArchive, nil)
	must(t, err)
	if err := bucket.Get(ctx, "k", 0, make([]byte, 1)); !errors.Is(err, storage.ErrArchived) {
		t.Errorf("an archived object: %v", err)
	}
	if _, err := objectstore.NewBucket(c.client("gone"), "").Size(ctx, "k"); !errors.Is(err, storage.ErrUnavailable) {
		t.Errorf("a missing container must not look like a missing object: %v", err)
	}
}
