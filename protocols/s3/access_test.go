package s3

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
)

func codeOf(err error) string {
	if e, ok := errors.AsType[s3err.S3Error](err); ok {
		return e.BaseError().Code
	}
	return ""
}

func (c *client) chmod(key string, mode uint16, uid, gid uint32) {
	v, err := c.s.open(c, "main")
	c.must(err)
	o, err := v.stat(c, key)
	c.must(err)
	_, err = v.SetAttr(c, o.attr.Ino, fabric.SetAttr{Set: fabric.SetMode | fabric.SetUID | fabric.SetGID, Mode: mode, UID: uid, GID: gid})
	c.must(err)
}

func TestAnUploadIsItsOwners(t *testing.T) {
	root := newClient(t)
	root.must(root.put("one/", ""))
	root.chmod("one/", 0o700, 1, 1)
	one, two, key := root.as(1), root.as(2), new("one/model")
	begin := s3response.CreateMultipartUploadInput{Bucket: mainBucket, Key: key}
	u, err := one.s.CreateMultipartUpload(one, begin)
	root.must(err)
	errs := map[string]error{"abort": two.s.AbortMultipartUpload(two, &s3.AbortMultipartUploadInput{Bucket: mainBucket, Key: key, UploadId: &u.UploadId})}
	_, errs["begin"] = two.s.CreateMultipartUpload(two, begin)
	_, errs["part"] = two.s.UploadPart(two, &s3.UploadPartInput{Bucket: mainBucket, Key: key, UploadId: &u.UploadId, PartNumber: new(int32(1))})
	_, errs["list parts"] = two.s.ListParts(two, &s3.ListPartsInput{Bucket: mainBucket, Key: key, UploadId: &u.UploadId})
	for what, err := range errs {
		if codeOf(err) != "AccessDenied" {
			t.Errorf("%s by another user: %v", what, err)
		}
	}
	for c, want := range map[*client]int{root: 1, one: 1, two: 0} {
		out, err := c.s.ListMultipartUploads(c, &s3.ListMultipartUploadsInput{Bucket: mainBucket, MaxUploads: new(int32(9))})
		if err != nil || len(out.Uploads) != want {
			t.Errorf("user %d sees %d uploads, want %d: %v", c.uid, len(out.Uploads), want, err)
		}
	}
}

func TestAnOverwriteKeepsModeAndGroup(t *testing.T) {
	root := newClient(t)
	root.must(root.put("d/k", "private"))
	root.chmod("d/", 0o755, 1, 1)
	root.chmod("d/k", 0o640, 1, 7)
	v, err := root.s.open(root, "main")
	root.must(err)
	for _, c := range []*client{root.as(1), root} {
		for _, write := range []func() error{func() error { return c.put("d/k", "new") }, func() error { return c.copy("d/k", "d/k") }} {
			root.must(write())
			if o, err := v.stat(root, "d/k"); err != nil || o.attr.Mode != 0o640 || o.attr.UID != 1 || o.attr.GID != 7 {
				t.Errorf("written by %d: mode %o, owner %d:%d, %v", c.uid, o.attr.Mode, o.attr.UID, o.attr.GID, err)
			}
		}
	}
}

// confined is keys that are valid for the bucket "main" alone, and buckets that must not be touched.
type confined struct{ t *testing.T }

func (confined) Key(access string) (Key, bool) {
	return Key{Access: access, Buckets: []string{"main"}}, true
}

func (confined) Used(string) {}

func (confined) Tenant() string    { return "" }
func (confined) Namespace() string { return "" }

func (c confined) CreateBucket(_ context.Context, name string, _ fabric.Cred) error {
	c.t.Errorf("bucket %s was created", name)
	return nil
}

func (c confined) DeleteBucket(_ context.Context, name string) error {
	c.t.Errorf("bucket %s was deleted", name)
	return nil
}

func TestARefusedBucketRequestChangesNothing(t *testing.T) {
	c := newClient(t).as(1)
	c.s.keys, c.s.buckets = confined{t}, confined{t}
	for _, err := range []error{c.s.CreateBucket(c, &s3.CreateBucketInput{Bucket: new("other")}, nil), c.s.DeleteBucket(c, "main")} {
		if codeOf(err) != "AccessDenied" {
			t.Errorf("got %v", err)
		}
	}
}

func TestOtherVersionsDoNotExist(t *testing.T) {
	c, version := newClient(t), "01ARZ3NDEKTSV4RRFFQ69G5FAV"
	c.must(c.put("k", "precious"))
	c.must(c.put("src", "source"))
	_, err := c.s.DeleteObject(c, &s3.DeleteObjectInput{Bucket: mainBucket, Key: new("k"), VersionId: &version})
	for _, err := range []error{err, c.copy("src?versionId="+version, "k"), c.s.DeleteObjectTagging(c, "main", "k", version)} {
		if codeOf(err) != "NoSuchVersion" {
			t.Errorf("got %v", err)
		}
	}
	out, err := c.s.DeleteObjects(c, &s3.DeleteObjectsInput{Bucket: mainBucket, Delete: &types.Delete{Objects: []types.ObjectIdentifier{{Key: new("k"), VersionId: &version}}}})
	if got := c.get("k"); err != nil || len(out.Error) != 1 || got != "precious" {
		t.Errorf("%+v, %v, and the key has %s", out, err, got)
	}
	if err := c.copy("src", "dir/"); err == nil {
		t.Error("bytes were copied to a directory key")
	}
}

