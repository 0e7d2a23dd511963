package locks

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// SQLite in WAL mode keeps the index of its log in a shared map of the file DATABASE-shm. Two mounts do not share that
// memory, so a user of a second mount works with an old index, and discards commits when it closes the database. Each
// user holds a shared lock on one byte of that file, so refusing this lock keeps the second mount out.

const walInUseByte = 128

// errWALInUse becomes ENOLCK. After Locked, a caller that waits would try again at once, since the hub sees no conflict.
var errWALInUse error = &fabric.Error{
	Op: "lock", Code: fabric.NoSpace, Err: errors.New("a SQLite database in WAL mode is open through another mount"),
}

// joinsWALIndex reports whether l is the lock with which SQLite begins to use an index. An NFS client may lock a file whose
// name the node does not know.
func (lm *Manager) joinsWALIndex(ino fabric.Ino, l fabric.Lock) bool {
	if l.Exclusive || l.Start != walInUseByte || l.End != walInUseByte {
		return false
	}
	name := lm.Meta.Hint(ino).Name
	return name == "" || strings.HasSuffix(name, order.WALIndexSuffix)
}

// joinWALIndex takes l unless another node has it. One command looks and locks, so two nodes cannot both be the first.
func (lm *Manager) joinWALIndex(ino fabric.Ino, l fabric.Lock) error {
	alone := l
	alone.Exclusive = true
	res, err := lm.cached.run(ino, l.Kind, &namespace.TestLock{Ino: ino, Lock: alone}, &namespace.Lock{Ino: ino, Lock: l})
	if err != nil {
		return err
	}
	oldest := &res[0]
	sameClient := l.Moves() && oldest.Lock.PID == l.PID // which has come from another node
	if res[1].Code != fabric.OK || oldest.Code != fabric.Locked || sameClient || lm.owns(&oldest.Lock) {
		return env.CodeError(res[1].Code)
	}
	_, err = lm.cached.run(ino, l.Kind, &namespace.Unlock{Ino: ino, Lock: l})
	return cmp.Or(err, lm.refuseWAL(ino))
}

// refuseWAL logs the reason, which SQLite does not pass on.
func (lm *Manager) refuseWAL(ino fabric.Ino) error {
	lm.Log.Warn("refusing a SQLite database in WAL mode that is open at another node or mount; use journal_mode=DELETE", "ino", ino)
	return errWALInUse
}
