package cluster

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
)

// TestImport imports from MinIO by the operator's verbs, and reads at a spoke that has no credentials.
func TestImport(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m, ctx, source := harness.OpenMinIO(t), t.Context(), aws.String("datasets")
	w := harness.Open(t, harness.Spec{Store: m})
	far, err := w.Join(ctx, "far", harness.Spec{})
	must(far, err)
	put := func(key, body string) {
		must(m.Client().PutObject(ctx, &s3.PutObjectInput{Bucket: source, Key: aws.String("v1/" + key), Body: strings.NewReader(body)}))
	}
	remove := func(key string) {
		must(m.Client().DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: source, Key: aws.String("v1/" + key)}))
	}
	run := func(at *harness.Node, succeeds bool, says string, args ...string) {
		t.Helper()
		out, err := w.Spokefs(append(args, "--socket", at.Socket())...)
		if (err == nil) != succeeds || !strings.Contains(string(out), says) {
			t.Fatalf("%q: %v: %.400q, want %.100q", args, err, out, says)
		}
	}
	big := make([]byte, 33<<20+1) // two levels of nodes
	rand.NewChaCha8([32]byte{}).Read(big)
	objects := map[string]string{"big": string(big), "a-b": "first", "a/b": "second", "a0": "third", "sp ace+%2F&é\x01": "odd"}
	must(m.Client().CreateBucket(ctx, &s3.CreateBucketInput{Bucket: source}))
	for key, body := range objects {
		put(key, body)
	}
	put("changed", "old")
	put("deleted", "old")
	put("folder/", "")

	run(w.Hub, false, "nowhere", "import", "s3://nowhere", "main")
	run(w.Hub, false, "the hub's own objects", "import", "s3://"+m.Bucket, "main")
	run(w.Hub, true, "done: 8 objects, 33.0 MiB, 7 added\n", "import", "s3://datasets/v1", "main:/data")
	put("changed", "new")
	remove("deleted")
	run(far, true, "new", "cat", "main:/data/changed") // an open waits for the refresh of its file
	run(far, false, "not exist", "cat", "main:/data/deleted")
	put("changed", "newer")
	run(w.Hub, true, "1 updated\n", "import", "s3://datasets/v1", "main:/data")
	objects["changed"] = "newer"
	for key, body := range objects {
		run(far, true, body, "cat", "main:/data/"+key)
	}

	run(w.Hub, true, "6 migrated", "import", "s3://datasets/v1/", "main:/data", "--migrate", "--wait")
	run(w.Hub, true, "6 migrated", "imports", "main")
	run(w.Hub, true, "", "gc", "main")
	for key, body := range objects {
		remove(key)
		run(w.Hub, true, body, "cat", "main:/data/"+key) // whose cache is cold
	}
	run(w.Hub, true, "", "fsck")
}
