package s3

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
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

// openUploads returns the uploads that the caller may see, sorted by key.
func (v *view) openUploads(ctx context.Context) (all []s3response.Upload, err error) {
	dir, ok, err := v.existingUploads(ctx)
	if !ok {
		return nil, err
	}
	root := v.asRoot()
	for e, err := range root.ReadDir(ctx, dir, fabric.Pos{}) {
		if err != nil {
			return nil, failed(ctx, err)
		}
		var head uploadHead
		ok, err := root.load(ctx, e.Attr.Ino, uploadXattr, &head)
		if err != nil || !ok || !v.owns(ctx, &head) || !strings.HasPrefix(head.Key, v.key.Prefix) {
			continue // being opened, just gone, or not the caller's
		}
		if len(all) == maxUploads {
			break
		}
		all = append(all, s3response.Upload{
			Key: head.Key, UploadID: e.Name, Initiated: s3Time(e.Attr.Btime), StorageClass: types.StorageClassStandard,
			Owner:             s3response.Owner{ID: head.Owner, DisplayName: head.Owner},
			Initiator:         s3response.Initiator{ID: head.Owner, DisplayName: head.Owner},
			ChecksumAlgorithm: types.ChecksumAlgorithm(strings.ToUpper(head.By)), ChecksumType: head.Kind,
		})
	}
	slices.SortFunc(all, func(a, b s3response.Upload) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), a.Initiated.Compare(b.Initiated), cmp.Compare(a.UploadID, b.UploadID))
	})
	return all, nil
}

// ListMultipartUploads implements backend.Backend.
func (s *store) ListMultipartUploads(ctx context.Context, in *s3.ListMultipartUploadsInput) (s3response.ListMultipartUploadsResult, error) {
	var out s3response.ListMultipartUploadsResult
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.ListUploads, key: str(in.Prefix)})
	if err != nil {
		return out, err
	}
	all, err := v.openUploads(ctx)
	if err != nil {
		return out, err
	}
	if id := str(in.UploadIdMarker); id != "" && !isUploadMarker(all, str(in.KeyMarker), id) {
		return out, s3err.GetInvalidArgumentErr(s3err.InvalidArgUploadIdMarker, id)
	}
	n := int(aws.ToInt32(in.MaxUploads))
	page, err := backend.ListMultipartUploads(selectUploads(all, in), str(in.Prefix), str(in.Delimiter), "", "", n)
	if err != nil {
		return out, err
	}
	return s3response.ListMultipartUploadsResult{
		Bucket: str(in.Bucket), KeyMarker: str(in.KeyMarker), UploadIDMarker: str(in.UploadIdMarker),
		Prefix: str(in.Prefix), Delimiter: str(in.Delimiter), MaxUploads: n,
		Uploads: page.Uploads, CommonPrefixes: page.CommonPrefixes, IsTruncated: page.IsTruncated,
		NextKeyMarker: page.NextKeyMarker, NextUploadIDMarker: page.NextUploadIDMarker,
	}, nil
}

// isUploadMarker reports whether a page can have ended with these markers. The key may be a common prefix.
func isUploadMarker(all []s3response.Upload, key, id string) bool {
	random, err := hex.DecodeString(id)
	ofOtherKey := func(u s3response.Upload) bool { return u.UploadID == id && !strings.HasPrefix(u.Key, key) }
	return err == nil && len(random) == uploadIDSize && !slices.ContainsFunc(all, ofOtherKey)
}

// selectUploads returns those of the sorted uploads that have a listing's prefix and come after its markers. If the
// upload that the markers name has ended meanwhile, the listing continues with the first upload of that key.
func selectUploads(all []s3response.Upload, in *s3.ListMultipartUploadsInput) []s3response.Upload {
	prefix, delimiter, key, id := str(in.Prefix), str(in.Delimiter), str(in.KeyMarker), str(in.UploadIdMarker)
	listed := slices.IndexFunc(all, func(u s3response.Upload) bool { return u.Key == key && u.UploadID == id })
	rest, below := strings.CutPrefix(key, prefix)
	afterCommonPrefix := below && delimiter != "" && strings.HasSuffix(rest, delimiter)
	return slices.DeleteFunc(all[listed+1:], func(u s3response.Upload) bool {
		passed := u.Key < key || u.Key == key && id == "" || afterCommonPrefix && strings.HasPrefix(u.Key, key)
		return passed || !strings.HasPrefix(u.Key, prefix)
	})
}
