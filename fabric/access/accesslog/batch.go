// Package accesslog keeps the access audit of a namespace (docs/internals/formats/access-audit.md).
//
// At a spoke, a [Recorder] collects accesses into numbered batches, keeps them on disk and sends them in order. At the
// hub, a [Store] puts each batch into the bucket, and merges those of all nodes into one stream. What the numbers and
// times of the batches show to be missing is in that stream as a gap.
package accesslog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/klauspost/compress/zstd"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

const (
	formatVersion = 1
	// A batch is closed once its lines have fullBatch bytes. maxBatch leaves room for the longest line, and for the
	// paths that the hub fills in.
	fullBatch, maxBatch = 2 << 20, 16 << 20
	// maxSpan is the most time that one batch covers. Readers rely on it to know which batches concern a period.
	maxSpan = time.Minute
	// A node without accesses sends an empty batch every heartbeat. After silence without one, it counts as missing.
	heartbeat, silence = 2 * time.Minute, 5 * time.Minute
)

// header is the first line of a batch.
type header struct {
	Version int       `json:"version"`
	Run     uint64    `json:"run,string"` // random; a run lasts while a process records
	Seq     uint64    `json:"seq"`        // counts the batches of the run, from 0
	From    time.Time `json:"from"`
	Until   time.Time `json:"until"`
	Last    bool      `json:"last,omitempty"` // of the run
}

// The encoder and decoder are made on first use, since most nodes need neither. Their options are valid.
var (
	encoder = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
		return e
	})
	decoder = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxBatch))
		return d
	})
)

func encodeBatch(h header, lines []byte) []byte {
	h.Version, h.From, h.Until = formatVersion, h.From.UTC(), h.Until.UTC()
	first, _ := json.Marshal(h) // it fails only for a year beyond 9999, and the hub then refuses the batch
	return encoder().EncodeAll(append(append(first, '\n'), lines...), nil)
}

func decodeBatch(batch []byte) (h header, lines []byte, err error) {
	text, err := decoder().DecodeAll(batch, nil)
	first, lines, _ := bytes.Cut(text, []byte("\n"))
	if err == nil {
		err = json.Unmarshal(first, &h)
	}
	switch {
	case err != nil:
	case h.Version != formatVersion:
		return h, nil, &fabric.Error{Op: fmt.Sprint("access audit of version ", h.Version), Code: fabric.Unsupported}
	case h.From.Year() < 1970 || h.Until.Before(h.From) || h.Until.Sub(h.From) > maxSpan:
		err = errors.New("its times are out of range")
	}
	if err != nil {
		return h, nil, &fabric.Error{Op: "batch of the access audit", Code: fabric.Invalid, Err: err}
	}
	return h, lines, nil
}

// setPaths stores an entry's paths, with their bytes if JSON would alter them.
func setPaths(e *admin.AccessEntry, path, to string) {
	e.Path, e.To, e.RawPath, e.RawTo = path, to, nil, nil
	if !utf8.ValidString(path) {
		e.RawPath = []byte(path)
	}
	if !utf8.ValidString(to) {
		e.RawTo = []byte(to)
	}
}

// pathsOf is the inverse of setPaths.
func pathsOf(e *admin.AccessEntry) (path, to string) {
	path, to = e.Path, e.To
	if e.RawPath != nil {
		path = string(e.RawPath)
	}
	if e.RawTo != nil {
		to = string(e.RawTo)
	}
	return path, to
}
