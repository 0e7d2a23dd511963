package namespace

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Nearby asks the leader to propose its command only after the files that a user has closed near a directory at other nodes. The
// state machine ignores it. See "Several nodes" in docs/internals/write-order.md.
type Nearby struct {
	Dir      fabric.Ino
	UID      uint32
	Destroys bool // the change removes, replaces or truncates a file
	// JobAge is how long the job has run, if it removes a file and may be a rank of a save. Otherwise it is 0.
	JobAge time.Duration
}

func (*Nearby) opcode() Opcode { return opNearby }

func (o *Nearby) put(w *writer) {
	w.uint(uint64(o.Dir))
	w.uint(uint64(o.UID))
	w.bool(o.Destroys)
	w.int(int64(o.JobAge))
}

func (o *Nearby) get(r *reader) {
	o.Dir, o.UID, o.Destroys, o.JobAge = fabric.Ino(r.uint()), r.u32(), r.bool(), time.Duration(r.int())
}
