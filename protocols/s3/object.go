package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// object holds everything that a HEAD returns.
type object struct {
	attr    fabric.Attr
	meta    meta
	content content
	file    fabric.File // set by openObject
}

// stat returns an object by its key.
func (v *view) stat(ctx context.Context, key string) (object, error) {
	return atKey(ctx, v, key, func(a fabric.Attr) (object, error) { return v.objectOf(ctx, key, a) })
}

// openObject returns one version of an object: its description, and its content unless it is a directory.
// The caller must close it.
func (v *view) openObject(ctx context.Context, key string) (object, error) {
	return atKey(ctx, v, key, func(a fabric.Attr) (o object, err error) {
		if a.Type == fabric.TypeDir {
			return v.objectOf(ctx, key, a)
		}
		f, err := v.Open(ctx, a.Ino, fabric.OpenRead|fabric.OpenFixed)
		if err != nil {
			return o, failed(ctx, err)
		}
		// A stored description is dropped by any change of content, so one that is still there after the
		// open belongs to the version that was opened.
		if a, err = f.Stat(ctx); err == nil {
			o, err = v.objectOf(ctx, key, a)
		}
		if o.file = f; err != nil {
			o.close(ctx)
		}
		return o, failed(ctx, err)
	})
}

func (o *object) close(ctx context.Context) {
	if o.file != nil {
		o.file.Close(context.WithoutCancel(ctx))
		o.file = nil
	}
}

// reader returns a range of an open object. It is valid until the object is closed.
func (o *object) reader(ctx context.Context, off, size int64) io.Reader {
	return &body{f: o.file, off: off, end: off + size, ctx: ctx}
}

// objectOf describes an inode as an object.
func (v *view) objectOf(ctx context.Context, key string, a fabric.Attr) (o object, err error) {
	o.attr = a
	if a.Type == fabric.TypeDir {
		if gone, _ := v.emptied(ctx, a.Ino); gone {
			return o, s3err.GetAPIError(s3err.ErrNoSuchKey)
		}
	}
	if o.content, err = v.describe(ctx, &a); err != nil {
		return o, err
	}
	o.meta, err = v.metaOf(ctx, a.Ino, &o.content)
	if a.Type == fabric.TypeDir {
		o.attr.Size = 0
		if o.meta.Type == "" {
			o.meta.Type = "application/x-directory"
		}
	}
	if o.meta.Type == "" && o.content.versionTag != "" { // not written by S3
		o.meta.Type = guessType(key)
	}
	o.meta.Type = cmp.Or(o.meta.Type, defaultType)
	return o, err
}

// part returns the range of one part of an object. An object from a single PUT has only part 1.
func (o *object) part(n int32) (off, size int64, count int32, err error) {
	ends := o.content.Parts
	if len(ends) == 0 {
		if n != 1 {
			return 0, 0, 0, s3err.GetInvalidPartNumberRangeErr(1, n)
		}
		return 0, o.attr.Size, 0, nil
	}
	count = int32(len(ends))
	if n < 1 || n > count {
		return 0, 0, count, s3err.GetInvalidPartNumberRangeErr(count, n)
	}
	if n > 1 {
		off = ends[n-2]
	}
	return off, ends[n-1] - off, count, nil
}

// HeadObject implements backend.Backend.
func (s *store) HeadObject(ctx context.Context, in *s3.HeadObjectInput) (*s3.HeadObjectOutput, error) {
	v, err := s.authorizeObject(ctx, str(in.Bucket), policy.GetObject, str(in.Key), str(in.VersionId))
	if err != nil {
		return nil, err
	}
	o, err := v.stat(ctx, str(in.Key))
	if err != nil {
		return nil, err
	}
	return o.head(ctx, in)
}

