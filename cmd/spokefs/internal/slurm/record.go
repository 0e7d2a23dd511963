package slurm

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spokefs/spokefs/internal/atomicfile"
)

// record is what a prolog leaves for the epilog (docs/internals/formats/slurm.md). A job's pins last as long as its record.
type record struct {
	Version int           `json:"version"`
	Paths   []pathRecord  `json:"paths,omitempty"`
	Problem string        `json:"problem,omitempty"` // that concerns the whole request
	Delayed time.Duration `json:"delayed_ns"`        // how long the prolog took
	Before  *counts       `json:"before,omitempty"`  // nil if the spoke did not answer
}

type pathRecord struct {
	Path    string `json:"path"`
	WarmJob int    `json:"warm_job,omitempty"`
	Late    bool   `json:"late,omitempty"` // it was still being fetched when the job started
	Problem string `json:"problem,omitempty"`
}

const recordVersion = 1

func (h Hooks) recordFile(job uint32) string {
	return filepath.Join(h.StateDir, strconv.FormatUint(uint64(job), 10)+".json")
}

func (h Hooks) save(job uint32, r record) error {
	r.Version = recordVersion
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	// The parent may be shared with other programs, and the records show users' paths.
	if err := os.MkdirAll(filepath.Dir(h.StateDir), 0o755); err != nil {
		return err
	}
	if err := os.MkdirAll(h.StateDir, 0o700); err != nil {
		return err
	}
	return atomicfile.Write(h.recordFile(job), append(text, '\n'), 0o600)
}

func (h Hooks) load(job uint32) (r record, err error) {
	text, err := os.ReadFile(h.recordFile(job))
	if err != nil {
		return r, err
	}
	if err = json.Unmarshal(text, &r); err == nil && r.Version != recordVersion {
		err = fmt.Errorf("it has version %d, and this release reads version %d", r.Version, recordVersion)
	}
	if err != nil {
		return r, fmt.Errorf("%s: %w", h.recordFile(job), err)
	}
	return r, nil
}
