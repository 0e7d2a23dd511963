package replica

import (
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
)

// A planned switch seals each group with an entry of its own log. So no node can acknowledge a later change, whichever
// leads and whatever it has heard. No command or record of a group's own begins with the byte 0xff.
const (
	// SealCommand seals a group.
	SealCommand   = "\xffseal"
	unsealCommand = "\xffunseal"
)

var sealKey = []byte("\xffsealed")

// ApplyFunc applies one command of a group, and returns its result.
type ApplyFunc = func(v kv.View, index uint64, cmd []byte) []byte

// Sealable adds the seal to a state machine. The commands of a sealed group change nothing, and have an empty result.
func Sealable(apply ApplyFunc) ApplyFunc {
	return func(v kv.View, index uint64, cmd []byte) []byte {
		switch {
		case string(cmd) == SealCommand:
			v.Set(sealKey, []byte{1})
		case string(cmd) == unsealCommand:
			v.Delete(sealKey)
		case !IsSealed(v):
			return apply(v, index, cmd)
		}
		return nil
	}
}

// IsSealed reports whether a group's state is sealed.
func IsSealed(v kv.View) bool {
	_, sealed := v.Get(sealKey)
	return sealed
}

// skippedIndexes is far more than a sealed log can still grow by. A spoke that had seen a higher index than the new hub's
// would take that hub for a rollback.
const skippedIndexes = 1 << 24

// Unseal lets a Sealable state without a log take changes again, if it is sealed.
func Unseal(m *state.Machine) {
	v, done := m.View()
	sealed := IsSealed(v)
	done()
	if sealed {
		m.Apply([]uint64{m.Applied() + skippedIndexes}, [][]byte{[]byte(unsealCommand)})
	}
}
