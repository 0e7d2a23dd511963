package s3

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// anonymousUID makes a client that has no key.
const anonymousUID = -1

// oneKey gives every access key the same limits.
type oneKey Key

func (oneKey) Used(string) {}

func (k oneKey) Key(access string) (Key, bool) {
	k.Access = access
	return Key(k), true
}

// limited returns the same user with a key that has limits.
func (c *client) limited(k Key) *client {
	return &client{c.Context, c.t, &store{portals: c.s.portals, keys: oneKey(k), buckets: confined{c.t}}, c.uid}
}

// withSnapshots returns root's client, and a function that takes a snapshot of a directory.
func withSnapshots(t *testing.T) (*client, func(name string, dir fabric.Ino)) {
	hub := local.NewHub(t)
	c := &client{t.Context(), t, &store{portals: hub.Default("a").Site, keys: anyKeys{}}, 0}
	return c, func(name string, dir fabric.Ino) { hub.Snapshot(c, name, dir) }
}

// read returns the body of an object's version, or the error code.
func (c *client) read(key, version string) string {
	out, err := c.s.GetObject(c, &s3.GetObjectInput{Bucket: mainBucket, Key: &key, VersionId: &version})
	if err != nil {
		return codeOf(err)
	}
	defer out.Body.Close()
	var b bytes.Buffer
	_, err = b.ReadFrom(out.Body)
	c.must(err)
	return b.String()
}

func (c *client) reads(key, version, want string) {
	c.t.Helper()
	if got := c.read(key, version); got != want {
		c.t.Errorf("user %d, key %q, version %q: got %q, want %q", c.uid, key, version, got, want)
	}
}

func (c *client) setPolicy(statements ...string) error {
	text := `{"Statement":[{` + strings.Join(statements, "},{") + `}]}`
	return c.s.PutBucketPolicy(c, "main", []byte(strings.NewReplacer("'", `"`, "ARN", "arn:aws:s3:::main").Replace(text)))
}

func (c *client) withACL(acl string) *client {
	return &client{context.WithValue(c.Context, requestedACLKey{}, acl), c.t, c.s, c.uid}
}

func (c *client) begin(key string) *string {
	u, err := c.s.CreateMultipartUpload(c, s3response.CreateMultipartUploadInput{Bucket: mainBucket, Key: &key})
	c.must(err)
	return &u.UploadId
}

func second[T any](_ T, err error) error { return err }

const publicRead = `'Effect':'Allow','Principal':'*','Action':'s3:GetObject','Resource':'ARN/*'`

// changes tries every request that changes an object or an open upload of it.
func (c *client) changes(key string, upload *string) map[string]error {
	s, one := c.s, new(int32(1))
	_, _, complete := s.CompleteMultipartUpload(c, &s3.CompleteMultipartUploadInput{Bucket: mainBucket, Key: &key, UploadId: upload})
	many, err := s.DeleteObjects(c, &s3.DeleteObjectsInput{Bucket: mainBucket, Delete: &types.Delete{Objects: []types.ObjectIdentifier{{Key: &key}}}})
	if err == nil && len(many.Error) == 1 && *many.Error[0].Code == "AccessDenied" {
		err = errDenied
	}
	return map[string]error{
		"put": c.put(key, "changed"), "delete": c.remove(key), "delete many": err, "copy": c.copy("team/a", key),
		"tag": s.PutObjectTagging(c, "main", key, "", nil), "untag": s.DeleteObjectTagging(c, "main", key, ""),
		"ACL":       second(s.putObjectACL(c.withACL("private"), resource{bucket: "main", key: key})),
		"begin":     second(s.CreateMultipartUpload(c, s3response.CreateMultipartUploadInput{Bucket: mainBucket, Key: &key})),
		"part":      second(s.UploadPart(c, &s3.UploadPartInput{Bucket: mainBucket, Key: &key, UploadId: upload, PartNumber: one})),
		"copy part": second(s.UploadPartCopy(c, &s3.UploadPartCopyInput{Bucket: mainBucket, Key: &key, UploadId: upload, PartNumber: one, CopySource: new("main/team/a")})),
		"complete":  complete, "abort": s.AbortMultipartUpload(c, &s3.AbortMultipartUploadInput{Bucket: mainBucket, Key: &key, UploadId: upload}),
	}
}

