package s3

import (
	"context"
	"encoding/xml"
	"maps"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// objectAttributes is the answer to GetObjectAttributes. The gateway's lacks the number of parts.
type objectAttributes struct {
	XMLName      xml.Name `xml:"GetObjectAttributesResponse"`
	ETag         *string
	Checksum     *types.Checksum
	ObjectParts  *objectParts
	StorageClass types.StorageClass `xml:",omitempty"`
	ObjectSize   *int64
}

// objectParts has every field in the response. The gateway's type omits those that are zero.
type objectParts struct {
	PartsCount           int
	PartNumberMarker     int
	NextPartNumberMarker int
	MaxParts             int
	IsTruncated          bool
	Parts                []types.ObjectPart `xml:"Part"`
}

func (s *store) getAttributes(ctx context.Context, r resource) (any, error) {
	wanted, err := utils.ParseObjectAttributes(r.request)
	if err != nil {
		return nil, err
	}
	v, err := s.authorizeObject(ctx, r.bucket, policy.GetAttributes, r.key, r.version)
	if err != nil {
		return nil, err
	}
	o, err := v.stat(ctx, r.key)
	if err == error(errDenied) && v.anonymous() {
		return nil, s3err.GetAPIError(s3err.ErrAnonymousGetObjectAttributes)
	}
	if err != nil {
		return nil, err
	}
	r.request.Response().Header.SetLastModified(s3Time(o.attr.Mtime))
	var out objectAttributes
	for name := range wanted {
		switch name {
		case s3response.ObjectAttributesEtag:
			out.ETag = backend.TrimEtag(&o.content.ETag)
		case s3response.ObjectAttributesObjectSize:
			out.ObjectSize = &o.attr.Size
		case s3response.ObjectAttributesStorageClass:
			out.StorageClass = types.StorageClassStandard
		case s3response.ObjectAttributesChecksum:
			out.Checksum = o.content.checksumElement()
		case s3response.ObjectAttributesObjectParts:
			out.ObjectParts, err = o.partsPage(r.request.Get("X-Amz-Part-Number-Marker", "0"), r.request.Get("X-Amz-Max-Parts", "1000"))
		}
	}
	return out, err
}

func (c *content) checksumElement() *types.Checksum {
	sum := c.checksum()
	if sum.Algorithm == "" {
		return nil
	}
	return &types.Checksum{
		ChecksumCRC32: sum.CRC32, ChecksumCRC32C: sum.CRC32C, ChecksumCRC64NVME: sum.CRC64NVME,
		ChecksumSHA1: sum.SHA1, ChecksumSHA256: sum.SHA256, ChecksumType: sum.Type,
		ChecksumSHA512: sum.SHA512, ChecksumMD5: sum.MD5,
		ChecksumXXHASH64: sum.XXHASH64, ChecksumXXHASH3: sum.XXHASH3, ChecksumXXHASH128: sum.XXHASH128,
	}
}

// partsPage lists the parts of an object after a number. It returns nil if the parts are not known.
func (o *object) partsPage(marker, limit string) (*objectParts, error) {
	after, err1 := strconv.ParseUint(marker, 10, 31)
	most, err2 := strconv.ParseUint(limit, 10, 31)
	if err1 != nil || err2 != nil {
		return nil, invalidArgument("The part number marker and the number of parts must be whole numbers.")
	}
	count := len(o.content.Parts)
	if count == 0 {
		return nil, nil
	}
	out := &objectParts{PartsCount: count, PartNumberMarker: int(after), MaxParts: int(most), IsTruncated: after+most < uint64(count)}
	for n := after + 1; n <= min(after+most, uint64(count)); n++ {
		_, size, _, _ := o.part(int32(n)) // n is in range
		sum := o.content.ofPart(int32(n)).checksum()
		out.Parts = append(out.Parts, types.ObjectPart{
			PartNumber: new(int32(n)), Size: &size, ChecksumCRC32: sum.CRC32, ChecksumCRC32C: sum.CRC32C,
			ChecksumCRC64NVME: sum.CRC64NVME, ChecksumSHA1: sum.SHA1, ChecksumSHA256: sum.SHA256,
		})
		out.NextPartNumberMarker = int(n)
	}
	return out, nil
}

// getTags returns an object's tags sorted by key. The gateway's order changes from one request to the next.
func (s *store) getTags(ctx context.Context, r resource) (any, error) {
	var out s3response.Tagging
	err := s.atObject(ctx, r.bucket, policy.GetObjectTagging, r.key, r.version, func(_ *view, _ fabric.Ino, m meta) error {
		for _, key := range slices.Sorted(maps.Keys(m.Tags)) {
			out.TagSet.Tags = append(out.TagSet.Tags, s3response.Tag{Key: key, Value: m.Tags[key]})
		}
		return nil
	})
	return out, err
}
