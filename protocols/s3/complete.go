package s3

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// CompleteMultipartUpload implements backend.Backend. A repeated request is answered from the object.
func (s *store) CompleteMultipartUpload(
	ctx context.Context, in *s3.CompleteMultipartUploadInput,
) (s3response.CompleteMultipartUploadResult, string, error) {
	var none s3response.CompleteMultipartUploadResult
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.PutObject, key: str(in.Key)})
	if err != nil {
		return none, "", err
	}
	c, err := retryOvertaken(ctx, func() (content, error) { return s.complete(ctx, v, in) })
	if err != nil { // an earlier or concurrent copy of the request may have taken the upload away
		o, e := v.stat(ctx, str(in.Key))
		if e != nil || o.content.Upload == "" || o.content.Upload != str(in.UploadId) {
			return none, "", err
		}
		c = o.content
	}
	return completed(in, c), "", nil
}

// complete makes one attempt to turn an upload into its object.
func (s *store) complete(ctx context.Context, v *view, in *s3.CompleteMultipartUploadInput) (none content, err error) {
	u, err := v.upload(ctx, str(in.Key), str(in.UploadId))
	if err != nil {
		return none, err
	}
	if in.MultipartUpload == nil || len(in.MultipartUpload.Parts) == 0 {
		return none, s3err.GetAPIError(s3err.ErrMalformedXML)
	}
	root := v.asRoot()
	stored, err := root.parts(ctx, &u, 0, maxParts)
	if err != nil {
		return none, err
	}
	chosen, err := choose(&u, in.MultipartUpload.Parts, stored)
	if err != nil {
		return none, err
	}
	c, size, err := composed(&u, in, chosen)
	if err != nil {
		return none, err
	}
	if in.MpuObjectSize != nil && *in.MpuObjectSize != size {
		return none, s3err.GetIncorrectMpObjectSizeErr(*in.MpuObjectSize, size)
	}
	p, err := parseKey(str(in.Key))
	if err != nil {
		return none, err
	}
	pieces := make([]fabric.Part, len(chosen))
	for i, p := range chosen {
		pieces[i] = fabric.Part{Ino: p.attr.Ino, Len: -1, Cond: fabric.Cond{Ino: p.attr.Ino, Iver: p.attr.Iver}}
	}
	to := target{path: p, ifMatch: in.IfMatch, ifNoneMatch: in.IfNoneMatch}
	if to.acl, err = s.aclForNew(ctx, v.bucket, u.head.Key, u.head.ACL); err != nil {
		return none, err
	}
	if to.sources, err = root.limitsOf(ctx, chosen); err != nil {
		return none, err
	}
	_, err = v.write(ctx, &to, u.head.Meta, func(ino fabric.Ino, ready func()) (content, error) {
		ready()
		_, err := root.Clone(ctx, ino, pieces) // the parts are the gateway's, so it is the gateway that reads them
		return c, overtakenIf(ctx, err, fabric.Precondition)
	})
	if err == nil {
		root.drop(caller.WithWaiting(ctx, nil), &u) // the object is there, so this is no failure; an upload that stays can be aborted
	}
	return c, err
}

// choose checks the parts that a completion names against those that are stored.
func choose(u *upload, named []types.CompletedPart, stored []part) ([]part, error) {
	byNumber := make(map[int32]part, len(stored))
	for _, p := range stored {
		byNumber[p.number] = p
	}
	var out []part
	for i, n := range named {
		if n.PartNumber == nil || n.ETag == nil {
			return nil, s3err.GetAPIError(s3err.ErrMalformedXML)
		}
		if *n.PartNumber < 1 {
			return nil, s3err.GetInvalidArgumentErr(s3err.InvalidArgCompleteMpPartNumber, fmt.Sprint(*n.PartNumber))
		}
		if i > 0 && *n.PartNumber <= *named[i-1].PartNumber {
			return nil, s3err.GetInvalidPartOrderErr(u.id)
		}
		p, ok := byNumber[*n.PartNumber]
		if !ok || !backend.AreEtagsSame(*n.ETag, p.content.ETag) {
			return nil, s3err.GetInvalidPartErr(u.id, *n.PartNumber, *n.ETag)
		}
		said := firstSum([]sum{
			{"crc32", str(n.ChecksumCRC32)}, {"crc32c", str(n.ChecksumCRC32C)}, {"sha1", str(n.ChecksumSHA1)},
			{"sha256", str(n.ChecksumSHA256)}, {"crc64nvme", str(n.ChecksumCRC64NVME)}, {"sha512", str(n.ChecksumSHA512)},
			{"md5", str(n.ChecksumMD5)}, {"xxhash64", str(n.ChecksumXXHASH64)}, {"xxhash3", str(n.ChecksumXXHASH3)},
			{"xxhash128", str(n.ChecksumXXHASH128)},
		}, "")
		if said.value != "" && said.by == p.content.By && said.value != p.content.Sum {
			return nil, s3err.GetInvalidPartErr(u.id, *n.PartNumber, *n.ETag)
		}
		if i < len(named)-1 && p.attr.Size < minPartSize {
			return nil, s3err.GetEntityTooSmallErr(p.attr.Size, minPartSize)
		}
		out = append(out, p)
	}
	return out, nil
}

