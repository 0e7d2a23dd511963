package s3

import (
	"errors"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// anyKeys knows every access key, and limits none.
type anyKeys struct{}

func (anyKeys) Used(string) {}

func (anyKeys) Key(access string) (Key, bool) { return Key{Access: access}, true }

// The parts of an upload are root's, also at a spoke that is not granted root.
func TestMultipartWithoutRoot(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	at, ctx := local.NewHub(t).Confined("a", 65534), &client{Context: t.Context(), uid: 65534}
	s, bucket, key, one := &store{portals: at.Site, keys: anyKeys{}}, "main", "key", int32(1)
	u, err := s.CreateMultipartUpload(ctx, s3response.CreateMultipartUploadInput{Bucket: &bucket, Key: &key})
	must(err)
	part, err := s.UploadPart(ctx,
		&s3.UploadPartInput{Bucket: &bucket, Key: &key, UploadId: &u.UploadId, PartNumber: &one, Body: strings.NewReader("x")})
	must(err)
	_, _, err = s.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{Bucket: &bucket, Key: &key, UploadId: &u.UploadId,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{PartNumber: &one, ETag: part.ETag}}}})
	must(err)
	if _, err := at.Portal(bucket).As(fabric.Root()).Remove(ctx, fabric.RootIno,
		key, fabric.RemoveFile, fabric.Cond{}); !errors.Is(err, fabric.Denied) {
		t.Errorf("root removes the object: %v", err)
	}
}

func TestMultipartSaysThatItsDirectoryIsTaken(t *testing.T) {
	for _, kind := range []fabric.Type{fabric.TypeFile, fabric.TypeDir} {
		at, ctx := local.NewHub(t).Confined("a", 1001), &client{Context: t.Context(), uid: 1001}
		s, bucket, key := &store{portals: at.Site, keys: anyKeys{}}, "main", "key"
		user := at.Portal(bucket).As(fabric.Cred{UID: 1001, GID: 1001})
		if _, _, err := user.Make(ctx, fabric.RootIno, hidden, fabric.NodeSpec{Type: kind, Mode: 0o777}); err != nil {
			t.Fatal(err)
		}
		_, err := s.CreateMultipartUpload(ctx, s3response.CreateMultipartUploadInput{Bucket: &bucket, Key: &key})
		if !errors.Is(err, errHiddenTaken) {
			t.Errorf("%v: %v", kind, err)
		}
	}
}
