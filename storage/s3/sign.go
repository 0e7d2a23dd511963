package s3

import (
	"context"
	"fmt"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// SignGet implements direct.Signer. The signature covers the Range header, so the URL reads nothing else.
func (b *Bucket) SignGet(ctx context.Context, key string, off, n int64, lifetime time.Duration) (string, error) {
	k, signer, err := b.signerFor(key, lifetime)
	if err != nil {
		return "", err
	}
	signed, err := signer.PresignGetObject(ctx, &s3.GetObjectInput{Bucket: &b.cfg.Bucket, Key: k, Range: new(direct.RangeHeader(off, n))})
	if err != nil {
		return "", b.wrap("sign", key, err)
	}
	return signed.URL, nil
}

// PutChecksum implements direct.Signer. If the store ignores a node's CRC32C, the node sends its chunks here, and Put finds that out.
func (b *Bucket) PutChecksum() direct.Algorithm {
	if b.needsMD5.Load() {
		return direct.MD5
	}
	return direct.CRC32C
}

// SignPut implements direct.Signer. The signature covers the length, the checksum and If-None-Match.
func (b *Bucket) SignPut(ctx context.Context, o direct.Object, lifetime time.Duration) (direct.Upload, error) {
	k, signer, err := b.signerFor(o.Key, lifetime)
	if err != nil {
		return direct.Upload{}, err
	}
	in, u := b.creation(k, o.Size), direct.Upload{Headers: map[string]string{}}
	if o.Algorithm == direct.MD5 {
		in.ContentMD5 = new(o.EncodedSum())
	} else {
		in.ChecksumCRC32C, u.Echoed = new(o.EncodedSum()), "X-Amz-Checksum-Crc32c"
	}
	signed, err := signer.PresignPutObject(ctx, &in, func(options *s3.PresignOptions) {
		// In the URL's query, stores ignore the checksum. S3 signs a path as it is sent.
		options.Presigner = v4.NewSigner(func(s *v4.SignerOptions) { s.DisableHeaderHoisting, s.DisableURIPathEscaping = true, true })
	})
	if err != nil {
		return direct.Upload{}, b.wrap("sign", o.Key, err)
	}
	u.URL = direct.URL(signed.URL)
	for name := range signed.SignedHeader {
		u.Headers[name] = signed.SignedHeader.Get(name)
	}
	return u, nil
}

// signerFor returns an object's whole key, and a new client. That has not cached a key derived from a secret that was replaced since.
func (b *Bucket) signerFor(key string, lifetime time.Duration) (*string, *s3.PresignClient, error) {
	if b.cfg.Anonymous {
		return nil, nil, fmt.Errorf("s3: %w without credentials", direct.ErrCannotSign)
	}
	k, err := b.key(key)
	at := s3.WithPresignClientFromClientOptions(address(*b.region.Load(), b.style.virtual.Load()))
	return k, s3.NewPresignClient(b.client, s3.WithPresignExpires(lifetime), at), err
}
