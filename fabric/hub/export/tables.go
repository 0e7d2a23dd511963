package export

import (
	"fmt"
	"iter"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric/kv"
)

// tables holds what a run knows of each key, which may be more than fits into memory.
type tables struct {
	// known has the version of an object that was examined, a NUL, and its file's fingerprint or foreignMark. It saves
	// a request for each object, and is the only table that outlasts a run. It may be lost at any time.
	known table
	// listed has the version of each object. Planning takes out those that have a file.
	listed table
	// files and dirs have the inode of each key that is to be written, and staleDirs the keys to remove. The keys of
	// directories are encoded by deepestFirst.
	files, dirs, staleDirs table
}

const foreignMark = "foreign"

func newTables(scratch kv.View) tables {
	scratch.DeleteRange([]byte("a"), []byte("z"))
	mu := &sync.Mutex{}
	named := func(name string) table { return table{mu, scratch, name} }
	return tables{known: named("1"), listed: named("l"), files: named("f"), dirs: named("d"), staleDirs: named("s")}
}

// deepestFirst puts a level before a directory's key, so that it sorts before its parent.
func deepestFirst(key string) string {
	return fmt.Sprintf("%08x/%s", ^uint32(strings.Count(key, "/")), key)
}

// deepestLevel returns the prefix of the deepest directories in a table, or "" if it is empty.
func (t table) deepestLevel() string {
	for key := range t.below("") {
		return key[:strings.Index(key, "/")+1]
	}
	return ""
}

// table is a sorted map in scratch space. It is safe for concurrent use.
type table struct {
	mu      *sync.Mutex // guards scratch
	scratch kv.View
	name    string
}

func (t table) get(key string) (string, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	value, ok := t.scratch.Get([]byte(t.name + key))
	return string(value), ok
}

func (t table) set(key, value string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.scratch.Set([]byte(t.name+key), []byte(value))
}

func (t table) delete(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.scratch.Delete([]byte(t.name + key))
}

// below yields the entries with a prefix that is empty or ends in a slash. The table may be changed meanwhile.
func (t table) below(prefix string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		end := []byte(t.name + prefix)
		end[len(end)-1]++
		for from := prefix; ; {
			page := t.page(from, end)
			for _, e := range page {
				if !yield(e.key, e.value) {
					return
				}
			}
			if len(page) < pageSize {
				return
			}
			from = page[pageSize-1].key + "\x00"
		}
	}
}

type entry struct{ key, value string }

func (t table) page(from string, end []byte) (page []entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, value := range t.scratch.Scan([]byte(t.name+from), end) {
		if page = append(page, entry{string(key[len(t.name):]), string(value)}); len(page) == pageSize {
			break
		}
	}
	return page
}
