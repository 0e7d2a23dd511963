package s3

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// CopyObject implements backend.Backend. Within a namespace no bytes move.
func (s *store) CopyObject(ctx context.Context, in s3response.CopyObjectInput) (s3response.CopyObjectOutput, error) {
	return retryOvertaken(ctx, func() (s3response.CopyObjectOutput, error) {
		out, err := s.copyObject(ctx, in)
		if errors.Is(err, errSourceChanged) {
			err = errOvertaken
		}
		return out, err
	})
}

// source is the open object that a copy reads.
type source struct {
	object
	view *view
	key  string
}

// openSource opens the object that x-amz-copy-source names, if it meets the conditions. The caller must close it.
func (s *store) openSource(ctx context.Context, name string, conditions backend.PreConditions) (*source, error) {
	bucket, key, version, err := backend.ParseCopySource(name)
	if err != nil {
		return nil, err
	}
	from := &source{key: key}
	if from.view, err = s.authorizeObject(ctx, bucket, policy.GetObject, key, version); err != nil {
		return nil, err
	}
	if want := header(ctx, "X-Amz-Source-Expected-Bucket-Owner"); want != nil {
		if owner, err := from.view.creator(ctx); err != nil || owner != *want {
			return nil, cmp.Or[error](err, errDenied)
		}
	}
	if from.object, err = from.view.openObject(ctx, key); err != nil {
		return nil, err
	}
	conditions.IfMatch = from.content.current(conditions.IfMatch)
	if err := backend.EvaluateCopySourcePreconditions(from.content.ETag, s3Time(from.attr.Mtime), conditions); err != nil {
		from.close(ctx)
		return nil, err
	}
	return from, nil
}

// copyObject makes one attempt at a copy.
func (s *store) copyObject(ctx context.Context, in s3response.CopyObjectInput) (none s3response.CopyObjectOutput, err error) {
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.PutObject, key: str(in.Key)})
	if err != nil {
		return none, err
	}
	from, err := s.openSource(ctx, str(in.CopySource), backend.PreConditions{
		IfMatch: in.CopySourceIfMatch, IfNoneMatch: in.CopySourceIfNoneMatch,
		IfModSince: in.CopySourceIfModifiedSince, IfUnmodeSince: in.CopySourceIfUnmodifiedSince,
	})
	if err != nil {
		return none, err
	}
	defer from.close(ctx)
	to := target{ifMatch: header(ctx, "If-Match"), ifNoneMatch: header(ctx, "If-None-Match")}
	if from.view.bucket == v.bucket && from.key == str(in.Key) && from.view.snapshot == "" {
		if in.MetadataDirective != types.MetadataDirectiveReplace && in.TaggingDirective != types.TaggingDirectiveReplace {
			return none, s3err.GetAPIError(s3err.ErrInvalidCopyDest)
		}
		to.only = fabric.Cond{Ino: from.attr.Ino, Iver: from.attr.Iver}
	}
	m, err := copiedMeta(from.meta, in)
	if err != nil {
		return none, err
	}
	if to.path, err = parseKey(str(in.Key)); err != nil {
		return none, err
	}
	if to.acl, err = s.aclForNew(ctx, v.bucket, str(in.Key), requestedACL(ctx)); err != nil {
		return none, err
	}
	if to.dir {
		if from.attr.Size > 0 {
			return none, s3err.GetAPIError(s3err.ErrDirectoryObjectContainsData)
		}
		return s3response.CopyObjectOutput{CopyObjectResult: &s3response.CopyObjectResult{ETag: new(emptyETag)}}, v.putDir(ctx, &to, m)
	}
	if to.sources, err = from.limits(ctx); err != nil {
		return none, err
	}
	var c content
	a, err := v.write(ctx, &to, m, func(ino fabric.Ino, ready func()) (_ content, err error) {
		ready()
		c, err = v.clone(ctx, ino, from, strings.ToLower(string(in.ChecksumAlgorithm)))
		return c, err
	})
	if err != nil {
		return none, err
	}
	mtime := s3Time(a.Mtime)
	sum := c.checksum()
	return s3response.CopyObjectOutput{CopyObjectResult: &s3response.CopyObjectResult{
		ETag: &c.ETag, LastModified: &mtime, ChecksumType: sum.Type,
		ChecksumCRC32: sum.CRC32, ChecksumCRC32C: sum.CRC32C, ChecksumCRC64NVME: sum.CRC64NVME,
		ChecksumSHA1: sum.SHA1, ChecksumSHA256: sum.SHA256, ChecksumSHA512: sum.SHA512, ChecksumMD5: sum.MD5,
		ChecksumXXHASH64: sum.XXHASH64, ChecksumXXHASH3: sum.XXHASH3, ChecksumXXHASH128: sum.XXHASH128,
	}}, nil
}

// copiedMeta returns the headers and tags of a copy.
func copiedMeta(m meta, in s3response.CopyObjectInput) (meta, error) {
	tags := m.Tags
	if in.MetadataDirective == types.MetadataDirectiveReplace {
		m = meta{
			Type: str(in.ContentType), Encoding: storedEncoding(in.ContentEncoding), Disposition: str(in.ContentDisposition),
			Language: str(in.ContentLanguage), Cache: str(in.CacheControl), Expires: str(in.Expires),
			Redirect: str(in.WebsiteRedirectLocation), User: in.Metadata,
		}
	}
	m.Tags = tags
	var err error
	if in.TaggingDirective == types.TaggingDirectiveReplace {
		m.Tags, err = backend.ParseObjectTags(str(in.Tagging))
	}
	return m, err
}

// clone gives an empty file the content of a source. The bytes are read and written if the source is in another
// namespace, is read as another user, lacks the checksum that is asked for, or has changed since it was opened.
func (v *view) clone(ctx context.Context, ino fabric.Ino, from *source, algorithm string) (content, error) {
	described := from.content.Sum != "" && cmp.Or(algorithm, from.content.By) == from.content.By
	if from.view.portal.ID() == v.portal.ID() && from.view.who.UID == v.who.UID && described {
		a := &from.attr
		_, err := v.Clone(ctx, ino, []fabric.Part{{Ino: a.Ino, Len: -1, Cond: fabric.Cond{Ino: a.Ino, Iver: a.Iver}}})
		if !errors.Is(err, fabric.Precondition) && !errors.Is(err, fabric.Stale) {
			return from.content, failed(ctx, err)
		}
	}
	_, c, err := v.receive(ctx, ino, incoming{Reader: from.reader(ctx, 0, from.attr.Size)}, sum{by: cmp.Or(algorithm, "crc64nvme")}, nil)
	return c, err
}