// composed returns the description and size of the object that consists of parts.
func composed(u *upload, in *s3.CompleteMultipartUploadInput, parts []part) (content, int64, error) {
	c := content{Upload: u.id, By: cmp.Or(u.head.By, "crc64nvme"), Kind: cmp.Or(u.head.Kind, types.ChecksumTypeFullObject)}
	if in.ChecksumType != "" && in.ChecksumType != c.Kind {
		return c, 0, s3err.GetChecksumTypeMismatchOnMpErr(cmp.Or(u.head.Kind, types.ChecksumType("null")))
	}
	var size int64
	named := make([]types.CompletedPart, len(parts))
	for i, p := range parts {
		size += p.attr.Size
		c.Parts = append(c.Parts, size)
		if u.head.By != "" && len(parts) <= maxPartSumsKept {
			c.PartSums = append(c.PartSums, p.content.Sum)
		}
		named[i] = types.CompletedPart{ETag: &p.content.ETag, PartNumber: &p.number}
	}
	if len(c.Parts) > maxPartsKept {
		c.Parts = nil
	}
	etag, err := backend.ComputeMultipartETagFromPartETags(u.id, named)
	if err != nil {
		return c, 0, err
	}
	c.ETag = etag
	c.Sum, err = composeSum(c, parts)
	if err != nil {
		return c, 0, err
	}
	want := firstSum([]sum{
		{"crc32", str(in.ChecksumCRC32)}, {"crc32c", str(in.ChecksumCRC32C)}, {"sha1", str(in.ChecksumSHA1)},
		{"sha256", str(in.ChecksumSHA256)}, {"crc64nvme", str(in.ChecksumCRC64NVME)}, {"sha512", str(in.ChecksumSHA512)},
		{"md5", str(in.ChecksumMD5)}, {"xxhash64", str(in.ChecksumXXHASH64)}, {"xxhash3", str(in.ChecksumXXHASH3)},
		{"xxhash128", str(in.ChecksumXXHASH128)},
	}, "")
	if want.value != "" && (want.by != c.By || want.value != c.Sum) {
		return c, 0, s3err.GetChecksumBadDigestErr(types.ChecksumAlgorithm(strings.ToUpper(want.by)))
	}
	return c, size, nil
}

// composeSum combines the parts' checksums into the object's. It returns "" if they cannot be combined.
func composeSum(c content, parts []part) (string, error) {
	algorithm := types.ChecksumAlgorithm(strings.ToUpper(c.By))
	if c.Kind == types.ChecksumTypeComposite {
		r, err := utils.NewCompositeChecksumReader(utils.HashType(c.By))
		if err != nil {
			return "", toS3(err)
		}
		for _, p := range parts {
			if err := r.Process(p.content.Sum); err != nil {
				return "", toS3(err)
			}
		}
		return fmt.Sprintf("%s-%d", r.Sum(), len(parts)), nil
	}
	all := ""
	for i, p := range parts {
		if p.content.By != c.By {
			return "", nil
		}
		if i == 0 {
			all = p.content.Sum
			continue
		}
		var err error
		if all, err = utils.AddCRCChecksum(algorithm, all, p.content.Sum, p.attr.Size); err != nil {
			return "", nil //nolint:nilerr // not a checksum that can be added up
		}
	}
	return all, nil
}

func completed(in *s3.CompleteMultipartUploadInput, c content) s3response.CompleteMultipartUploadResult {
	sum := c.checksum()
	return s3response.CompleteMultipartUploadResult{
		Bucket: in.Bucket, Key: in.Key, ETag: &c.ETag, ChecksumType: &sum.Type,
		ChecksumCRC32: sum.CRC32, ChecksumCRC32C: sum.CRC32C, ChecksumCRC64NVME: sum.CRC64NVME,
		ChecksumSHA1: sum.SHA1, ChecksumSHA256: sum.SHA256, ChecksumSHA512: sum.SHA512, ChecksumMD5: sum.MD5,
		ChecksumXXHASH64: sum.XXHASH64, ChecksumXXHASH3: sum.XXHASH3, ChecksumXXHASH128: sum.XXHASH128,
	}
}
