package s3

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// copyBuf is how much of a body is written at once.
const copyBuf = 1 << 20

var buffers = sync.Pool{New: func() any { p := make([]byte, copyBuf); return &p }}

// PutObject implements backend.Backend.
func (s *store) PutObject(ctx context.Context, in s3response.PutObjectInput) (s3response.PutObjectOutput, error) {
	var none s3response.PutObjectOutput
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.PutObject, key: str(in.Key)})
	if err != nil {
		discardBody(in.Body)
		return none, err
	}
	p, err := parseKey(str(in.Key))
	if err != nil {
		return none, err
	}
	m := meta{
		Type: str(in.ContentType), Encoding: storedEncoding(in.ContentEncoding), Disposition: str(in.ContentDisposition),
		Language: str(in.ContentLanguage), Cache: str(in.CacheControl), Expires: str(in.Expires),
		Redirect: str(in.WebsiteRedirectLocation), User: userMetadata(ctx, in.Metadata),
	}
	if m.Tags, err = backend.ParseObjectTags(str(in.Tagging)); err != nil {
		return none, err
	}
	to := target{path: p, ifMatch: in.IfMatch, ifNoneMatch: in.IfNoneMatch}
	if to.acl, err = s.aclForNew(ctx, v.bucket, str(in.Key), requestedACL(ctx)); err != nil {
		discardBody(in.Body)
		return none, err
	}
	if p.dir {
		if in.ContentLength != nil && *in.ContentLength != 0 {
			return none, s3err.GetAPIError(s3err.ErrDirectoryObjectContainsData)
		}
		if _, _, err := fill(ctx, nil, in.Body, declared(in), nil); err != nil {
			return none, err
		}
		return s3response.PutObjectOutput{ETag: emptyETag}, v.putDir(ctx, &to, m)
	}
	var size int64
	var c content
	_, err = v.write(ctx, &to, m, func(ino fabric.Ino, ready func()) (_ content, err error) {
		size, c, err = v.receive(ctx, ino, s.fromClient(in.Body, in.ContentLength), declared(in), ready)
		return c, err
	})
	if err != nil {
		discardBody(in.Body)
		return none, err
	}
	sum := c.checksum()
	return s3response.PutObjectOutput{
		ETag: c.ETag, Size: &size, ChecksumType: sum.Type,
		ChecksumCRC32: sum.CRC32, ChecksumCRC32C: sum.CRC32C, ChecksumCRC64NVME: sum.CRC64NVME,
		ChecksumSHA1: sum.SHA1, ChecksumSHA256: sum.SHA256, ChecksumSHA512: sum.SHA512, ChecksumMD5: sum.MD5,
		ChecksumXXHASH64: sum.XXHASH64, ChecksumXXHASH3: sum.XXHASH3, ChecksumXXHASH128: sum.XXHASH128,
	}, nil
}

// sum is a checksum that a client declared, or the default.
type sum struct {
	by    string // algorithm, lower case
	value string // "" if it is in a trailer or was not given
}

// declared returns the checksum that a PUT declares.
func declared(in s3response.PutObjectInput) sum {
	return firstSum([]sum{
		{"crc32", str(in.ChecksumCRC32)}, {"crc32c", str(in.ChecksumCRC32C)}, {"sha1", str(in.ChecksumSHA1)},
		{"sha256", str(in.ChecksumSHA256)}, {"crc64nvme", str(in.ChecksumCRC64NVME)}, {"sha512", str(in.ChecksumSHA512)},
		{"md5", str(in.ChecksumMD5)}, {"xxhash64", str(in.ChecksumXXHASH64)}, {"xxhash3", str(in.ChecksumXXHASH3)},
		{"xxhash128", str(in.ChecksumXXHASH128)},
	}, in.ChecksumAlgorithm)
}

func firstSum(said []sum, algorithm types.ChecksumAlgorithm) sum {
	for _, s := range said {
		if s.value != "" {
			return s
		}
	}
	if algorithm != "" {
		return sum{by: strings.ToLower(string(algorithm))}
	}
	return sum{by: "crc64nvme"}
}

// maxDiscarded is how many bytes of a refused body are still read. Otherwise a client that is still sending would see a
// broken connection instead of the error.
const maxDiscarded = 64 << 20

