package s3

import (
	"context"
	"encoding/xml"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"
)

// maxDeletes is how many keys one request can delete.
const maxDeletes = 1000

// deleteMany serves DeleteObjects. The gateway ignores Quiet, and cannot read the times in conditions.
func (s *store) deleteMany(ctx context.Context, r resource) (any, error) {
	var request struct {
		Quiet   bool
		Objects []struct {
			Key, VersionId, ETag, LastModifiedTime *string
			Size                                   *int64
		} `xml:"Object"`
	}
	malformed := s3err.GetAPIError(s3err.ErrMalformedXML)
	if xml.Unmarshal(r.body, &request) != nil || len(request.Objects) > maxDeletes {
		return nil, malformed
	}
	all := &types.Delete{Quiet: &request.Quiet}
	for _, o := range request.Objects {
		id := types.ObjectIdentifier{Key: o.Key, VersionId: o.VersionId, ETag: o.ETag, Size: o.Size}
		if o.LastModifiedTime != nil {
			t, err := http.ParseTime(*o.LastModifiedTime)
			if err != nil {
				if t, err = time.Parse(time.RFC3339, *o.LastModifiedTime); err != nil {
					return nil, malformed
				}
			}
			id.LastModifiedTime = &t
		}
		all.Objects = append(all.Objects, id)
	}
	return s.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &r.bucket, Delete: all})
}

// DeleteObjects implements backend.Backend. Each key is authorized by itself.
func (s *store) DeleteObjects(ctx context.Context, in *s3.DeleteObjectsInput) (out s3response.DeleteResult, err error) {
	for _, o := range in.Delete.Objects {
		_, err := s.DeleteObject(ctx, &s3.DeleteObjectInput{
			Bucket: in.Bucket, Key: o.Key, VersionId: o.VersionId, IfMatch: o.ETag,
			IfMatchLastModifiedTime: o.LastModifiedTime, IfMatchSize: o.Size,
		})
		if err != nil {
			out.Error = append(out.Error, s3err.ObjectDeleteError(o.Key, o.VersionId, err))
		} else if in.Delete.Quiet == nil || !*in.Delete.Quiet {
			out.Deleted = append(out.Deleted, types.DeletedObject{Key: o.Key, VersionId: o.VersionId})
		}
	}
	return out, nil
}
