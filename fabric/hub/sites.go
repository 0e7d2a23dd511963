package hub

import (
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/recent"
)

const (
	// rememberedNames is about how many names of directories a leader keeps.
	rememberedNames = 16 << 10
	// searchedEntries limits the search for a directory's name in its parent. If that fails, the directory counts as a numbered one.
	searchedEntries = 16 << 10
)

// siteFinder describes where users work. A directory does not store its name, so it remembers those. It is safe for concurrent use.
type siteFinder struct {
	mu    sync.Mutex                      // guards names
	names recent.Map[fabric.Ino, *string] // of directories; "" if the search has failed
}

// of returns a user's site in a directory. Its Path is empty if there is no such directory.
func (f *siteFinder) of(v kv.View, uid uint32, dir fabric.Ino) rights.Site {
	at := rights.Site{UID: uid}
	for len(at.Path) < rights.SiteDepth && !slices.Contains(at.Path, dir) {
		a, ok := namespace.GetAttr(v, dir)
		if !ok || a.Type != fabric.TypeDir {
			break
		}
		if len(at.Path) < len(at.Names) && dir != fabric.RootIno {
			at.Names[len(at.Path)] = f.nameOf(v, &a)
		}
		at.Path = append(at.Path, dir)
		dir = a.Parent
	}
	return at
}

func (f *siteFinder) nameOf(v kv.View, dir *fabric.Attr) string {
	f.mu.Lock()
	known := f.names.Use(dir.Ino)
	f.mu.Unlock()
	if known != nil {
		if ino, _, _ := namespace.GetDentry(v, dir.Parent, *known); ino == dir.Ino || *known == "" {
			return *known
		}
	}
	name := namespace.NameIn(v, dir.Parent, dir.Ino, searchedEntries)
	f.note(dir.Ino, name)
	return name
}

// note spares the search for the name of a new directory.
func (f *siteFinder) note(dir fabric.Ino, name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.names.Limit = rememberedNames
	f.names.Put(dir, &name)
}
