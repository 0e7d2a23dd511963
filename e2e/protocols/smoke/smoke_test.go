package smoke

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/nfsclient"
	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startSpoke(t *testing.T, hub *testbed.Hub, protocol string) *testbed.Spoke {
	spoke, err := hub.StartSpoke(t.Context(), testbed.SpokeConfig{Link: "10ms", Protocol: protocol})
	must(t, err)
	t.Cleanup(func() { must(t, spoke.Stop()) })
	return spoke
}

func TestTwoSitesShareFiles(t *testing.T) {
	ctx := t.Context()
	binary, err := harness.Binary()
	must(t, err)
	hub, err := testbed.StartHub(ctx, testbed.HubConfig{Binary: binary, Dir: testenv.SocketDir(t)})
	must(t, err)
	t.Cleanup(func() { must(t, hub.Stop()) })
	east, west := startSpoke(t, hub, "nfs"), startSpoke(t, hub, "s3")
	files, err := nfsclient.DialAs(east.Address, "/"+testbed.Portal, 0, 0)
	must(t, err)
	defer files.Close()
	objects := func() *s3.Client { return harness.S3(west.Address, hub.Key.Access, hub.Key.Secret) }
	bucket := aws.String(testbed.Portal)
	expectObject := func(key string, want []byte) {
		t.Helper()
		object, err := objects().GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: &key})
		must(t, err)
		defer object.Body.Close()
		if got, err := io.ReadAll(object.Body); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%s has %d bytes that are not the %d written (%v)", key, len(got), len(want), err)
		}
	}
	data := make([]byte, 8<<20)
	rand.NewChaCha8([32]byte{}).Read(data)

	t.Log("the other site sees a new file, and each change of it, at once")
	must(t, files.Mkdir("set"))
	must(t, files.Write("set/a", bytes.NewReader(data[:5<<20])))
	expectObject("set/a", data[:5<<20])
	must(t, files.Append("set/a", bytes.NewReader(data[5<<20:])))
	must(t, files.Rename("set/a", "set/b"))
	expectObject("set/b", data)
	_, err = objects().GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: aws.String("set/a")})
	if _, gone := errors.AsType[*types.NoSuchKey](err); !gone {
		t.Errorf("the old name: %v", err)
	}

	t.Log("an object is a file, and bytes that the hub has do not cross the link again")
	_, err = objects().PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: aws.String("copy/c"), Body: bytes.NewReader(data)})
	must(t, err)
	var got bytes.Buffer
	if err := files.Read("copy/c", &got); err != nil || !bytes.Equal(got.Bytes(), data) {
		t.Errorf("the object is a file of %d other bytes (%v)", got.Len(), err)
	}
	status, err := west.Admin.Status(ctx)
	must(t, err)
	if status.Wan.Sent > int64(len(data))/2 || status.Level != fabric.Spoken().Max {
		t.Errorf("the spoke has sent %d bytes, at cluster version %d", status.Wan.Sent, status.Level)
	}

	t.Log("a spoke sees what changed while it was stopped")
	must(t, west.Shutdown())
	must(t, files.Truncate("set/b", 100))
	must(t, west.Restart(ctx))
	expectObject("set/b", data[:100])
	if found, err := hub.Admin.Fsck(ctx, admin.Fsck{}); err != nil || len(found) > 0 {
		t.Errorf("fsck: %v, %v", found, err)
	}
}
