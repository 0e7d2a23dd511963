package wire

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/fabric"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
)

// maxText bounds the text of an error that crosses the wire, in bytes.
const maxText = 256

// errStorage lists the storage errors by their number on the wire, starting at 1. Only append to it.
var errStorage = [...]error{
	storage.ErrNotExist, storage.ErrExist, storage.ErrCorrupt, storage.ErrUnavailable,
	storage.ErrNoSpace, storage.ErrDenied, storage.ErrInvalid, storage.ErrChanged, storage.ErrArchived,
}

// unexpected is the number of an error that wraps none of those.
const unexpected = 255

// storageNumber returns the number of err. A cancellation that reaches the caller means that this node is shutting
// down, so it counts as unavailable.
func storageNumber(err error) uint32 {
	for i, e := range errStorage {
		if errors.Is(err, e) {
			return uint32(i + 1)
		}
	}
	if fabric.CodeOf(err) == fabric.Canceled {
		return storageNumber(storage.ErrUnavailable)
	}
	return unexpected
}

// storageError returns the error with a number. An unknown number is an unexpected error.
func storageError(n uint32) error {
	if n >= 1 && int(n) <= len(errStorage) {
		return errStorage[n-1]
	}
	return fmt.Errorf("unexpected error %d of the hub's store", n)
}

// toStatus converts a handler's error to a gRPC status. blobs means that it is a storage error.
func toStatus(err error, blobs bool) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, ErrNotServing) {
		return status.Error(codes.Unavailable, err.Error())
	}
	p := &pb.Problem{Code: uint32(fabric.CodeOf(err))}
	var code fabric.Code
	if blobs && !errors.As(err, &code) {
		p.Storage = storageNumber(err)
	}
	if other, ok := errors.AsType[*Elsewhere](err); ok {
		p.Hub = other.Hub
	}
	text := err.Error()
	if len(text) > maxText {
		text = text[:maxText]
	}
	grpcCode := codes.Unknown
	if p.Code == uint32(fabric.Denied) {
		grpcCode = codes.PermissionDenied
	} else if isBusy(err) {
		grpcCode = codes.ResourceExhausted
	}
	s, detailErr := status.New(grpcCode, fmt.Sprintf("%q", text)).WithDetails(p)
	if detailErr != nil { // our own message does not encode, which is a bug
		return status.Error(codes.Internal, "error without a detail")
	}
	return s.Err()
}

// problemOf returns the details of an error from the peer's code, or nil if the transport or gRPC failed.
func problemOf(err error) *pb.Problem {
	for _, d := range status.Convert(err).Details() {
		if p, ok := d.(*pb.Problem); ok {
			return p
		}
	}
	return nil
}

// fromStatus returns the fabric error of a call that failed.
func fromStatus(ctx context.Context, op string, err error) error {
	if err == nil {
		return nil
	}
	code := codeOf(ctx, err)
	if code == fabric.Unavailable || code == fabric.Canceled || code == fabric.Fenced {
		return code // unwrapped, because every retry passes here
	}
	return &fabric.Error{Op: op, Code: code, Err: errors.New(status.Convert(err).Message())}
}

func codeOf(ctx context.Context, err error) fabric.Code {
	if p := problemOf(err); p != nil {
		code := fabric.Code(p.Code)
		switch {
		case p.Code == 0 || p.Code >= uint32(fabric.Codes):
			return fabric.Internal
		case code == fabric.Canceled && ctx.Err() == nil:
			return fabric.Unavailable // not cancelled by us, so the server is shutting down
		}
		return code
	}
	if ctx.Err() != nil {
		return fabric.Canceled
	}
	switch status.Code(err) {
	case codes.ResourceExhausted:
		return fabric.TooBig
	case codes.PermissionDenied, codes.Unauthenticated:
		return fabric.Denied
	case codes.Unimplemented:
		return fabric.Unsupported
	case codes.InvalidArgument:
		return fabric.Invalid
	case codes.DeadlineExceeded:
		return fabric.Canceled
	}
	return fabric.Unavailable // a broken connection can show as any other code
}

// fromBlobs returns the storage error of a failed transfer. broken means that the transport failed.
func fromBlobs(ctx context.Context, err error) (_ error, broken bool) {
	if ctx.Err() != nil {
		return ctx.Err(), false
	}
	if p := problemOf(err); p != nil && p.Storage != 0 {
		return storageError(p.Storage), false
	}
	switch code := codeOf(ctx, err); code {
	case fabric.Unavailable:
		return fmt.Errorf("%w: %w", storage.ErrUnavailable, code), problemOf(err) == nil
	case fabric.Denied, fabric.Fenced, fabric.ReadOnly:
		return fmt.Errorf("%w: %w", storage.ErrDenied, code), false
	case fabric.Invalid, fabric.TooBig:
		return fmt.Errorf("%w: %s", storage.ErrInvalid, status.Convert(err).Message()), false
	default:
		return fmt.Errorf("transfer: %w", code), false
	}
}
