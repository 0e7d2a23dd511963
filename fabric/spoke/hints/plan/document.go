// Package plan parses the documents in which a job announces the order in which it will read files,
// and resolves their paths to inodes. docs/clients/plans.md describes the document.
package plan

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// Limits of a plan.
const (
	MaxBytes    = 128 << 20
	MaxFiles    = 4_000_000
	maxPath     = 4096
	maxReplicas = 1 << 20
)

// ErrIncomplete is the cause of the error for a document that more bytes could still make valid.
var ErrIncomplete = errors.New("the document is incomplete")

// ErrTooBig is the error for a document of more than MaxBytes.
var ErrTooBig error = &fabric.Error{Op: "plan", Code: fabric.TooBig, Err: fmt.Errorf("the document exceeds %d MiB", MaxBytes>>20)}

// Document is a plan. It has one of Files, Sampler and Unplanned.
type Document struct {
	Version int      `json:"version,omitempty"` // 0 means 1
	Job     string   `json:"job"`
	Portal  string   `json:"portal,omitempty"`
	Root    string   `json:"root"`            // relative to Base
	Files   Paths    `json:"files,omitempty"` // relative to Root, in the order of reading
	Sampler *Sampler `json:"sampler,omitempty"`
	Ranges  Ranges   `json:"ranges,omitempty"` // if set, these are the order of reading, and Files only names their files
	// Unplanned withdraws the job's plans, and says why it reads below Root without one. The reason "late" keeps them.
	Unplanned string `json:"unplanned,omitempty"`

	// Base is the directory through which the plan came; 0 stands for the portal's root.
	Base fabric.Ino `json:"-"`

	forbidden []bool // for each of Files, if set; see Reader.Confine
}

// Sampler describes the order of one rank of PyTorch's DistributedSampler over the sorted files below
// the plan's root.
type Sampler struct {
	N        int   `json:"n"`
	Seed     int64 `json:"seed"`
	Epoch    int64 `json:"epoch"`
	Replicas int   `json:"replicas"` // 0 means 1
	Rank     int   `json:"rank"`
}

// Paths is a JSON array of at most MaxFiles strings.
type Paths []string

var errTooManyFiles = &fabric.Error{Op: "plan", Code: fabric.TooBig, Err: fmt.Errorf("a plan may have at most %d files", MaxFiles)}

// UnmarshalJSON stops at the limit, so that a document of tiny strings cannot exhaust memory.
func (p *Paths) UnmarshalJSON(data []byte) error {
	if bytes.Count(data, []byte{','}) < MaxFiles {
		return json.Unmarshal(data, (*[]string)(p))
	}
	d := json.NewDecoder(bytes.NewReader(data))
	if t, _ := d.Token(); t != json.Delim('[') {
		return errors.New("files must be an array")
	}
	for *p = nil; d.More(); {
		if len(*p) == MaxFiles {
			return errTooManyFiles
		}
		*p = append(*p, "")
		if err := d.Decode(&(*p)[len(*p)-1]); err != nil {
			return err
		}
	}
	return nil
}

func invalid(format string, args ...any) error {
	return &fabric.Error{Op: "plan", Code: fabric.Invalid, Err: fmt.Errorf(format, args...)}
}

// Parse decodes and validates a plan. job is the name to use if the document has none.
func Parse(text []byte, job string) (*Document, error) {
	if len(text) > MaxBytes {
		return nil, ErrTooBig
	}
	if incomplete(text) {
		return nil, invalid("%w", ErrIncomplete)
	}
	doc := &Document{Job: job}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	var syntax *json.SyntaxError
	switch err := d.Decode(doc); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, invalid("%w", ErrIncomplete)
	case errors.Is(err, errTooManyFiles):
		return nil, err
	case errors.As(err, &syntax):
		return nil, invalid("not JSON at byte %d: %v", syntax.Offset, err)
	case err != nil:
		return nil, invalid("%.200s", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, invalid("unexpected data after the document")
	}
	if err := doc.validate(); err != nil {
		return nil, err
	}
	return doc, nil
}

// incomplete recognises most partial documents without parsing them. NFS clients write out of order,
// which leaves holes of zero bytes, and may sync after every write.
func incomplete(text []byte) bool {
	text = bytes.TrimSpace(text)
	if len(text) == 0 || text[0] == 0 {
		return true
	}
	return text[0] == '{' && (text[len(text)-1] != '}' || bytes.IndexByte(text, 0) >= 0)
}

var jobName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,128}$`)

func (d *Document) validate() error {
	switch {
	case !jobName.MatchString(d.Job):
		return invalid("job must be 1 to 128 letters, digits, '.', '_' or '-', got %.140q", d.Job)
	case d.Unplanned != "" && (d.Version < unplannedVersion || len(d.Files) > 0 || d.Sampler != nil):
		return invalid("unplanned needs version 3, and neither files nor a sampler")
	case d.Unplanned == "" && (len(d.Files) > 0) == (d.Sampler != nil):
		return invalid("a plan needs either a non-empty files or a sampler")
	case !inside(strings.TrimLeft(d.Root, "/")):
		return invalid("root %.200q is not a path inside the portal", d.Root)
	}
	for i, name := range d.Files {
		if !inside(name) || path.Clean(name) == "." {
			return invalid("files[%d]: %.200q is not a relative path below root", i, name)
		}
	}
	if s := d.Sampler; s != nil {
		switch {
		case s.N > MaxFiles:
			return errTooManyFiles
		case s.N < 1:
			return invalid("sampler.n must be at least 1, got %d", s.N)
		case s.Replicas < 0 || s.Replicas > maxReplicas:
			return invalid("sampler.replicas must be between 1 and %d, got %d", maxReplicas, s.Replicas)
		case s.Rank < 0 || s.Rank >= max(1, s.Replicas):
			return invalid("sampler.rank must be between 0 and %d, got %d", max(1, s.Replicas)-1, s.Rank)
		}
	}
	return d.validateRanges()
}

// inside reports whether p is a relative path that stays below its base.
func inside(p string) bool {
	clean := path.Clean(p)
	return len(p) <= maxPath && !strings.ContainsRune(p, 0) && !path.IsAbs(p) && clean != ".." && !strings.HasPrefix(clean, "../")
}
