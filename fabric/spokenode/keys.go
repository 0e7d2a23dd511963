package spokenode

import (
	"slices"

	"github.com/spokefs/spokefs/fabric/system"
)

func (s *Node) applyKeys(site *system.Site) {
	keys := make(map[string]system.Key, len(site.Keys))
	for _, k := range slices.Concat(site.Keys, site.NarrowedKeys) {
		keys[k.Access] = k
	}
	s.keys.Store(&keys)
}

// Key returns the S3 key with that access key ID.
func (s *Node) Key(access string) (k system.Key, ok bool) {
	if keys := s.keys.Load(); keys != nil {
		k, ok = (*keys)[access]
	}
	return k, ok
}
