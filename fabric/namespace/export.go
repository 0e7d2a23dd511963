package namespace

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// MaxExports limits the exports of a namespace.
const MaxExports = 64

// ExportState is what the leader is to do for an export. The values are part of stored formats.
type ExportState uint8

// The states.
const (
	ExportRunning ExportState = iota + 1
	ExportDone
	ExportPaused
	ExportRemoved // the leader cleans up, and then deletes the record
)

// Export is a copy of a directory outside the hub, and the progress of its last run. Path and Target identify it. The
// state machine only stores it.
type Export struct {
	Path     string
	Target   string
	Snapshot string        // that is exported; "" if each run takes its own
	Every    time.Duration // from the end of a run to the next; 0 if there is no schedule
	Verify   bool          // runs read every object back

	Step  uint64 // counts the changes of the record
	Run   uint64 // grows whenever work in progress must stop
	State ExportState
	Taken fabric.Time // of the run's snapshot; 0 until it has one
	Error string      // why the last attempt failed
	ExportProgress

	Finished    fabric.Time // when a run last came to its end
	LastSkipped int64       // by that run
}

// ExportProgress counts what a run has found and done. Files include symbolic links, but no directories.
type ExportProgress struct {
	Files     int64    `json:"files"`
	Bytes     int64    `json:"bytes"`
	DoneBytes int64    `json:"done_bytes"` // sent, skipped, or found to be there
	Sent      int64    `json:"sent"`
	SentBytes int64    `json:"sent_bytes"`
	Removed   int64    `json:"removed"`
	Special   int64    `json:"special"`         // sockets, pipes and devices, which have no content
	Skipped   int64    `json:"skipped"`         // files, or whole directories, that could not be exported
	Notes     []string `json:"notes,omitempty"` // the first of those, with the reasons
}

// ID returns the export's ID.
func (e *Export) ID() uint64 {
	sum := sha256.Sum256(encode(nil, func(w *writer) { w.str(e.Path); w.str(e.Target) }))
	return binary.BigEndian.Uint64(sum[:])
}

func (e *Export) counts() []*int64 {
	return []*int64{&e.Files, &e.Bytes, &e.DoneBytes, &e.Sent, &e.SentBytes, &e.Removed, &e.Special, &e.Skipped, &e.LastSkipped}
}

func (w *writer) export(e *Export) {
	w.str(e.Path)
	w.str(e.Target)
	w.str(e.Snapshot)
	w.int(int64(e.Every))
	w.bool(e.Verify)
	w.uint(e.Step)
	w.uint(e.Run)
	w.u8(uint8(e.State))
	w.int(int64(e.Taken))
	w.str(e.Error)
	w.int(int64(e.Finished))
	for _, n := range e.counts() {
		w.int(*n)
	}
	w.uint(uint64(len(e.Notes)))
	for _, note := range e.Notes {
		w.str(note)
	}
}

func (r *reader) export() Export {
	e := Export{
		Path: r.str(), Target: r.str(), Snapshot: r.str(), Every: time.Duration(r.int()), Verify: r.bool(),
		Step: r.uint(), Run: r.uint(), State: ExportState(r.u8()), Taken: fabric.Time(r.int()), Error: r.str(),
		Finished: fabric.Time(r.int()),
	}
	for _, n := range e.counts() {
		*n = r.int()
	}
	for range r.count(1) {
		e.Notes = append(e.Notes, r.str())
	}
	return e
}

func exportKey(id uint64) []byte { return binary.BigEndian.AppendUint64([]byte{keyExport}, id) }

// GetExport reads an export.
func GetExport(v kv.View, id uint64) (Export, bool) { return load(v, exportKey(id), (*reader).export) }

// Exports lists those of a namespace.
func Exports(v kv.View) iter.Seq[Export] {
	return func(yield func(Export) bool) {
		for k := range v.Scan([]byte{keyExport}, []byte{keyExport + 1}) {
			if e, _ := load(v, k, (*reader).export); !yield(e) {
				return
			}
		}
	}
}

// SetExport stores an export, or deletes it if its State is 0. It fails with Precondition unless Step is that of the
// stored record, or 0 for a new one, and with TooBig if there are MaxExports others.
type SetExport struct{ Export Export }

func (*SetExport) opcode() Opcode  { return opSetExport }
func (o *SetExport) put(w *writer) { w.export(&o.Export) }
func (o *SetExport) get(r *reader) { o.Export = r.export() }

func (m *machine) setExport(o *SetExport) OpResult {
	e := o.Export
	switch old, known := GetExport(m.v, e.ID()); {
	case e.Step != old.Step:
		return OpResult{Code: fabric.Precondition}
	case e.State == 0:
		m.v.Delete(exportKey(e.ID()))
	case !known && len(collect(Exports(m.v))) >= MaxExports:
		return OpResult{Code: fabric.TooBig}
	default:
		e.Step++
		save(m.v, exportKey(e.ID()), func(w *writer) { w.export(&e) })
	}
	return OpResult{}
}