// configures tries every request that changes a bucket's settings or grants access.
func (c *client) configures() map[string]error {
	s, r := c.s, resource{bucket: "main"}
	return map[string]error{
		"policy": c.setPolicy(publicRead), "delete policy": s.DeleteBucketPolicy(c, "main"),
		"CORS": s.PutBucketCors(c, "main", nil), "delete CORS": s.DeleteBucketCors(c, "main"),
		"lifecycle": second(s.putLifecycle(c, r)), "delete lifecycle": second(s.deleteLifecycle(c, r)),
		"block": second(s.putPublicAccessBlock(c, r)), "delete block": second(s.deletePublicAccessBlock(c, r)),
		"ownership": s.DeleteBucketOwnershipControls(c, "main"), "bucket ACL": second(s.putBucketACL(c.withACL("public-read"), r)),
		"public object": c.withACL("public-read").put("team/public", ""), "delete bucket": s.DeleteBucket(c, "main"),
		"create bucket": s.CreateBucket(c, &s3.CreateBucketInput{Bucket: new("other")}, nil),
	}
}

func allDenied(t *testing.T, who string, errs map[string]error) {
	t.Helper()
	for what, err := range errs {
		if codeOf(err) != "AccessDenied" {
			t.Errorf("%s: %s: %v", who, what, err)
		}
	}
}

func TestANarrowedKeyChangesNothingOutsideItsLimits(t *testing.T) {
	root := newClient(t)
	root.must(errors.Join(root.put("team/a", "a"), root.put("team2/b", "b"), root.s.DeleteBucketOwnershipControls(root, "main")))
	upload := root.begin("team2/b")
	for name, k := range map[string]Key{"read-only": {ReadOnly: true}, "prefix": {Prefix: "team/"}} {
		c := root.limited(k)
		allDenied(t, name, c.changes("team2/b", upload))
		allDenied(t, name, c.configures())
		allDenied(t, name, map[string]error{"bucket tags": c.s.DeleteBucketTagging(c, "main")})
		c.reads("team/a", "", "a")
	}
	allDenied(t, "temporary", root.limited(Key{Expires: time.Now().Add(time.Hour)}).configures())
	allDenied(t, "not the owner", root.as(7).configures())
	allDenied(t, "anonymous", root.as(anonymousUID).changes("team2/b", upload))
	root.lists("", "", "team/a team2/b")
	root.reads("team2/b", "", "b")
}

