package s3

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/internal/lent"
	"github.com/spokefs/spokefs/storage"
)

// Every store verifies Content-MD5, but MD5 costs as much CPU as all the rest of an upload. So large objects carry a
// CRC32C instead, until the store shows that it does not know that checksum.

// minCRC is the smallest object that is sent with a CRC32C, in bytes.
const minCRC = 1 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errDamagedPut = errors.New("the stored object differs from what was sent")

// putChecked makes a PUT whose body the store verifies.
func (b *Bucket) putChecked(ctx context.Context, key string, in s3.PutObjectInput, body []byte) error {
	if len(body) >= minCRC && !b.needsMD5.Load() {
		if err := b.putWithCRC(ctx, key, in, body); !refusesRequest(err) {
			return err
		}
	}
	sum := md5.Sum(body)
	in.ContentMD5 = new(base64.StdEncoding.EncodeToString(sum[:]))
	_, err := b.put(ctx, &in, body)
	if err == nil && len(body) >= minCRC {
		b.needsMD5.Store(true)
	}
	return err
}

// putWithCRC sends a CRC32C. It does not sign the body, which over plain HTTP would take a SHA-256 of it; the
// signature covers the checksum.
func (b *Bucket) putWithCRC(ctx context.Context, key string, in s3.PutObjectInput, body []byte) error {
	sum := base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.Checksum(body, castagnoli)))
	in.ChecksumCRC32C = &sum
	out, err := b.put(ctx, &in, body, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware))
	if err != nil || out.ChecksumCRC32C != nil && *out.ChecksumCRC32C == sum {
		return err
	}
	b.needsMD5.Store(true) // the store has ignored the checksum, so nothing has verified this object yet
	if err = b.compare(ctx, key, body, errDamagedPut); err == errDamagedPut {
		return errors.Join(err, b.Delete(ctx, key)) // so that the PUT can be repeated
	}
	return err
}

func (b *Bucket) put(ctx context.Context, in *s3.PutObjectInput, body []byte, options ...option) (*s3.PutObjectOutput, error) {
	return request(ctx, b, func(o option) (*s3.PutObjectOutput, error) {
		lentBody := lent.NewBody(body)
		defer lentBody.End()
		in.Body = lentBody
		return b.client.PutObject(ctx, in, append(options, o)...)
	})
}

// refusesRequest reports whether a store may have refused a PUT for its kind of checksum or for its unsigned body.
func refusesRequest(err error) bool {
	_, kind := classify(err)
	code, _ := response(err)
	return kind == storage.ErrInvalid || kind == storage.ErrDenied || code == "XAmzContentSHA256Mismatch"
}
