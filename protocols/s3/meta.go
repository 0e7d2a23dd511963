package s3

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3response"
	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric"
)

// metaXattr holds an object's meta as JSON.
const metaXattr = "user.spokefs.s3"

// meta is an object's headers and tags. See view.metaOf for what a change through a mount leaves of them.
type meta struct {
	Type        string            `json:"type,omitempty"`
	Encoding    string            `json:"encoding,omitempty"`
	Disposition string            `json:"disposition,omitempty"`
	Language    string            `json:"language,omitempty"`
	Cache       string            `json:"cache,omitempty"`
	Expires     string            `json:"expires,omitempty"`
	Redirect    string            `json:"redirect,omitempty"`
	User        map[string]string `json:"user,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"`
}

// content describes an object's bytes. It is stored as JSON in fabric.ContentXattr, which a change of them removes.
type content struct {
	ETag     string             `json:"etag"` // with quotes
	Sum      string             `json:"sum,omitempty"`
	By       string             `json:"by,omitempty"`   // the checksum's algorithm
	Kind     types.ChecksumType `json:"kind,omitempty"` // over the whole object, or over its parts' checksums
	Upload   string             `json:"upload,omitempty"`
	Parts    []int64            `json:"parts,omitempty"`     // where each part ends; only if they are few
	PartSums []string           `json:"part_sums,omitempty"` // only if they are few, and the upload named an algorithm

	// versionTag is set if there is no stored description. See view.describe.
	versionTag string
}

// These bound content.Parts and content.PartSums, so that the attribute stays small.
const (
	maxPartsKept    = 1000
	maxPartSumsKept = 200
)

// ofPart returns a description with the checksum of one part, if that is known. Part 0 is the whole object.
func (c *content) ofPart(n int32) *content {
	switch {
	case n == 0 || c.Upload == "":
		return c
	case int(n) > len(c.PartSums):
		return &content{}
	}
	return &content{By: c.By, Kind: c.Kind, Sum: c.PartSums[n-1]}
}

// xattr reads an attribute; ok is false if it is missing.
func (v *view) xattr(ctx context.Context, ino fabric.Ino, name string) (value []byte, ok bool, err error) {
	value = make([]byte, 1024)
	n, err := v.Xattr(ctx, ino, name, value)
	if errors.Is(err, fabric.Invalid) { // larger than that
		value = make([]byte, fabric.MaxXattrValue)
		n, err = v.Xattr(ctx, ino, name, value)
	}
	switch {
	case errors.Is(err, fabric.NoXattr), errors.Is(err, fabric.Unsupported):
		return nil, false, nil
	case err != nil:
		return nil, false, failed(ctx, err)
	}
	return value[:n], true, nil
}

// load reads a JSON attribute into out; ok is false if it is missing or malformed.
func (v *view) load(ctx context.Context, ino fabric.Ino, name string, out any) (ok bool, err error) {
	p, ok, err := v.xattr(ctx, ino, name)
	return ok && json.Unmarshal(p, out) == nil, err
}

// save writes a JSON attribute.
func (v *view) save(ctx context.Context, ino fabric.Ino, name string, in any) error {
	p, err := json.Marshal(in)
	if err != nil {
		return failed(ctx, &fabric.Error{Op: "encode metadata", Ino: ino, Code: fabric.Internal, Err: err})
	}
	return failed(ctx, v.SetXattr(ctx, ino, name, p, fabric.XattrAny))
}

// publishWait is how long one request waits, in all, for this node to publish files that were just written.
const publishWait = 2 * time.Second

// describe returns the description that was stored with a file's content. A file that was written by another
// protocol has none. Its ETag is made from its content ID, or from its version while it has unpublished writes.
func (v *view) describe(ctx context.Context, a *fabric.Attr) (content, error) {
	var c content
	ok, err := v.load(ctx, a.Ino, fabric.ContentXattr, &c)
	if err != nil || ok {
		return c, err
	}
	if a.Type == fabric.TypeDir {
		return content{ETag: emptyETag}, nil
	}
	handle := v.portal.Handle(a.Ino) // it names the history too, since versions repeat after a restore
	tag := opaqueETag(xxh3.Hash128(fmt.Appendf(handle[:], "%x", a.Iver)).Bytes())
	c = content{ETag: tag, versionTag: tag}
	id, ok, err := fabric.IdentifyContent(ctx, v.FS, a.Ino, time.Until(v.publishBy))
	switch {
	case ok && id.Iver == a.Iver:
		c.ETag = opaqueETag(id.Sum)
	case ok && id.Iver > a.Iver:
		return c, errOvertaken
	}
	return c, failed(ctx, err)
}

// opaqueETag has the form of a multipart upload's ETag, which clients parse as hex and do not take for an MD5.
func opaqueETag(sum [16]byte) string { return fmt.Sprintf(`"%x-1"`, sum) }

// current returns the ETag of an If-Match condition in the form that c has now, without quotes. A client that was
// given the tag of an unpublished version can go on using it after the publication.
func (c *content) current(ifMatch *string) *string {
	if ifMatch == nil {
		return nil
	}
	tag := strings.Trim(*ifMatch, `"`)
	if tag == "*" || c.versionTag != "" && tag == strings.Trim(c.versionTag, `"`) {
		tag = strings.Trim(c.ETag, `"`)
	}
	return &tag
}

// metaOf returns the headers and tags of an object whose content is c. User metadata and the content encoding
// describe the bytes that S3 stored, so they are left out once another protocol has changed those. Sync tools keep
// checksums and times there, and would miss the change.
func (v *view) metaOf(ctx context.Context, ino fabric.Ino, c *content) (m meta, err error) {
	_, err = v.load(ctx, ino, metaXattr, &m)
	if c.versionTag != "" {
		m.User, m.Encoding = nil, ""
	}
	return m, err
}

// emptyETag is the ETag of an empty object.
const emptyETag = "\"d41d8cd98f00b204e9800998ecf8427e\""

// checksum is c's checksum in the gateway's form.
func (c *content) checksum() s3response.Checksum {
	sum := s3response.Checksum{Algorithm: types.ChecksumAlgorithm(strings.ToUpper(c.By)), Type: c.Kind}
	if c.Sum == "" {
		return s3response.Checksum{}
	}
	v := &c.Sum
	switch strings.ToLower(c.By) {
	case "crc32":
		sum.CRC32 = v
	case "crc32c":
		sum.CRC32C = v
	case "sha1":
		sum.SHA1 = v
	case "sha256":
		sum.SHA256 = v
	case "crc64nvme":
		sum.CRC64NVME = v
	case "sha512":
		sum.SHA512 = v
	case "md5":
		sum.MD5 = v
	case "xxhash64":
		sum.XXHASH64 = v
	case "xxhash3":
		sum.XXHASH3 = v
	case "xxhash128":
		sum.XXHASH128 = v
	}
	return sum
}

// ptr returns nil for "".
func ptr(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// str returns "" for nil.
func str(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// storedEncoding returns a Content-Encoding without aws-chunked, which describes the request and not the object.
func storedEncoding(header *string) string {
	codings := slices.DeleteFunc(strings.Split(str(header), ","), func(s string) bool {
		return strings.EqualFold(strings.TrimSpace(s), "aws-chunked")
	})
	return strings.TrimSpace(strings.Join(codings, ","))
}
