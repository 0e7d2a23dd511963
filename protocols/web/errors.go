package web

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

// failure is an error with its own HTTP status.
type failure struct {
	status int
	error
}

func (f failure) Unwrap() error { return f.error }

func fail(status int, code fabric.Code, message string) error {
	return failure{status, userfs.Refusal(code, message)}
}

func invalid(format string, args ...any) error {
	return userfs.Refusal(fabric.Invalid, fmt.Sprintf(format, args...))
}

func tooLarge(limit int64) error {
	return userfs.Refusal(fabric.TooBig, fmt.Sprintf("the request's body can have at most %d bytes", limit))
}

// missingParent turns the error for a destination whose directory does not exist into a conflict.
func missingParent(err error) error {
	if userfs.IsMissing(err) || errors.Is(err, fabric.NotDir) {
		return fail(http.StatusConflict, fabric.CodeOf(err), "the directory of the destination does not exist")
	}
	return err
}

// sendError answers in the format of the admin API's errors, and returns the status.
func sendError(w http.ResponseWriter, err error) int {
	if e, ok := errors.AsType[*http.MaxBytesError](err); ok {
		err = tooLarge(e.Limit)
	}
	code := fabric.CodeOf(err)
	status := statusOf(code)
	if f, ok := errors.AsType[failure](err); ok {
		status = f.status
	}
	sendJSON(w, status, map[string]string{
		"code": strings.NewReplacer(" ", "_", "-", "_").Replace(code.String()), "message": userfs.Message(err),
	})
	return status
}

func sendJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(v) // an error means that the client has gone
}

func statusOf(code fabric.Code) int {
	switch code {
	case fabric.Invalid, fabric.NameTooLong, fabric.Loop, fabric.CrossDevice:
		return http.StatusBadRequest
	case fabric.Denied, fabric.NotOwner, fabric.ReadOnly:
		return http.StatusForbidden
	case fabric.NotExist, fabric.Stale, fabric.NotDir:
		return http.StatusNotFound
	case fabric.Exist, fabric.NotEmpty, fabric.IsDir, fabric.TooManyLinks, fabric.Unsupported:
		return http.StatusConflict
	case fabric.Precondition:
		return http.StatusPreconditionFailed
	case fabric.TooBig:
		return http.StatusRequestEntityTooLarge
	case fabric.Locked:
		return http.StatusLocked
	case fabric.Unavailable, fabric.Held, fabric.Unknown, fabric.Fenced, fabric.Canceled:
		return http.StatusServiceUnavailable
	case fabric.NoSpace, fabric.Quota:
		return http.StatusInsufficientStorage
	}
	return http.StatusInternalServerError
}
