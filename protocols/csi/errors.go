package csi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/fabric"
)

var grpcCodes = map[fabric.Code]codes.Code{
	fabric.NotExist:    codes.NotFound,
	fabric.Invalid:     codes.InvalidArgument,
	fabric.NameTooLong: codes.InvalidArgument,
	fabric.Denied:      codes.PermissionDenied,
	fabric.NotDir:      codes.FailedPrecondition,
	fabric.ReadOnly:    codes.FailedPrecondition,
	fabric.TooBig:      codes.ResourceExhausted,
	fabric.Quota:       codes.ResourceExhausted,
	fabric.NoSpace:     codes.ResourceExhausted,
	fabric.Unavailable: codes.Unavailable,
	fabric.Unknown:     codes.Unavailable,
	fabric.Fenced:      codes.Unavailable,
	fabric.Held:        codes.Unavailable,
	fabric.Canceled:    codes.Canceled,
}

// toStatus gives an error a gRPC code, unless it has one.
func toStatus(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	code, known := grpcCodes[fabric.CodeOf(err)]
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		code = codes.DeadlineExceeded
	case !known && errors.Is(err, fs.ErrNotExist):
		code = codes.NotFound
	case !known:
		code = codes.Internal
	}
	return status.Error(code, err.Error())
}

// isTransient reports whether an error says only that a call did not get through, or not in time. Kubernetes then
// repeats it.
func isTransient(err error) bool {
	switch status.Code(toStatus(err)) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Aborted:
		return true
	}
	return false
}

func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

// required refuses an empty field of a request.
func required(field, value string) error {
	if value == "" {
		return invalid("%s is required", field)
	}
	return nil
}

// atLimit explains the errors with which the hub refuses one record too many.
func atLimit(err error, explanation string) error {
	if code := fabric.CodeOf(err); code == fabric.TooBig || code == fabric.NoSpace {
		return fmt.Errorf("%s: %w", explanation, err)
	}
	return err
}

// ignoreMissing drops the error that means that there was nothing to remove.
func ignoreMissing(err error) error {
	if fabric.CodeOf(err) == fabric.NotExist {
		return nil
	}
	return err
}
