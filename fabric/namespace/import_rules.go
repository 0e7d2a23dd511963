package namespace

import (
	"bytes"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// The rules of an import are a three-way merge of the last import, the source and the namespace. They go by path and
// content, so a file that was renamed is its user's, and one that was restored is the import's again.

// sourceState is one key as a source shows it.
type sourceState struct {
	exists bool
	kind   fabric.Type
	size   int64
	etag   string
	// modified is the mtime in a directory, whose ETags also change with modes, links and inode numbers. In a bucket, it is
	// unused, and exactETag is set.
	modified  fabric.Time
	exactETag bool
	SourceEntry
}

// localState is what the namespace has at the path of a key.
type localState uint8

const (
	localAbsent    localState = iota // nothing
	localOwn                         // what a user has written or put there
	localReference                   // what was imported, which lasts only as long as the source has it
	localInUse                       // the same, while it is open or locked
	localRestored                    // a reference to an earlier version of the key
	localStored                      // what was imported, and must outlast the source
)

// importAction is what an import does with a key.
type importAction uint8

const (
	actionKeep        importAction = iota // keep the content or its absence, and merge the attributes
	actionCreate                          // create the name
	actionReplace                         // refer to the source's version
	actionCopyAndSwap                     // store the source's version, and only then replace the content
	actionWait                            // keep the content for a later run, and merge the permissions
	actionRemove                          // remove the name
	actionForget                          // leave the name to its users
	actionConflict                        // the same, and report that the source's version was not imported
)

// decideImport holds the rules for names and content.
func decideImport(last, now *sourceState, local localState) importAction {
	changed := contentChanged(last, now)
	switch {
	case !now.exists && (local == localReference || local == localInUse || local == localRestored):
		return actionRemove
	case !now.exists:
		return actionForget
	case changed && local == localAbsent:
		return actionCreate
	case changed && local == localOwn:
		return actionConflict
	case changed && (local == localRestored || local == localInUse):
		return actionReplace
	case !changed && (now.kind != fabric.TypeFile || now.size == 0 || last.etag == now.etag):
		return actionKeep
	// A new ETag alone overrules no user. But it may hide a rewrite that has set the mtime back, so the bytes are read again.
	case local == localReference:
		return actionReplace
	case local == localInUse: // a new inode would take no later write of the old one, and no lock
		return actionWait
	case local == localStored:
		return actionCopyAndSwap
	}
	return actionKeep
}

// contentChanged reports whether the source shows that a key has new content.
func contentChanged(last, now *sourceState) bool {
	switch {
	case !last.exists || last.kind != now.kind:
		return true
	case now.kind == fabric.TypeDir:
		return false
	case now.kind == fabric.TypeSymlink && last.Link != "":
		return last.Link != now.Link
	case now.kind == fabric.TypeSymlink: // imported before targets were recorded
		return last.modified != now.modified
	case now.exactETag:
		return last.size != now.size || last.etag != now.etag
	}
	return last.size != now.size || last.modified != now.modified
}

// mergeAttributes returns the attributes that the source has changed, and the extended attributes that result from its
// changes. All else stays as users have set it.
func mergeAttributes(last, now *sourceState, local []Xattr) SourceEntry {
	was, set := &last.Attr, now.Attr
	if was.Mode == set.Mode {
		set.Set &^= was.Set & fabric.SetMode
	}
	if was.UID == set.UID {
		set.Set &^= was.Set & fabric.SetUID
	}
	if was.GID == set.GID {
		set.Set &^= was.Set & fabric.SetGID
	}
	if was.Mtime == set.Mtime && !contentChanged(last, now) {
		set.Set &^= was.Set & (fabric.SetMtime | fabric.SetAtime)
	}
	unchanged := func(x Xattr) bool {
		i, had := slices.BinarySearchFunc(last.Xattrs, x.Name, byName)
		j, has := slices.BinarySearchFunc(now.Xattrs, x.Name, byName)
		return had == has && (!has || bytes.Equal(last.Xattrs[i].Value, now.Xattrs[j].Value))
	}
	xattrs := slices.DeleteFunc(slices.Clone(now.Xattrs), unchanged)
	for _, x := range local {
		if SourceXattr(x.Name) && unchanged(x) {
			xattrs = append(xattrs, x)
		}
	}
	return SourceEntry{Attr: set, Xattrs: xattrs}
}