// discardBody reads the rest of a body that is refused. If that fails, the client is gone.
func discardBody(r io.Reader) {
	if r != nil {
		io.CopyN(io.Discard, r, maxDiscarded)
	}
}

// incoming is the bytes of a new file.
type incoming struct {
	io.Reader
	// pacer is nil unless a client sends them. size is then about their number.
	pacer *pacer
	size  int64
}

// fromClient returns the incoming bytes of a request. size may be nil.
func (s *store) fromClient(body io.Reader, size *int64) incoming {
	return incoming{Reader: body, pacer: &s.pacer, size: aws.ToInt64(size)}
}

// receive writes a body into an empty file and syncs it.
// It calls opened, if that is not nil, before it reads the body.
func (v *view) receive(ctx context.Context, ino fabric.Ino, from incoming, want sum, opened func()) (int64, content, error) {
	f, err := v.Open(ctx, ino, fabric.OpenWrite|fabric.OpenOwner)
	if err != nil {
		return 0, content{}, failed(ctx, err)
	}
	if opened != nil {
		opened()
	}
	paced := from.pacer.begin(ctx, v.portal.ID(), f, from.size)
	size, c, err := fill(ctx, f, from.Reader, want, paced)
	if err == nil {
		err = failed(ctx, f.Sync(ctx))
	}
	paced.end()
	if e := failed(ctx, f.Close(context.WithoutCancel(ctx))); err == nil {
		err = e
	}
	return size, c, err // not wrapped, because the gateway recognises its errors by type
}

// fill copies a body into a file and computes what describes it. The gateway's readers check
// signatures and declared checksums, and fail at the end if they do not match. Without a file the body must be empty.
func fill(ctx context.Context, f fabric.File, r io.Reader, want sum, paced *pacedBody) (int64, content, error) {
	if r == nil {
		r = strings.NewReader("")
	}
	trailer, _ := r.(middlewares.ChecksumReader)
	if trailer != nil && trailer.Algorithm() == "" {
		trailer = nil
	}
	digest := md5.New()
	body := io.TeeReader(paced.reader(wholeBody{r}), digest)
	var hashed *utils.HashReader
	if trailer == nil {
		var err error
		if hashed, err = utils.NewHashReader(body, want.value, utils.HashType(want.by)); err != nil {
			return 0, content{}, s3err.GetAPIError(s3err.ErrInvalidChecksumAlgorithm)
		}
		body = hashed
	}
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	var size int64
	for {
		n, err := fillBuffer(body, *buf)
		if n > 0 && f == nil {
			return 0, content{}, s3err.GetAPIError(s3err.ErrDirectoryObjectContainsData)
		}
		if n > 0 {
			if _, _, werr := f.WriteAt(ctx, (*buf)[:n], size); werr != nil {
				return size, content{}, failed(ctx, werr)
			}
			size += int64(n)
			paced.noteWritten(n)
		}
		if err == io.EOF { // a body that was cut off says so by another error
			break
		}
		if err != nil {
			if _, ok := errors.AsType[s3err.S3Error](err); ok {
				return size, content{}, err
			}
			return size, content{}, s3err.GetAPIError(s3err.ErrIncompleteBody)
		}
	}
	c := content{ETag: `"` + hex.EncodeToString(digest.Sum(nil)) + `"`, Kind: types.ChecksumTypeFullObject}
	if trailer != nil {
		c.By, c.Sum = strings.ToLower(trailer.Algorithm()), trailer.Checksum()
	} else {
		c.By, c.Sum = want.by, hashed.Sum()
	}
	return size, c, nil
}

// fillBuffer reads until p is full or the body ends. Unlike io.ReadFull it passes the body's error on
// as it is: ErrUnexpectedEOF is a body that was cut off, and not its end.
func fillBuffer(r io.Reader, p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var k int
		k, err = r.Read(p[n:])
		n += k
	}
	return n, err
}

// wholeBody reports a body that was cut off with an error that the gateway's HashReader does not turn into its end.
type wholeBody struct{ io.Reader }

// Read implements io.Reader.
func (b wholeBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if err == io.ErrUnexpectedEOF {
		err = s3err.GetAPIError(s3err.ErrIncompleteBody)
	}
	return n, err
}
