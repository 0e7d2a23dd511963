package s3

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// Limits of multipart uploads.
const (
	maxParts    = 10_000
	minPartSize = 5 << 20 // bytes, of all but the last
	maxUploads  = 100_000 // shown by one listing
)

// upload is an open multipart upload: a directory of .spokefs/uploads whose name is its id.
type upload struct {
	id   string
	dir  fabric.Ino
	attr fabric.Attr
	head uploadHead
}

// uploadXattr holds an uploadHead as JSON.
const uploadXattr = "user.spokefs.s3.upload"

// uploadHead holds the parameters with which an upload was created.
type uploadHead struct {
	Key   string             `json:"key"`
	Owner string             `json:"owner"`
	UID   *uint32            `json:"uid,omitempty"` // of Owner; nil in uploads of older releases
	Meta  meta               `json:"meta"`
	By    string             `json:"by,omitempty"`
	Kind  types.ChecksumType `json:"kind,omitempty"`
	ACL   string             `json:"acl,omitempty"`
}

// owns reports whether the caller may see and change an upload: root, and the key or user that began it.
func (v *view) owns(ctx context.Context, h *uploadHead) bool {
	return v.who.UID == 0 || h.Owner == account(ctx).Access || h.UID != nil && *h.UID == v.who.UID
}

// errHiddenTaken is for a name that somebody has created through a portal that shows the bucket's directory below its root.
var errHiddenTaken = s3err.APIError{Code: "InvalidBucketState", HTTPStatusCode: http.StatusConflict,
	Description: "The bucket's directory has an entry " + hidden + " that spokefs did not create. Rename it to allow multipart uploads."}

// uploads returns the directory of open uploads, and creates it if needed. It belongs to root.
func (v *view) uploads(ctx context.Context) (fabric.Ino, error) {
	root := v.asRoot()
	dir, foreign := v.Root(), false
	for _, name := range []string{hidden, uploadsDir} {
		a, err := root.Lookup(ctx, dir, name)
		if errors.Is(err, fabric.NotExist) {
			a, _, err = root.Make(ctx, dir, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o711})
			if errors.Is(err, fabric.Exist) {
				a, err = root.Lookup(ctx, dir, name)
			}
		}
		switch {
		case foreign && errors.Is(err, fabric.Denied), err == nil && a.Type != fabric.TypeDir:
			return 0, errHiddenTaken
		case err != nil:
			return 0, failed(ctx, err)
		}
		dir, foreign = a.Ino, a.UID != 0
	}
	if foreign {
		return 0, errHiddenTaken
	}
	return dir, nil
}

// existingUploads returns the directory of open uploads, if there is one and it is root's.
func (v *view) existingUploads(ctx context.Context) (dir fabric.Ino, ok bool, err error) {
	attrs, err := v.asRoot().Walk(ctx, v.Root(), []string{hidden, uploadsDir})
	if errors.Is(err, fabric.NotExist) || errors.Is(err, fabric.NotDir) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, failed(ctx, err)
	}
	return attrs[1].Ino, attrs[1].Type == fabric.TypeDir && attrs[1].UID == 0, nil
}

// uploadIDSize is the number of random bytes in the ID of an upload.
const uploadIDSize = 16

// upload finds an open upload of a key that the caller owns.
func (v *view) upload(ctx context.Context, key, id string) (upload, error) {
	u := upload{id: id}
	if fabric.CheckName(id) != fabric.OK {
		return u, s3err.GetNoSuchUploadErr(id)
	}
	dir, ok, err := v.existingUploads(ctx)
	if !ok {
		return u, cmp.Or[error](err, s3err.GetNoSuchUploadErr(id))
	}
	root := v.asRoot()
	if u.attr, err = root.Lookup(ctx, dir, id); err != nil {
		if errors.Is(err, fabric.NotExist) {
			return u, s3err.GetNoSuchUploadErr(id)
		}
		return u, failed(ctx, err)
	}
	u.dir = u.attr.Ino
	ok, err = root.load(ctx, u.dir, uploadXattr, &u.head)
	switch {
	case errors.Is(err, errOvertaken), err == nil && (!ok || u.head.Key != key):
		err = s3err.GetNoSuchUploadErr(id)
	case err == nil && !v.owns(ctx, &u.head):
		err = s3err.GetAPIError(s3err.ErrAccessDenied)
	}
	return u, err
}

