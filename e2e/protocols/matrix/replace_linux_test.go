package matrix

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/fabric/admin"
)

// TestOneRuleForNames tries what every protocol must refuse, in a directory that everybody may write to.
func TestOneRuleForNames(t *testing.T) {
	f := openFabric(t)
	hub, ctx := f.Hub.Admin, t.Context()
	clients := f.clients(t, f.site(t, "east"), "main")

	t.Run("replacing a file needs permission to write to it", func(t *testing.T) {
		for _, protocol := range protocols {
			for mode, allowed := range map[uint16]bool{0o644: false, 0o664: true} {
				const name = "of-a-colleague"
				must(t, hub.Write(ctx, "main", name, strings.NewReader("old")))
				must(t, hub.SetAccess(ctx, admin.Access{Portal: "main", Path: name, UID: uid + 1, GID: gid, Mode: mode}))
				err := clients[protocol].Put(name, []byte("new"))
				var content strings.Builder
				must(t, hub.Read(ctx, "main", name, &content))
				if (err == nil) != allowed || (content.String() == "new") != allowed {
					t.Errorf("%s, mode %o: the file has %q after %v", protocol, mode, &content, err)
				}
			}
		}
	})

	t.Run("the state of front ends is reserved", func(t *testing.T) {
		const reserved = ".spokefs"
		tryToTakeTheName := func() {
			for _, protocol := range protocols {
				c := clients[protocol]
				must(t, c.Put("own", []byte("x")))
				for what, err := range map[string]error{
					"create": c.Put(reserved, []byte("x")), "rename to": c.Rename("own", reserved), "rename": c.Rename(reserved, "taken"),
				} {
					if err == nil {
						t.Errorf("%s can %s %s", protocol, what, reserved)
					}
				}
				must(t, c.Remove("own"))
			}
		}
		tryToTakeTheName()
		bucket := clients["S3"].(s3Client)
		upload, err := bucket.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: bucket.bucket, Key: new("large")})
		must(t, err)
		tryToTakeTheName()
		for _, protocol := range slices.DeleteFunc(slices.Clone(protocols), func(p string) bool { return p == "S3" }) {
			root := map[string]string{"FUSE": ".", "NFS": "/"}[protocol]
			if names, err := clients[protocol].List(root); err != nil || slices.Contains(names, reserved) {
				t.Errorf("%s lists %q: %v", protocol, names, err)
			}
		}
		if _, err := clients["FUSE"].Stat(reserved + "/plans"); err != nil {
			t.Errorf("an upload hides the plans: %v", err)
		}
		_, err = bucket.ListParts(ctx, &s3.ListPartsInput{Bucket: bucket.bucket, Key: upload.Key, UploadId: upload.UploadId})
		must(t, err)
	})
}
