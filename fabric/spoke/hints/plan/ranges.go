package plan

import (
	"bytes"
	"encoding/json"

	"github.com/spokefs/spokefs/fabric"
)

// The first versions of the document that have ranges, and the field unplanned.
const rangesVersion, unplannedVersion = 2, 3

// Ranges is at most MaxFiles ranges of three numbers each: a place in Document.Files, an offset and a length.
type Ranges []int64

// UnmarshalJSON refuses too many numbers before it stores any.
func (r *Ranges) UnmarshalJSON(data []byte) error {
	if bytes.Count(data, []byte{','}) >= 3*MaxFiles {
		return errTooManyFiles
	}
	return json.Unmarshal(data, (*[]int64)(r))
}

func (d *Document) validateRanges() error {
	switch {
	case d.Version < 0 || d.Version > unplannedVersion:
		return invalid("version must be 1, 2 or 3, got %d", d.Version)
	case d.Ranges == nil:
		return nil
	case d.Version < rangesVersion || d.Sampler != nil:
		return invalid("ranges need version 2 and files")
	case len(d.Ranges) == 0 || len(d.Ranges)%3 != 0:
		return invalid("ranges must have three numbers for each range, got %d numbers", len(d.Ranges))
	}
	for i := 0; i < len(d.Ranges); i += 3 {
		switch file, off, length := d.Ranges[i], d.Ranges[i+1], d.Ranges[i+2]; {
		case file < 0 || file >= int64(len(d.Files)):
			return invalid("range %d: file must be between 0 and %d, got %d", i/3, len(d.Files)-1, file)
		case off < 0 || length < 1 || length > fabric.MaxFileSize-off:
			return invalid("range %d: offset %d and length %d are not a part of a file", i/3, off, length)
		}
	}
	return nil
}

// collect adds the ranges, given what the files resolve to. A range ends with its file at the latest.
func (r Ranges) collect(names Paths, targets []*target, out *collector) {
	for i := 0; i < len(r); i += 3 {
		t := *targets[r[i]]
		t.Off, t.Len = r[i+1], min(r[i+2], t.Size-r[i+1])
		if t.problem == "" && t.Len <= 0 {
			t.problem = "a range begins beyond its end"
		}
		out.add(names[r[i]], &t)
	}
}
