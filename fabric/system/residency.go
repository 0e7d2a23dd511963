package system

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// ResidencyChange changes where namespaces may be cached.
type ResidencyChange struct{}

func applyResidency(kv.View, *ResidencyChange, fabric.Time) Result {
	return fail(fabric.Invalid, "an empty change of residency")
}
