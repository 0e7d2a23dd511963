package namespace

import (
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// A directory that exists before an import keeps its permissions, because others may use it. Where the source's top is more
// private, the entries directly below it take over what it would have kept out.

// topLimit is the permissions of a source's top, as a limit on its entries. The zero value limits nothing.
type topLimit struct {
	fabric.Permissions
	applies bool
}

// limitOfTop returns the limit of a source's top, as it was last imported unless listed has newer attributes.
func limitOfTop(v kv.View, i *Import, listed *fabric.SetAttr) topLimit {
	was, last, _ := lastImport(v, i, i.ID(), "")
	source := last.Attr
	if listed != nil {
		source = *listed
	}
	top, _, missing := descend(v, i.Dir())
	if missing != "" || was.ino == top || source.Set&fabric.SetMode == 0 {
		return topLimit{}
	}
	limit := i.permissionsOf(&source).Entering()
	there, _ := GetAttr(v, top)
	return topLimit{limit, !there.Permissions().Entering().IsWithin(limit)}
}

// permissionsOf returns the permissions that an entry with some attributes gets.
func (i *Import) permissionsOf(a *fabric.SetAttr) fabric.Permissions {
	n := node{}
	n.Mode, n.UID, n.GID = 0o644, i.UID, i.GID
	applyMetadata(&n, a)
	return n.Permissions()
}

// narrow limits the attributes of a key, and reports whether that has changed them.
func (l topLimit) narrow(i *Import, key string, e *SourceEntry) bool {
	if !l.applies || !isBelowTop(key) || e.Link != "" {
		return false
	}
	p := i.permissionsOf(&e.Attr)
	if isFolderKey(key) && e.Attr.Set&fabric.SetMode == 0 {
		p.Mode = 0o755
	}
	narrowed := p.NarrowedTo(fabric.TypeDir, l.Permissions)
	if narrowed != p {
		e.Attr.Set, e.Attr.Mode = e.Attr.Set|fabric.SetMode, narrowed.Mode
	}
	return narrowed != p
}

// exceededBy reports whether a key was last imported with wider permissions than the limit allows now.
func (l topLimit) exceededBy(v kv.View, i *Import, key string) bool {
	if !l.applies || !isBelowTop(key) {
		return false
	}
	_, last, _ := lastImport(v, i, i.ID(), key)
	return l.narrow(i, key, &last.SourceEntry)
}

func isBelowTop(key string) bool {
	return key != "" && !strings.Contains(strings.TrimSuffix(key, "/"), "/")
}

// narrowBelowTop limits the entries of a page.
func narrowBelowTop(v kv.View, i *Import, page *SourcePage) {
	changes := page.Page.Changes
	var listed *fabric.SetAttr
	if len(changes) > 0 && changes[0].Key == "" && !changes[0].Gone {
		listed = &page.Entries[0].Attr
	}
	limit := limitOfTop(v, i, listed)
	for at, c := range changes {
		if !c.Gone {
			limit.narrow(i, c.Key, &page.Entries[at])
		}
	}
}