func TestAKeyWithAPrefixSeesNothingElse(t *testing.T) {
	root, snapshot := withSnapshots(t)
	root.must(errors.Join(root.put("a/team/x", "x"), root.put("a/team2/y", "y"), root.put("b", "b"), root.put("old/z", "z")))
	v, team := root.files(), root.create("a/team/")
	root.begin("b")
	snapshot("s", fabric.RootIno)
	_, _, err := v.Make(root, team, "link", fabric.NodeSpec{Type: fabric.TypeSymlink, Target: "../team2"})
	root.must(errors.Join(err, root.remove("old/z"), root.put("old/new", "new")))
	c := root.limited(Key{Prefix: "a/team/"})

	for key, want := range map[string]string{
		"a/team/x": "x", ".snapshot/s/a/team/x": "x", "a": "NoSuchKey", "a/team": "NoSuchKey", "a/team/link/y": "NoSuchKey",
		"b": "AccessDenied", "a/team2/y": "AccessDenied", ".snapshot/s/b": "AccessDenied", "a/team%2F../b": "AccessDenied",
		"a/team/../team2/y": "InvalidURI", "a/team/.snapshot/s/x": "AccessDenied",
	} {
		c.reads(key, "", want)
	}
	c.reads("b", "snapshot.s", "AccessDenied")
	for _, l := range [][3]string{
		{"", "", "a/team/x"}, {"", "/", "a/"}, {"a/", "/", "a/team/"}, {"a/te", "", "a/team/x"}, {"a/team/", "/", "a/team/x"},
		{"", "2", "a/team/x"}, {"b", "", "AccessDenied"}, {"a/team2", "", "AccessDenied"}, {"a/team/../", "", ""},
		{".snapshot/", "", "AccessDenied"}, {".snapshot/s/", "", "AccessDenied"}, {".snapshot/s/a/team/", "", ".snapshot/s/a/team/x"},
	} {
		c.lists(l[0], l[1], l[2])
	}
	c.listsVersions("", "", "a/team/x@null")
	rest, err := c.s.ListObjectVersions(c, &s3.ListObjectVersionsInput{Bucket: mainBucket, KeyMarker: new("old/z"), VersionIdMarker: new("null"), MaxKeys: new(int32(9))})
	if err != nil || len(rest.Versions) > 0 {
		t.Errorf("a marker outside the prefix shows %d versions: %v", len(rest.Versions), err)
	}
	allDenied(t, "prefix", map[string]error{
		"copy": c.copy("b", "a/team/b"), "encoded copy": c.copy("a%2Fteam2%2Fy", "a/team/b"), "copy of a version": c.copy("b?versionId=snapshot.s", "a/team/b"),
		"tags": second(c.s.getTags(c, resource{bucket: "main", key: "b"})),
		"copy part": second(c.s.UploadPartCopy(c, &s3.UploadPartCopyInput{
			Bucket: mainBucket, Key: new("a/team/b"), UploadId: c.begin("a/team/b"), PartNumber: new(int32(1)), CopySource: new("main/b")})),
	})
	open, err := c.s.ListMultipartUploads(c, &s3.ListMultipartUploadsInput{Bucket: mainBucket, MaxUploads: new(int32(9))})
	if err != nil || len(open.Uploads) != 1 || open.Uploads[0].Key != "a/team/b" {
		t.Errorf("open uploads: %+v, %v", open.Uploads, err)
	}
	root.must(errors.Join(c.copy("a/team/x", "a/team/d/copy"), c.remove("a/team/x"), c.put("a/", "")))
	root.lists("a/", "/", "a/team/ a/team2/") // putting "a/" has changed nothing
	allDenied(t, "prefix", map[string]error{"delete a parent": c.remove("a/"), "a sibling": c.put("a/t/", "")})
}

func TestAKeyOfOtherNamespacesMakesNoBucket(t *testing.T) {
	c := newClient(t).limited(Key{Namespaces: []string{"other"}})
	if err := c.s.CreateBucket(c, &s3.CreateBucketInput{Bucket: new("new")}, nil); codeOf(err) != "AccessDenied" {
		t.Errorf("got %v", err)
	}
}

func TestAnExpiredKeyIsRefused(t *testing.T) {
	for left, want := range map[time.Duration]string{time.Hour: "", -time.Second: "InvalidAccessKeyId"} {
		if _, err := (&iam{oneKey{Expires: time.Now().Add(left)}}).GetUserAccount("k"); codeOf(err) != want {
			t.Errorf("with %v left: %v", left, err)
		}
	}
}

