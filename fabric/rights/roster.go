package rights

import "slices"

// roster is a list with at most one item per session. Finding, adding and removing take constant time, however many
// nodes read one file. Its order depends only on the calls made, so effects are deterministic.
type roster[T interface{ owner() *session }] struct {
	all   []T
	index map[*session]int // positions in all; nil while a scan is as fast
}

// maxScanned is the longest roster without an index. Most inodes have one holder, and a map would double their size.
const maxScanned = 8

func (r *roster[T]) position(s *session) (at int, ok bool) {
	if r.index != nil {
		at, ok = r.index[s]
		return at, ok
	}
	at = slices.IndexFunc(r.all, func(item T) bool { return item.owner() == s })
	return at, at >= 0
}

// of returns the item of a session, or the zero value.
func (r *roster[T]) of(s *session) (item T) {
	if at, ok := r.position(s); ok {
		return r.all[at]
	}
	return item
}

// add adds the item of a session that has none.
func (r *roster[T]) add(item T) {
	r.all = append(r.all, item)
	switch {
	case r.index != nil:
		r.index[item.owner()] = len(r.all) - 1
	case len(r.all) > maxScanned:
		r.index = make(map[*session]int, len(r.all))
		for at, item := range r.all {
			r.index[item.owner()] = at
		}
	}
}

// remove removes the item of a session, if it has one.
func (r *roster[T]) remove(s *session) {
	at, ok := r.position(s)
	if !ok {
		return
	}
	if r.index != nil { // the last item takes its place
		last := len(r.all) - 1
		r.all[at] = r.all[last]
		r.index[r.all[at].owner()] = at
		delete(r.index, s)
		at = last
	}
	r.all = slices.Delete(r.all, at, at+1)
}

func (h *holder) owner() *session     { return h.s }
func (sp *readRange) owner() *session { return sp.s }