// head evaluates the conditions and the range of a request, and returns the headers of its answer.
func (o *object) head(ctx context.Context, in *s3.HeadObjectInput) (_ *s3.HeadObjectOutput, err error) {
	mtime := s3Time(o.attr.Mtime)
	wanted := str(in.Range)
	if have := str(header(ctx, "If-Range")); have != "" && have != o.content.ETag &&
		have != o.content.versionTag && have != mtime.Format(http.TimeFormat) {
		wanted = "" // the client has parts of another version, and gets all of this one
	}
	err = backend.EvaluatePreconditions(o.content.ETag, mtime, backend.PreConditions{
		IfMatch: o.content.current(in.IfMatch), IfNoneMatch: in.IfNoneMatch,
		IfModSince: in.IfModifiedSince, IfUnmodeSince: in.IfUnmodifiedSince,
	})
	if request, ok := ctx.(*fasthttp.RequestCtx); ok && hasCode(err, s3err.ErrNotModified) {
		request.Response.Header.Set(fasthttp.HeaderETag, o.content.ETag)
		request.Response.Header.SetLastModified(mtime)
	}
	if err != nil {
		return nil, err
	}
	out := &s3.HeadObjectOutput{
		AcceptRanges: aws.String("bytes"), ContentLength: aws.Int64(o.attr.Size), ETag: &o.content.ETag, LastModified: &mtime,
		ContentType: ptr(o.meta.Type), ContentEncoding: ptr(o.meta.Encoding), ContentDisposition: ptr(o.meta.Disposition),
		ContentLanguage: ptr(o.meta.Language), CacheControl: ptr(o.meta.Cache), ExpiresString: ptr(o.meta.Expires),
		WebsiteRedirectLocation: ptr(o.meta.Redirect), Metadata: o.meta.User, StorageClass: types.StorageClassStandard,
		VersionId: pastID(in.VersionId),
	}
	if n := len(o.meta.Tags); n > 0 {
		out.TagCount = aws.Int32(int32(n))
	}
	var off, size int64
	var partial bool
	if in.PartNumber != nil {
		var count int32
		if off, size, count, err = o.part(*in.PartNumber); err != nil {
			return nil, err
		}
		if partial = size > 0; count > 0 {
			out.PartsCount = &count
		}
	} else if off, size, partial, err = backend.ParseObjectRange(o.attr.Size, wanted); err != nil {
		return nil, err
	}
	out.ContentLength = &size
	if partial {
		out.ContentRange = contentRange(off, size, o.attr.Size)
	}
	if in.ChecksumMode == types.ChecksumModeEnabled && (!partial || in.PartNumber != nil) {
		sum := o.content.ofPart(aws.ToInt32(in.PartNumber)).checksum()
		out.ChecksumCRC32 = sum.CRC32
		out.ChecksumCRC32C = sum.CRC32C
		out.ChecksumCRC64NVME = sum.CRC64NVME
		out.ChecksumSHA1, out.ChecksumSHA256, out.ChecksumType = sum.SHA1, sum.SHA256, sum.Type
		out.ChecksumSHA512, out.ChecksumMD5 = sum.SHA512, sum.MD5
		out.ChecksumXXHASH64 = sum.XXHASH64
		out.ChecksumXXHASH3 = sum.XXHASH3
		out.ChecksumXXHASH128 = sum.XXHASH128
	}
	return out, nil
}

func contentRange(off, size, total int64) *string {
	return aws.String(fmt.Sprintf("bytes %d-%d/%d", off, off+size-1, total))
}

// GetObject implements backend.Backend. The body is one version to its end.
func (s *store) GetObject(ctx context.Context, in *s3.GetObjectInput) (*s3.GetObjectOutput, error) {
	v, err := s.authorizeObject(ctx, str(in.Bucket), policy.GetObject, str(in.Key), str(in.VersionId))
	if err != nil {
		return nil, err
	}
	o, err := v.openObject(ctx, str(in.Key))
	if err != nil {
		return nil, err
	}
	h, err := o.head(ctx, &s3.HeadObjectInput{
		Range: in.Range, PartNumber: in.PartNumber, VersionId: in.VersionId,
		ChecksumMode: in.ChecksumMode, IfMatch: in.IfMatch, IfNoneMatch: in.IfNoneMatch,
		IfModifiedSince: in.IfModifiedSince, IfUnmodifiedSince: in.IfUnmodifiedSince,
	})
	if err != nil {
		o.close(ctx)
		return nil, err
	}
	out := &s3.GetObjectOutput{
		AcceptRanges: h.AcceptRanges, ContentLength: h.ContentLength, ContentRange: h.ContentRange, ETag: h.ETag,
		LastModified: h.LastModified, ContentType: h.ContentType, ContentEncoding: h.ContentEncoding,
		ContentDisposition: h.ContentDisposition, ContentLanguage: h.ContentLanguage, CacheControl: h.CacheControl,
		ExpiresString: h.ExpiresString, Metadata: h.Metadata, TagCount: h.TagCount, PartsCount: h.PartsCount,
		WebsiteRedirectLocation: h.WebsiteRedirectLocation, StorageClass: h.StorageClass, VersionId: h.VersionId,
		ChecksumCRC32: h.ChecksumCRC32, ChecksumCRC32C: h.ChecksumCRC32C, ChecksumCRC64NVME: h.ChecksumCRC64NVME,
		ChecksumSHA1: h.ChecksumSHA1, ChecksumSHA256: h.ChecksumSHA256, ChecksumType: h.ChecksumType,
		ChecksumSHA512: h.ChecksumSHA512, ChecksumMD5: h.ChecksumMD5,
		ChecksumXXHASH64: h.ChecksumXXHASH64, ChecksumXXHASH3: h.ChecksumXXHASH3, ChecksumXXHASH128: h.ChecksumXXHASH128,
	}
	if o.file == nil {
		return out, nil
	}
	var off int64
	if out.ContentRange != nil {
		fmt.Sscanf(*out.ContentRange, "bytes %d-", &off)
	}
	out.Body = newBody(o.file, off, *out.ContentLength).partOf(ctx).sentTo(ctx).recheckedDuring(ctx, v, o.attr)
	return out, nil
}

func isNoSuchKey(err error) bool   { return hasCode(err, s3err.ErrNoSuchKey) }
func isUnavailable(err error) bool { return hasCode(err, s3err.ErrSlowDown) }

func hasCode(err error, code s3err.ErrorCode) bool {
	var api s3err.APIError
	return errors.As(err, &api) && api.Code == s3err.GetAPIError(code).Code
}
