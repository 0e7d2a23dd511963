package fabric

import (
	"fmt"
)

// The versions of what nodes say to each other and put into logs (A58).
const (
	VersionBase          = 2 // at which a hub begins
	VersionLimits        = 3 // grants have ids, bytes and protocols
	VersionPortalOptions = 4 // portals have a prefetch mode, and may require privileged ports
)

// Versions are those from Min to Max.
type Versions struct{ Min, Max uint32 }

// Spoken are the versions of this program: its own and all released ones.
func Spoken() Versions { return Versions{VersionBase, VersionPortalOptions} }

// Has says whether version is among them.
func (v Versions) Has(version uint32) bool { return v.Min <= version && version <= v.Max }

// String is the range in words.
func (v Versions) String() string { return fmt.Sprintf("versions %d to %d", v.Min, v.Max) }