// CreateMultipartUpload implements backend.Backend.
func (s *store) CreateMultipartUpload(
	ctx context.Context, in s3response.CreateMultipartUploadInput,
) (s3response.InitiateMultipartUploadResult, error) {
	var out s3response.InitiateMultipartUploadResult
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.PutObject, key: str(in.Key)})
	if err != nil {
		return out, err
	}
	p, err := parseKey(str(in.Key))
	if err != nil {
		return out, err
	}
	if p.dir {
		return out, s3err.GetAPIError(s3err.ErrDirectoryObjectContainsData)
	}
	if v.portal.Policy().ReadOnly {
		return out, s3err.GetAPIError(s3err.ErrAccessDenied)
	}
	if err := v.mayCreate(ctx, p); err != nil {
		return out, err
	}
	head := uploadHead{Key: str(in.Key), Owner: account(ctx).Access, UID: &v.who.UID,
		By: strings.ToLower(string(in.ChecksumAlgorithm)), Kind: in.ChecksumType}
	head.Meta = meta{
		Type: str(in.ContentType), Encoding: storedEncoding(in.ContentEncoding), Disposition: str(in.ContentDisposition),
		Language: str(in.ContentLanguage), Cache: str(in.CacheControl), Expires: str(in.Expires),
		Redirect: str(in.WebsiteRedirectLocation), User: userMetadata(ctx, in.Metadata),
	}
	if head.Meta.Tags, err = backend.ParseObjectTags(str(in.Tagging)); err != nil {
		return out, err
	}
	if head.ACL, err = s.aclForNew(ctx, v.bucket, head.Key, requestedACL(ctx)); err != nil {
		return out, err
	}
	dir, err := v.uploads(ctx)
	if err != nil {
		return out, err
	}
	var id [uploadIDSize]byte
	rand.Read(id[:])
	root := v.asRoot()
	a, _, err := root.Make(ctx, dir, hex.EncodeToString(id[:]), fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700})
	if err != nil {
		return out, failed(ctx, err)
	}
	out.Bucket, out.Key, out.UploadId = str(in.Bucket), str(in.Key), hex.EncodeToString(id[:])
	return out, root.save(ctx, a.Ino, uploadXattr, head)
}

// partName is a part's file: five digits, so that names sort as numbers do.
func partName(n int32) string { return fmt.Sprintf("%05d", n) }

// UploadPart implements backend.Backend. A part sent again replaces the one before.
func (s *store) UploadPart(ctx context.Context, in *s3.UploadPartInput) (*s3.UploadPartOutput, error) {
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.PutObject, key: str(in.Key)})
	if err != nil {
		return nil, err
	}
	u, err := v.upload(ctx, str(in.Key), str(in.UploadId))
	if err != nil {
		return nil, err
	}
	want := firstSum([]sum{
		{"crc32", str(in.ChecksumCRC32)}, {"crc32c", str(in.ChecksumCRC32C)}, {"sha1", str(in.ChecksumSHA1)},
		{"sha256", str(in.ChecksumSHA256)}, {"crc64nvme", str(in.ChecksumCRC64NVME)}, {"sha512", str(in.ChecksumSHA512)},
		{"md5", str(in.ChecksumMD5)}, {"xxhash64", str(in.ChecksumXXHASH64)}, {"xxhash3", str(in.ChecksumXXHASH3)},
		{"xxhash128", str(in.ChecksumXXHASH128)},
	}, in.ChecksumAlgorithm)
	if want.value == "" && u.head.By != "" {
		want.by = u.head.By
	}
	_, c, err := v.asRoot().storePart(ctx, &u, aws.ToInt32(in.PartNumber), s.fromClient(in.Body, in.ContentLength), want, nil)
	if err != nil {
		discardBody(in.Body)
		return nil, err
	}
	sum := c.checksum()
	return &s3.UploadPartOutput{
		ETag: &c.ETag, ChecksumCRC32: sum.CRC32, ChecksumCRC32C: sum.CRC32C, ChecksumCRC64NVME: sum.CRC64NVME,
		ChecksumSHA1: sum.SHA1, ChecksumSHA256: sum.SHA256, ChecksumSHA512: sum.SHA512, ChecksumMD5: sum.MD5,
		ChecksumXXHASH64: sum.XXHASH64, ChecksumXXHASH3: sum.XXHASH3, ChecksumXXHASH128: sum.XXHASH128,
	}, nil
}

