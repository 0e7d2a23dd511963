package s3

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
)

// statuses maps every fabric.Code but Held to S3's error; a test proves that none is missing.
var statuses = map[fabric.Code]s3err.ErrorCode{
	fabric.NotExist:     s3err.ErrNoSuchKey,
	fabric.Exist:        s3err.ErrPreconditionFailed,
	fabric.NotDir:       s3err.ErrNoSuchKey,
	fabric.IsDir:        s3err.ErrExistingObjectIsDirectory,
	fabric.NotEmpty:     s3err.ErrDirectoryNotEmpty,
	fabric.Denied:       s3err.ErrAccessDenied,
	fabric.NotOwner:     s3err.ErrAccessDenied,
	fabric.ReadOnly:     s3err.ErrAccessDenied,
	fabric.Invalid:      s3err.ErrInvalidRequest,
	fabric.NameTooLong:  s3err.ErrKeyTooLong,
	fabric.TooBig:       s3err.ErrEntityTooLarge,
	fabric.Loop:         s3err.ErrInvalidRequest,
	fabric.CrossDevice:  s3err.ErrInvalidRequest,
	fabric.TooManyLinks: s3err.ErrInvalidRequest,
	fabric.Unsupported:  s3err.ErrNotImplemented,
	fabric.NoXattr:      s3err.ErrNoSuchKey,
	fabric.BadCookie:    s3err.ErrInvalidRequest,
	fabric.BadHandle:    s3err.ErrInvalidRequest,
	fabric.Precondition: s3err.ErrPreconditionFailed,
	fabric.Locked:       s3err.ErrObjectLocked,
	fabric.Stale:        s3err.ErrNoSuchKey,
	fabric.NoSpace:      s3err.ErrNoSpaceLeftOnDevice,
	fabric.Quota:        s3err.ErrQuotaExceeded,
	fabric.Unavailable:  s3err.ErrSlowDown,
	fabric.Fenced:       s3err.ErrInternalError,
	fabric.Unknown:      s3err.ErrInternalError,
	fabric.Corrupt:      s3err.ErrInternalError,
	fabric.Canceled:     s3err.ErrSlowDown,
	fabric.Internal:     s3err.ErrInternalError,
}

// errHeld is not an error of Amazon's S3. SlowDown would make clients retry for what may be days.
var errHeld = s3err.APIError{Code: "FileHeld", HTTPStatusCode: http.StatusConflict,
	Description: "The newest version of the object is at a site that cannot be reached."}

// opHeader carries the ID of a change whose outcome is unknown, for `spokefs outcome`.
const opHeader = "x-spokefs-op-id"

// retryAfter is when a client should ask again for what is unavailable, in seconds.
const retryAfter = "5"

// failureHeaders guards the headers that failed sets, since several goroutines of one request may fail at once.
var failureHeaders sync.Mutex

// failed converts an error with toS3, and sets the response headers that go with it.
func failed(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if request, ok := ctx.(*fasthttp.RequestCtx); ok {
		failureHeaders.Lock()
		defer failureHeaders.Unlock()
		if id, ok := errors.AsType[fabric.OpID](err); ok {
			request.Response.Header.Set(opHeader, string(id))
		}
		if fabric.CodeOf(err) == fabric.Unavailable {
			request.Response.Header.Set(fasthttp.HeaderRetryAfter, retryAfter)
		}
	}
	return toS3(err)
}

// toS3 converts an error of the FS to an S3 error. An S3 error is returned unchanged.
func toS3(err error) error {
	if _, ok := errors.AsType[s3err.S3Error](err); ok {
		return err
	}
	if fabric.CodeOf(err) == fabric.Stale {
		return errOvertaken
	}
	if fabric.CodeOf(err) == fabric.Held {
		return errHeld
	}
	if fabric.CodeOf(err) == fabric.Precondition {
		return s3err.GetPreconditionFailedErr(s3err.ConditionIfMatch)
	}
	return s3err.GetAPIError(statuses[fabric.CodeOf(err)])
}
