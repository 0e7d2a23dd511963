package audit

import (
	"cmp"
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/storage/disk"
)

// Class is a kind of entry. Each has its own files and space, so that a flood of one kind cannot push out the others.
type Class string

// The classes.
const (
	Change    Class = "change"
	File      Class = "file"      // writes to the files of portals
	Refusal   Class = "refusal"   // of a known user
	Anonymous Class = "anonymous" // refusals of callers who did not prove who they are
)

// classBytes is the space of each class. Beyond it, or beyond maxSegments, its oldest segments are deleted.
var classBytes = map[Class]int64{Change: 128 << 20, File: 32 << 20, Refusal: 16 << 20, Anonymous: 16 << 20}

const (
	maxSegments = 4096
	// A node begins a new segment when it starts, and when the last one has this size or age.
	segmentBytes, segmentAge = 1 << 20, 24 * time.Hour
)

var segmentName = regexp.MustCompile(`^(change|file|refusal|anonymous)-[0-7][0-9a-f]{23}\.jsonl$`)

// segment is one file of the log. Only the process that created it adds to it, so every copy is a prefix of the
// original.
type segment struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
}

func (s segment) class() Class {
	class, _, _ := strings.Cut(s.Name, "-")
	return Class(class)
}

func (s segment) created() time.Time {
	_, id, _ := strings.Cut(s.Name, "-")
	nanoseconds, _ := strconv.ParseInt(id[:16], 16, 64)
	return time.Unix(0, nanoseconds)
}

func newestFirst(a, b segment) int {
	return cmp.Or(b.created().Compare(a.created()), cmp.Compare(a.Name, b.Name))
}

// segments lists this node's segments, newest first.
func (l *Log) segments() (disk.Dir, []segment, error) {
	if _, err := l.data.Stat(DirName); errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	dir, err := l.data.Dir(DirName)
	if err != nil {
		return nil, nil, err
	}
	entries, err := dir.List()
	var all []segment
	for _, e := range entries {
		if e.Plain && segmentName.MatchString(e.Name) {
			all = append(all, segment{e.Name, e.Size})
		}
	}
	slices.SortFunc(all, newestFirst)
	return dir, all, err
}

// retain splits segments, newest first, into those that fit into the log and the rest.
func retain(all []segment) (kept, dropped []segment) {
	bytes, count := map[Class]int64{}, map[Class]int{}
	for _, s := range all {
		class := s.class()
		bytes[class] += s.Size
		if count[class]++; bytes[class] <= classBytes[class] && count[class] <= maxSegments {
			kept = append(kept, s)
		} else {
			dropped = append(dropped, s)
		}
	}
	return kept, dropped
}

func (l *Log) isActiveLocked(s segment) bool {
	active := l.active[s.class()]
	return active != nil && active.Name == s.Name
}

// pruneLocked deletes the segments that no longer fit.
func (l *Log) pruneLocked(dir disk.Dir) error {
	_, all, err := l.segments()
	_, dropped := retain(all)
	for _, s := range dropped {
		if !l.isActiveLocked(s) {
			err = errors.Join(err, dir.Remove(s.Name))
		}
	}
	return err
}
