package s3

import (
	"errors"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

func TestABucketsPrivacyHoldsThroughAnother(t *testing.T) {
	hub := local.NewHub(t)
	node := hub.Default("a")
	root := &client{t.Context(), t, &store{portals: node.Site, keys: anyKeys{}}, 0}
	owner, other := root.as(1001), root.as(1002)
	root.must(errors.Join(root.put("private/a", "a"), root.put("ruled/open", "o"), root.put("ruled/secret/s", "s")))
	root.chmod("private/", 0o777, 1001, 1001)
	hub.Snapshot(root, "before", fabric.RootIno)
	for _, name := range []string{"private", "ruled"} {
		node.Site.Set(name, node.Spoke, "/"+name, fabric.Policy{})
	}
	root.must(owner.s.PutBucketOwnershipControls(owner, "private", types.ObjectOwnershipObjectWriter))
	root.must(root.s.PutBucketPolicy(root, "ruled",
		[]byte(`{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::ruled/secret/*"}]}`)))
	root.must(root.setPolicy(publicRead))

	for _, c := range []*client{other, root.as(anonymousUID)} {
		for _, key := range []string{"private/a", "ruled/secret/s", ".snapshot/before/private/a", "private/.snapshot/before/a"} {
			c.reads(key, "", "AccessDenied")
		}
		c.reads("private/a", "snapshot.before", "AccessDenied")
		c.reads("ruled/open", "", "o")
	}
	allDenied(t, "another user", map[string]error{
		"put": other.put("private/b", ""), "delete": other.remove("private/a"), "copy": other.copy("private/a", "b"),
	})
	other.lists("", "", "ruled/open ruled/secret/s")
	other.lists("private/", "", "AccessDenied")
	other.listsVersions("", "", "ruled/open@null ruled/secret/s@null")
	owner.reads("private/a", "", "a")
	owner.lists("private/", "", "private/a")
}
