package fabric

import (
	"fmt"

	"github.com/spokefs/spokefs/fabric/feature"
)

// Versions is the range of cluster versions from Min to Max.
type Versions struct{ Min, Max uint32 }

// Spoken returns the cluster versions at which this program serves: its own and its predecessor's.
func Spoken() Versions { return Versions{feature.Floor, feature.Newest} }

// Has reports whether version is among them.
func (v Versions) Has(version uint32) bool { return v.Min <= version && version <= v.Max }

// String returns the range as text.
func (v Versions) String() string { return fmt.Sprintf("versions %d to %d", v.Min, v.Max) }