func TestAnonymousReading(t *testing.T) {
	root, snapshot := withSnapshots(t)
	nobody := root.as(anonymousUID)
	root.must(errors.Join(root.put("open", "open"), root.put("private", "private"), root.put("secret/x", "x")))
	root.chmod("private", 0o640, 0, 0)
	snapshot("s", fabric.RootIno)
	nobody.reads("open", "", "AccessDenied")
	root.must(root.setPolicy(publicRead, `'Effect':'Deny','Principal':'*','Action':'s3:GetObject','Resource':'ARN/secret/*'`))
	nobody.reads("open", "", "open")
	nobody.lists("", "", "AccessDenied")
	for _, key := range []string{"private", "secret/x", ".snapshot/s/open"} {
		nobody.reads(key, "", "AccessDenied")
	}
	nobody.reads("open", "snapshot.s", "AccessDenied")
	for _, key := range []string{"secret/x", ".snapshot/s/secret/x", "secret/.snapshot/s/x"} {
		root.reads(key, "", "AccessDenied")
	}
	root.reads("secret/x", "snapshot.s", "AccessDenied")

	block := []byte("<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>")
	root.must(second(root.s.putPublicAccessBlock(root, resource{bucket: "main", body: block})))
	nobody.reads("open", "", "AccessDenied")
	allDenied(t, "blocked", map[string]error{"policy": root.setPolicy(publicRead)})
}

func TestAPolicyLendsItsAuthorsRightsToANamedKey(t *testing.T) {
	root := newClient(t)
	root.setAttr("", fabric.SetAttr{Set: fabric.SetUID | fabric.SetGID | fabric.SetMode, UID: 1, GID: 1, Mode: 0o755})
	owner, guest := root.as(1), root.as(2)
	root.must(errors.Join(root.put("roots", "r"), owner.put("in/first", "")))
	root.chmod("roots", 0o600, 0, 0)
	root.must(owner.setPolicy(`'Effect':'Allow','Principal':'key2','Action':'s3:*','Resource':['ARN','ARN/in/*','ARN/roots']`))
	root.must(guest.put("in/x", "x"))
	guest.reads("roots", "", "AccessDenied")
	allDenied(t, "guest", map[string]error{
		"elsewhere": guest.put("out", ""), "policy": guest.s.DeleteBucketPolicy(guest, "main"), "another key": root.as(3).put("in/y", ""),
		"read-only": guest.limited(Key{ReadOnly: true}).put("in/y", ""),
	})
	root.must(owner.setPolicy(`'Effect':'Deny','Principal':'*','Action':'s3:*','Resource':['ARN','ARN/*']`))
	owner.lists("", "", "AccessDenied")
	root.must(owner.s.DeleteBucketPolicy(owner, "main"))
	owner.lists("in/", "", "in/first in/x")
}

func TestAPrivateBucketIsNotListedToOthers(t *testing.T) {
	root := newClient(t)
	root.setAttr("", fabric.SetAttr{Set: fabric.SetUID, UID: 1})
	sees := func(uid, want int) {
		t.Helper()
		c := root.as(uid)
		if out, err := c.s.ListBuckets(c, s3response.ListBucketsInput{Prefix: "main", MaxBuckets: 10}); err != nil || len(out.Buckets.Bucket) != want {
			t.Errorf("user %d sees %+v, want %d buckets: %v", uid, out.Buckets, want, err)
		}
	}
	sees(2, 1)
	root.must(root.s.PutBucketOwnershipControls(root, "main", types.ObjectOwnershipObjectWriter))
	root.must(second(root.s.putBucketACL(root.withACL("private"), resource{bucket: "main"})))
	sees(2, 0)
	sees(1, 1)
	sees(0, 1)
}

