package plan

import (
	"bytes"
	"compress/zlib"
	"context"
	"fmt"
	"io"
	"path"

	"github.com/spokefs/spokefs/fabric"
)

// The requests that a Reader can make.
const (
	AskPlan = "plan" // submits the plan in the request's body
	AskJobs = "jobs" // returns the report of the reader's jobs
	AskNode = "node" // returns only the name of the node's process
)

// Answerer carries out readers' requests.
type Answerer interface {
	// Answer returns JSON. A refusal is an answer too.
	Answer(ctx context.Context, r *Reader, request string, body []byte) []byte
}

// Reader is a client that has shown no more than a right to read.
type Reader struct {
	Portal string
	// Dir is the directory that paths are relative to, and that they cannot leave. 0 stands for the portal's root.
	Dir fabric.Ino
	// Who is the user.
	Who fabric.Cred
	// Key is the access key of an S3 client.
	Key string
	// Rules, if set, are those that the front end applies before the mode bits. It returns the user as whom the client
	// reads or lists a path, and reports whether it may. Calls do not overlap.
	Rules func(path string, list bool) (fabric.Cred, bool)
}

// As returns the user as whom the reader reads or lists a path, and reports whether the front end lets it.
func (r *Reader) As(path string, list bool) (fabric.Cred, bool) {
	if r.Rules == nil {
		return r.Who, true
	}
	return r.Rules(path, list)
}

// Confine limits a plan to what the reader may read, and returns the user as whom it must be resolved.
func (r *Reader) Confine(d *Document) (fabric.Cred, error) {
	if d.Portal != "" && d.Portal != r.Portal {
		return r.Who, invalid("it names portal %.80q, but was written to portal %q", d.Portal, r.Portal)
	}
	d.Base = r.Dir
	if r.Rules == nil {
		return r.Who, nil
	}
	if d.Sampler != nil {
		return r.Who, invalid("a plan that comes over S3 must name its files")
	}
	root := path.Clean("/" + d.Root)
	names := d.Files
	if d.Unplanned != "" {
		names = Paths{""}
	}
	var user *fabric.Cred
	d.forbidden = make([]bool, len(names))
	for i, name := range names {
		name = path.Join(root, name)
		if d.Unplanned != "" && name != "/" {
			name += "/"
		}
		who, ok := r.Rules(name[1:], false)
		if ok && user == nil {
			user = new(who)
		}
		d.forbidden[i] = !ok || who.UID != user.UID
	}
	if user == nil {
		return r.Who, fmt.Errorf("plan: root %q: %w", d.Root, fabric.Denied)
	}
	return *user, nil
}

// Inflate returns the text of a plan that is compressed with zlib. It ignores what follows the stream.
func Inflate(body []byte) ([]byte, error) {
	r, err := zlib.NewReader(bytes.NewReader(body))
	var text []byte
	if err == nil {
		text, err = io.ReadAll(io.LimitReader(r, MaxBytes+1))
	}
	if err != nil {
		return nil, invalid("the body is not a whole zlib stream: %v", err)
	}
	return text, nil
}
