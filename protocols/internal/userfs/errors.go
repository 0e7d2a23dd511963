package userfs

import (
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/observe"
)

// explained is a code with a message that is meant for clients.
type explained struct {
	code    fabric.Code
	message string
}

func (e *explained) Error() string { return e.message }
func (e *explained) Unwrap() error { return e.code }

func refusal(code fabric.Code, message string) error { return &explained{code, message} }

// Refusal returns an error whose message clients get to see.
func Refusal(code fabric.Code, message string) error { return refusal(code, message) }

var messages = map[fabric.Code]string{
	fabric.NotExist:     "no such file or directory",
	fabric.Stale:        "no such file or directory",
	fabric.Exist:        "the name exists",
	fabric.NotEmpty:     "the directory is not empty",
	fabric.Denied:       "permission denied",
	fabric.NotOwner:     "only the owner may do this",
	fabric.ReadOnly:     "the portal, the snapshot or the user is read-only",
	fabric.Invalid:      "invalid argument",
	fabric.Loop:         "too many levels of symbolic links",
	fabric.Precondition: "the precondition does not hold",
	fabric.NoSpace:      "no space is left",
	fabric.Quota:        "the quota is exceeded",
	fabric.Unavailable:  "the hub or its storage cannot be reached; try again",
	fabric.Held:         "another site has unpublished changes to the file; try again",
	fabric.Fenced:       "the connection to the hub was lost, and data may not have been stored",
	fabric.Unknown:      "the connection to the hub was lost, and the change may or may not have happened",
}

// Message describes an error to a client. It leaves out the node's own details, such as addresses.
func Message(err error) string {
	if e, ok := errors.AsType[*explained](err); ok {
		return e.message
	}
	code := fabric.CodeOf(err)
	if text, ok := messages[code]; ok {
		return text
	}
	return code.String()
}

func outcomeOf(err error) observe.Outcome {
	switch fabric.CodeOf(err) {
	case fabric.OK:
		return observe.OK
	case fabric.Unavailable, fabric.Held, fabric.Fenced, fabric.Unknown, fabric.Corrupt, fabric.Internal:
		return observe.Failed
	}
	return observe.Refused
}

// measure begins to count an operation, and returns the function that ends it.
func (t *Tree) measure(op, path string) func(*error) {
	call := t.ops[op].Begin()
	return func(err *error) { call.End(observe.Result{Outcome: outcomeOf(*err), Name: path, Err: *err}) }
}

// isOutage reports whether an error says nothing about the file, but that the node could not answer.
func isOutage(err error) bool {
	return outcomeOf(err) == observe.Failed || fabric.CodeOf(err) == fabric.Canceled
}