func TestUnsupportedRequests(t *testing.T) {
	for request, want := range map[string]string{
		"PUT /b/k?x-id=PutObject|x-amz-acl: private|x-amz-meta-a: b|If-None-Match: *": "",
		"PUT /b/k?X-Amz-Signature=1&x-amz-checksum-crc32=2&uploadId=3&partNumber=4":   "",
		"GET /b/?list-type=2&prefix=a&encoding-type=url":                              "",
		"GET /b/k?response-content-type=a&versionId=null|If-Modified-Since: x":        "",
		"PUT /b/k|x-amz-storage-class: STANDARD":                                      "",
		"PUT /b/k|x-amz-storage-class: GLACIER":                                       "x-amz-storage-class",
		"PUT /b/k?annotation":                                                         "annotation",
		"PUT /b/k?renameObject":                                                       "renameObject",
		"PUT /b%2Fk?encryption":                                                       "encryption",
		"PUT /b/k?versionId=1":                                                        "versionId",
		"PUT /b/k?x-amz-copy-source=b/j":                                              "x-amz-copy-source",
		"DELETE /b/k?acl":                                                             "acl",
		"DELETE /b?versioning":                                                        "versioning",
		"GET /b/k?torrent":                                                            "torrent",
		"PUT /b/k|x-amz-write-offset-bytes: 8":                                        "x-amz-write-offset-bytes",
		"PUT /b/k|X-Amz-Server-Side-Encryption-Customer-Key: k":                       "x-amz-server-side-encryption-customer-key",
		"POST /b/k?uploads|x-amz-object-lock-mode: COMPLIANCE":                        "x-amz-object-lock-mode",
		"PUT /b|x-amz-bucket-object-lock-enabled: true":                               "x-amz-bucket-object-lock-enabled",
		"PUT /b/k|x-amz-acl: public-read-write":                                       "x-amz-acl",
		"PUT /b/k|Content-Range: bytes 0-1/9":                                         "content-range",
		"DELETE /b/k|If-Unmodified-Since: x":                                          "if-unmodified-since",
		"PUT /b/k?tagging|If-Match: x":                                                "if-match",
	} {
		if got := unsupported(parseRequest(request)); got != want {
			t.Errorf("%s: refused for %q, want %q", request, got, want)
		}
	}
}

// parseRequest reads "METHOD URI|header: value|...".
func parseRequest(text string) *fasthttp.Request {
	var r fasthttp.Request
	lines := strings.Split(text, "|")
	method, uri, _ := strings.Cut(lines[0], " ")
	r.Header.SetMethod(method)
	r.SetRequestURI(uri)
	for _, h := range lines[1:] {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	return &r
}

func TestOnlyContentMayBeLarge(t *testing.T) {
	for request, want := range map[string]bool{
		"PUT /b/k": false, "PUT /b/k?uploadId=1&partNumber=1": false, "POST /b": false,
		"POST /b?delete": true, "POST /b/k?uploadId=1": true, "PUT /b/k?tagging": true, "PUT /b": true,
	} {
		if got := admit(parseRequest(request+"|Content-Length: 100000000")) == error(errDocumentTooLarge); got != want {
			t.Errorf("%s: too large is %v", request, got)
		}
	}
}

func TestConditionsOnACopy(t *testing.T) {
	c := newClient(t)
	c.must(c.put("k", "precious"))
	c.must(c.put("src", "source"))
	for _, x := range []struct{ header, code, want string }{
		{"If-None-Match: *", "PreconditionFailed", "precious"},
		{"If-None-Match: " + etagOf("other") + ", " + etagOf("precious"), "PreconditionFailed", "precious"},
		{"If-Match: " + etagOf("other"), "PreconditionFailed", "precious"},
		{"If-Match: " + etagOf("precious"), "", "source"},
	} {
		var request fasthttp.RequestCtx
		request.Init(parseRequest("PUT /main/k|"+x.header), nil, nil)
		request.SetUserValue("account", c.Value("account"))
		_, err := c.s.CopyObject(&request, s3response.CopyObjectInput{Bucket: mainBucket, Key: new("k"), CopySource: new("main/src")})
		if got := c.get("k"); codeOf(err) != x.code || got != x.want {
			t.Errorf("%s: %v, and the key has %s", x.header, err, got)
		}
	}
}

func TestFramingIsNotStoredAsAnEncoding(t *testing.T) {
	for sent, want := range map[string]string{"aws-chunked": "", "gzip,aws-chunked": "gzip", "aws-chunked, br, gzip": "br, gzip"} {
		if got := storedEncoding(&sent); got != want {
			t.Errorf("%q is stored as %q", sent, got)
		}
	}
}