// storePart writes a part of an upload, in place of an earlier one of that number. limits has at most one limit.
func (v *view) storePart(
	ctx context.Context, u *upload, number int32, from incoming, want sum, limits []sourceLimit,
) (a fabric.Attr, c content, err error) {
	defer func() {
		if errors.Is(err, errOvertaken) { // its directory has gone
			err = s3err.GetNoSuchUploadErr(u.id)
		}
	}()
	file, err := v.makeUnnamed(ctx, u.dir)
	if err != nil {
		return a, c, err
	}
	_, c, err = v.receive(ctx, file.Ino, from, want, nil)
	if err == nil && u.head.By != "" && c.By != u.head.By {
		err = s3err.GetChecksumTypeMismatchErr(types.ChecksumAlgorithm(strings.ToUpper(u.head.By)),
			types.ChecksumAlgorithm(strings.ToUpper(c.By)))
	}
	if err == nil && len(limits) > 0 {
		err = v.save(ctx, file.Ino, sourceXattr, limits[0])
	}
	if err == nil {
		err = v.save(ctx, file.Ino, fabric.ContentXattr, c)
	}
	if err == nil {
		a, _, err = v.Replace(ctx, file.Ino, u.dir, partName(number), fabric.Cond{})
	}
	if err != nil {
		v.discard(ctx, file.Ino)
	}
	return a, c, failed(ctx, err)
}

// UploadPartCopy implements backend.Backend. The bytes are read, since the part needs their MD5.
func (s *store) UploadPartCopy(ctx context.Context, in *s3.UploadPartCopyInput) (s3response.CopyPartResult, error) {
	var out s3response.CopyPartResult
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.PutObject, key: str(in.Key)})
	if err != nil {
		return out, err
	}
	u, err := v.upload(ctx, str(in.Key), str(in.UploadId))
	if err != nil {
		return out, err
	}
	from, err := s.openSource(ctx, str(in.CopySource), backend.PreConditions{
		IfMatch: in.CopySourceIfMatch, IfNoneMatch: in.CopySourceIfNoneMatch,
		IfModSince: in.CopySourceIfModifiedSince, IfUnmodeSince: in.CopySourceIfUnmodifiedSince,
	})
	if err != nil {
		return out, err
	}
	defer from.close(ctx)
	off, size, err := backend.ParseCopySourceRange(from.attr.Size, str(in.CopySourceRange))
	if err != nil {
		return out, err
	}
	limits, err := from.limits(ctx)
	if err != nil {
		return out, err
	}
	a, c, err := v.asRoot().storePart(ctx, &u, aws.ToInt32(in.PartNumber),
		incoming{Reader: from.reader(ctx, off, size)}, sum{by: cmp.Or(u.head.By, "crc64nvme")}, limits)
	if err != nil {
		return out, err
	}
	sum := c.checksum()
	return s3response.CopyPartResult{
		ETag: &c.ETag, LastModified: s3Time(a.Mtime),
		ChecksumCRC32: sum.CRC32, ChecksumCRC32C: sum.CRC32C, ChecksumCRC64NVME: sum.CRC64NVME,
		ChecksumSHA1: sum.SHA1, ChecksumSHA256: sum.SHA256,
	}, nil
}

// part is one stored part.
type part struct {
	number  int32
	attr    fabric.Attr
	content content
}

