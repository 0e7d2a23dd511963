package namespace

import "github.com/spokefs/spokefs/fabric/kv"

// SetExcludes replaces the patterns of the keys that an import passes over. It may precede the import's first run.
type SetExcludes struct {
	ID       ImportID
	Patterns []string
}

func (*SetExcludes) opcode() Opcode { return opSetExcludes }

func (o *SetExcludes) put(w *writer) {
	w.uint(uint64(o.ID))
	w.texts(o.Patterns)
}

func (o *SetExcludes) get(r *reader) { o.ID, o.Patterns = ImportID(r.uint()), r.texts() }

func (m *machine) setExcludes(o *SetExcludes) OpResult {
	if len(o.Patterns) == 0 {
		m.v.Delete(importKey(keyExcluded, o.ID))
	} else {
		save(m.v, importKey(keyExcluded, o.ID), func(w *writer) { w.texts(o.Patterns) })
	}
	return OpResult{}
}

// GetExcludes reads the patterns of an import.
func GetExcludes(v kv.View, id ImportID) []string {
	patterns, _ := load(v, importKey(keyExcluded, id), (*reader).texts)
	return patterns
}

func (w *writer) texts(all []string) {
	w.uint(uint64(len(all)))
	for _, s := range all {
		w.str(s)
	}
}

func (r *reader) texts() (all []string) {
	for range r.count(1) {
		all = append(all, r.str())
	}
	return all
}
