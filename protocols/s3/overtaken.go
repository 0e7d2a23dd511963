package s3

import (
	"context"
	"errors"

	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
)

// An S3 request names a key, and is carried out as several calls on inodes. If another client replaces or
// removes one of those inodes in between, the request starts over from the key.

// errOvertaken is the error of a call on an inode that was found and has since gone or changed.
var errOvertaken = s3err.APIError{
	Code: "NoSuchKey", Description: "The object was replaced or removed during the request.",
	HTTPStatusCode: s3err.GetAPIError(s3err.ErrNoSuchKey).HTTPStatusCode,
}

// maxAttempts bounds how often one request starts over. Then the client is told to try again.
const maxAttempts = 64

// retryOvertaken repeats attempt while it is overtaken. An attempt that fails must have changed no object.
func retryOvertaken[T any](ctx context.Context, attempt func() (T, error)) (out T, err error) {
	for range maxAttempts {
		if out, err = attempt(); !errors.Is(err, errOvertaken) {
			return out, err
		}
	}
	return out, failed(ctx, fabric.Unavailable)
}

// overtakenIf is like failed, but returns errOvertaken for the given codes, which mean that what the caller looked up is out of date.
func overtakenIf(ctx context.Context, err error, codes ...fabric.Code) error {
	for _, c := range codes {
		if errors.Is(err, c) {
			return errOvertaken
		}
	}
	return failed(ctx, err)
}