// parts lists the stored parts after a number, in order, at most n.
func (v *view) parts(ctx context.Context, u *upload, after int32, n int) ([]part, error) {
	var out []part
	for e, err := range v.ReadDir(ctx, u.dir, fabric.Pos{ByName: true, At: partName(after + 1)}) {
		if err != nil {
			return nil, failed(ctx, err)
		}
		number, err := strconv.ParseInt(e.Name, 10, 32)
		if err != nil {
			continue
		}
		if len(out) == n {
			break
		}
		p := part{number: int32(number)}
		if p.attr, err = v.Stat(ctx, e.Attr.Ino); err != nil {
			return nil, failed(ctx, err)
		}
		if p.content, err = v.describe(ctx, &p.attr); err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	return out, nil
}

// ListParts implements backend.Backend.
func (s *store) ListParts(ctx context.Context, in *s3.ListPartsInput) (s3response.ListPartsResult, error) {
	var out s3response.ListPartsResult
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.ListParts, key: str(in.Key)})
	if err != nil {
		return out, err
	}
	u, err := v.upload(ctx, str(in.Key), str(in.UploadId))
	if err != nil {
		return out, err
	}
	marker, err := strconv.ParseInt(cmp.Or(str(in.PartNumberMarker), "0"), 10, 32)
	if err != nil || marker > maxParts {
		marker = maxParts
	}
	n := int(aws.ToInt32(in.MaxParts))
	parts, err := retryOvertaken(ctx, func() ([]part, error) {
		if _, err := v.upload(ctx, str(in.Key), u.id); err != nil {
			return nil, err
		}
		return v.asRoot().parts(ctx, &u, int32(marker), n+1)
	})
	if err != nil {
		return out, err
	}
	out = s3response.ListPartsResult{
		Bucket: str(in.Bucket), Key: str(in.Key), UploadID: u.id, MaxParts: n, PartNumberMarker: int(marker),
		Owner: s3response.Owner{ID: u.head.Owner}, StorageClass: types.StorageClassStandard,
		ChecksumAlgorithm: types.ChecksumAlgorithm(strings.ToUpper(u.head.By)), ChecksumType: u.head.Kind,
	}
	if out.IsTruncated = len(parts) > n; out.IsTruncated {
		parts = parts[:n]
	}
	for _, p := range parts {
		entry := s3response.Part{PartNumber: int(p.number), ETag: p.content.ETag, Size: p.attr.Size, LastModified: s3Time(p.attr.Mtime)}
		if u.head.By != "" {
			sum := p.content.checksum()
			entry.ChecksumCRC32 = sum.CRC32
			entry.ChecksumCRC32C = sum.CRC32C
			entry.ChecksumCRC64NVME = sum.CRC64NVME
			entry.ChecksumSHA1, entry.ChecksumSHA256 = sum.SHA1, sum.SHA256
		}
		out.Parts = append(out.Parts, entry)
		out.NextPartNumberMarker = int(p.number)
	}
	return out, nil
}

// AbortMultipartUpload implements backend.Backend.
func (s *store) AbortMultipartUpload(ctx context.Context, in *s3.AbortMultipartUploadInput) error {
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.AbortUpload, key: str(in.Key)})
	if err != nil {
		return err
	}
	u, err := v.upload(ctx, str(in.Key), str(in.UploadId))
	if err != nil {
		return err
	}
	if t := in.IfMatchInitiatedTime; t != nil && t.Unix() != s3Time(u.attr.Btime).Unix() {
		return s3err.GetAPIError(s3err.ErrPreconditionFailed)
	}
	return v.asRoot().drop(ctx, &u)
}

// drop removes an upload with its parts. A part that comes meanwhile makes it start again.
func (v *view) drop(ctx context.Context, u *upload) error {
	dir, err := v.uploads(ctx)
	if err != nil {
		return err
	}
	for range 8 {
		for e, err := range v.ReadDir(ctx, u.dir, fabric.Pos{}) {
			if err == nil {
				_, err = v.Remove(ctx, u.dir, e.Name, fabric.RemoveFile, fabric.Cond{})
			}
			if errors.Is(err, fabric.Stale) { // another request has dropped it
				return nil
			}
			if err != nil && !errors.Is(err, fabric.NotExist) {
				return failed(ctx, err)
			}
		}
		_, err = v.Remove(ctx, dir, u.id, fabric.RemoveDir, fabric.Cond{})
		if !errors.Is(err, fabric.NotEmpty) {
			break
		}
	}
	if errors.Is(err, fabric.NotExist) {
		return nil
	}
	return failed(ctx, err)
}
