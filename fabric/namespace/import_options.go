package namespace

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// ImportOptions are the settings of an import that StartImportWith adds to its ImportSpec.
type ImportOptions struct {
	// Every is the time from the start of one run to the next, or 0 if there is no schedule.
	Every time.Duration `json:",omitempty"`
	// Metadata takes owners, modes, times and symbolic links from the objects' metadata. The first run decides it.
	Metadata bool `json:",omitempty"`
}

func (w *writer) importOptions(o ImportOptions, began fabric.Time) {
	w.int(int64(o.Every))
	w.bool(o.Metadata)
	w.int(int64(began))
}

func (r *reader) importOptions() (o ImportOptions, began fabric.Time) {
	return ImportOptions{Every: time.Duration(r.int()), Metadata: r.bool()}, fabric.Time(r.int())
}

// Due reports whether the import's schedule asks for a run. A clock that was set back delays it by one period at most.
func (i *Import) Due(now fabric.Time) bool {
	return i.Every > 0 && i.Stage == ImportDone && !i.Paused && time.Duration(now-i.Began).Abs() >= i.Every
}

// StartImportWith is StartImport, and also sets the options. It fails with Invalid if it would change Metadata, and with
// Precondition if Step is neither 0 nor the import's.
type StartImportWith struct {
	Spec    ImportSpec
	Options ImportOptions
	Began   fabric.Time // the leader's clock, which unlike the log's can be corrected
	Step    uint64
}

func (*StartImportWith) opcode() Opcode { return opStartImportWith }

func (o *StartImportWith) put(w *writer) {
	w.importSpec(&o.Spec)
	w.importOptions(o.Options, o.Began)
	w.uint(o.Step)
}

func (o *StartImportWith) get(r *reader) {
	o.Spec = r.importSpec()
	o.Options, o.Began = r.importOptions()
	o.Step = r.uint()
}

func (m *machine) startImportWith(o *StartImportWith) OpResult {
	switch old, known := GetImport(m.v, o.Spec.ID()); {
	case o.Step != 0 && o.Step != old.Step:
		return OpResult{Code: fabric.Precondition}
	case known && old.Metadata != o.Options.Metadata:
		return OpResult{Code: fabric.Invalid}
	}
	if res := m.startImport(&StartImport{Spec: o.Spec}); res.Code != fabric.OK {
		return res
	}
	i, _ := GetImport(m.v, o.Spec.ID())
	i.ImportOptions = o.Options
	i.Began = o.Began
	m.advance(&i)
	return OpResult{}
}
