package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"path"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/disk"
)

// ApplyNamespace applies one command of a namespace's log. An unknown opcode stops the process, because other nodes may have
// applied it. A command that is malformed for every release is refused.
func ApplyNamespace(v kv.View, index uint64, cmd []byte) []byte {
	c, err := namespace.DecodeCommand(cmd)
	if unknown, ok := errors.AsType[namespace.UnknownOpcode](err); ok {
		panic(fmt.Sprintf("entry %d of a namespace's log has the %v: a newer release has written it, so run that release", index, unknown))
	}
	if err != nil {
		return namespace.AppendResult(nil, &namespace.Result{Verdict: namespace.Refused, Index: index})
	}
	res := namespace.Apply(v, index, c)
	return namespace.AppendResult(nil, &res)
}

// EditState changes a group's state that has no Raft log, after removing any seal.
func EditState(dir disk.Dir, name string, cfg state.Config, change func(m *state.Machine) error) error {
	at, err := Sub(dir, path.Join(name, "state"))
	if err != nil {
		return err
	}
	cfg.Apply = replica.Sealable(cfg.Apply)
	m, err := state.Open(cfg, at)
	if err != nil {
		return err
	}
	replica.Unseal(m)
	return errors.Join(change(m), m.Close())
}

// ApplyOpOffline applies an op to a namespace's state that has no Raft log. from is zero for the hub itself.
func ApplyOpOffline(m *state.Machine, now fabric.Time, from namespace.Origin, op namespace.Op) (namespace.OpResult, error) {
	c := namespace.Command{From: from, Wall: now, Ops: []namespace.Op{op}}
	res, err := namespace.DecodeResult(m.Apply([]uint64{m.Applied() + 1}, [][]byte{namespace.AppendCommand(nil, &c)})[0])
	switch {
	case err != nil:
		return namespace.OpResult{}, err
	case len(res.Ops) != 1:
		return namespace.OpResult{}, fabric.Internal
	case res.Ops[0].Code != fabric.OK:
		return res.Ops[0], res.Ops[0].Code
	}
	return res.Ops[0], nil
}

// ApplyOffline applies a command to a system state that has no Raft log.
func ApplyOffline(m *state.Machine, c system.Command) error {
	r, err := system.DecodeResult(m.Apply([]uint64{m.Applied() + 1}, [][]byte{c.Encode()})[0])
	return cmp.Or(err, r.Err("restore"))
}
