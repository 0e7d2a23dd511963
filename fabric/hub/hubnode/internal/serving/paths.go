package serving

import (
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

const (
	// Finding paths reads all names of a namespace. If that takes longer than quickSearch, the next search waits
	// searchRest times as long, and paths keep their inode numbers meanwhile.
	quickSearch = time.Second
	searchRest  = 10
)

// pathSearches paces the searches for the paths of inodes.
type pathSearches struct {
	mu        sync.Mutex // held during a search; guards notBefore
	notBefore time.Time
}

// FindPaths implements accesslog.Finder.
func (s *Namespace) FindPaths(inodes map[fabric.Ino]bool) map[fabric.Ino]string {
	s.pathSearches.mu.Lock()
	defer s.pathSearches.mu.Unlock()
	began := time.Now()
	if began.Before(s.pathSearches.notBefore) {
		return nil
	}
	v, done := s.State.View()
	defer done()
	paths := namespace.Paths(v, inodes)
	if took := time.Since(began); took > quickSearch {
		s.pathSearches.notBefore = time.Now().Add(searchRest * took)
	}
	return paths
}