func TestPublicObjects(t *testing.T) {
	root := newClient(t)
	nobody, public := root.as(anonymousUID), root.withACL("public-read")
	if err := public.put("a", "a"); codeOf(err) != "AccessControlListNotSupported" {
		t.Errorf("with ACLs off: %v", err)
	}
	root.must(root.s.PutBucketOwnershipControls(root, "main", types.ObjectOwnershipObjectWriter))
	root.must(errors.Join(public.put("a", "a"), public.put("b", "b"), root.put("b", "private again"), root.copy("a", "c")))
	nobody.reads("a", "", "a")
	for _, key := range []string{"b", "c", "missing"} {
		nobody.reads(key, "", "AccessDenied")
	}
	root.must(root.withACL("authenticated-read").put("d", "d"))
	nobody.reads("d", "", "AccessDenied")
	other := root.as(2)
	for key, want := range map[string]string{"a": "a", "b": "AccessDenied", "d": "d"} {
		other.reads(key, "", want)
	}
	other.lists("", "", "AccessDenied")
	root.chmod("c", 0o666, 1, 1)
	root.must(root.setPolicy(`'Effect':'Allow','Principal':'*','Action':'s3:ListBucket','Resource':'ARN'`))
	other.lists("a", "", "a")
	allDenied(t, "not the owner", map[string]error{"ACL": second(root.s.putObjectACL(public.as(2), resource{bucket: "main", key: "c"}))})
	root.must(root.s.PutBucketOwnershipControls(root, "main", types.ObjectOwnershipBucketOwnerEnforced))
	nobody.reads("a", "", "AccessDenied")
}

func TestAMountCannotGrantAccess(t *testing.T) {
	root := newClient(t)
	root.must(root.put("k", "k"))
	root.setAttr("", fabric.SetAttr{Set: fabric.SetMode, Mode: 0o777})
	user := root.as(5).files()
	for _, name := range []string{user.settingXattr(settingPolicy), user.settingXattr(settingOwnership), objectACLXattr} {
		if err := user.SetXattr(root, user.Root(), name, []byte("x"), fabric.XattrAny); !errors.Is(err, fabric.NotOwner) {
			t.Errorf("%s: %v", name, err)
		}
	}
	root.must(user.SetXattr(root, user.Root(), creatorXattr, []byte(`{"Grantees":[{"Permission":"READ","Access":"all-users","Type":"Group"}]}`), fabric.XattrAny))
	if acl, err := root.s.GetBucketAcl(root, &s3.GetBucketAclInput{Bucket: mainBucket}); err != nil || bytes.Contains(acl, []byte("all-users")) {
		t.Errorf("the gateway is given %s, %v", acl, err)
	}
	root.as(anonymousUID).reads("k", "", "AccessDenied")
}

func TestStoredSettings(t *testing.T) {
	golden, err := os.ReadFile("testdata/setting.json")
	root := newClient(t)
	root.must(errors.Join(err, root.put("k", "k"), root.setPolicy(publicRead)))
	v := root.files()
	if got, _, err := v.xattr(root, v.Root(), "trusted.spokefs.s3.policy.main"); err != nil || !bytes.Equal(got, golden) {
		t.Errorf("stored as %s, %v", got, err)
	}
	later := bytes.Replace(golden, []byte(`"version":1`), []byte(`"version":2`), 1)
	root.must(v.SetXattr(root, v.Root(), v.settingXattr(settingPolicy), later, fabric.XattrAny))
	root.reads("k", "", "AccessDenied")
	root.must(root.s.DeleteBucketPolicy(root, "main"))
	root.reads("k", "", "k")
}

func TestNarrowerActionsCanBeDenied(t *testing.T) {
	root, _ := withSnapshots(t)
	root.must(root.put("a", "content"))
	root.must(root.setPolicy(
		`'Effect':'Allow','Principal':'*','Action':['s3:GetObjectV*','s3:GetObjectAttributes'],'Resource':'ARN/*'`,
		`'Effect':'Deny','Principal':'*','Action':['s3:DeleteObjectVersion','s3:GetObjectAttributes'],'Resource':'ARN/*'`))
	root.reads("a", "", "content")
	root.as(anonymousUID).reads("a", "", "AccessDenied")
	_, attributes := root.s.authorizeObject(root, "main", policy.GetAttributes, "a", "")
	_, version := root.s.DeleteObject(root, &s3.DeleteObjectInput{Bucket: mainBucket, Key: new("a"), VersionId: new("null")})
	if codeOf(attributes) != "AccessDenied" || codeOf(version) != "AccessDenied" {
		t.Errorf("the attributes: %v; deleting a version: %v", attributes, version)
	}
	root.must(root.remove("a"))
}
