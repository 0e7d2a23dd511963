package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/spokefs/spokefs/storage"
)

// What an operator can do.
const (
	adviceWait        = "if this lasts, check the store and the network to it"
	adviceCredentials = "renew the credentials, or check the bucket's policy and this machine's clock"
	adviceSpace       = "make room in the store, or raise the bucket's quota"
	adviceObject      = "if it is needed, bring it back from a version or a copy of the bucket"
	adviceSettings    = "check the bucket's name, endpoint, region and sse settings"
)

// told says what failed, where, and what to do, and maps it once.
func (b *Bucket) told(op, key string, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	advice, kind := classify(err)
	return fmt.Errorf("s3: %s %s/%s%s: %w (%s): %w", op, b.cfg.Bucket, b.cfg.Prefix, key, kind, advice, err)
}

// errShort is an object that ends before the range asked for does.
var errShort = errors.New("the object is too short")

// classify goes by S3's error code before the status: 400 and 404 stand for many things.
func classify(err error) (advice string, kind error) {
	var coded interface{ ErrorCode() string }
	var resp *awshttp.ResponseError
	code, status := "", 0
	if errors.As(err, &coded) {
		code = coded.ErrorCode()
	}
	if errors.As(err, &resp) {
		status = resp.HTTPStatusCode()
	}
	switch {
	case code == "NoSuchBucket": // says nothing of the object
		return adviceSettings, storage.ErrUnavailable
	case code == "BadDigest", code == "XAmzContentSHA256Mismatch", code == "IncompleteBody", code == "RequestTimeout":
		return adviceWait, storage.ErrUnavailable
	case strings.HasSuffix(code, "QuotaExceeded"), status == http.StatusInsufficientStorage:
		return adviceSpace, storage.ErrNoSpace
	case code == "ExpiredToken", code == "InvalidToken", code == "TokenRefreshRequired",
		status == http.StatusForbidden, status == http.StatusUnauthorized:
		return adviceCredentials, storage.ErrDenied
	case status == http.StatusNotFound:
		return adviceObject, storage.ErrNotExist
	case status == http.StatusRequestedRangeNotSatisfiable, errors.Is(err, errShort):
		return adviceObject, storage.ErrCorrupt
	case status == http.StatusPreconditionFailed:
		return "see that nobody else writes under this prefix", storage.ErrExist
	case status == http.StatusBadRequest, status == http.StatusNotImplemented, status == http.StatusMovedPermanently:
		return adviceSettings, storage.ErrInvalid
	}
	return adviceWait, storage.ErrUnavailable
}
