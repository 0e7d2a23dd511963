package systemgroup

import (
	"context"
	"errors"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// shakyLog loses its leader during the first proposal of each command.
type shakyLog struct {
	raftgroup.Log
	apply    func(cmd []byte) []byte
	survives bool   // the next leader commits the entry
	lost     []byte // the entry
}

func (l *shakyLog) Anywhere() hub.Log { return l }

func (l *shakyLog) Propose(_ context.Context, cmd []byte) ([]byte, error) {
	if l.lost == nil {
		l.lost = cmd
		return nil, fabric.Unknown
	}
	if l.survives {
		l.apply(l.lost)
	}
	l.lost = nil
	return l.apply(cmd), nil
}

func (l *shakyLog) Barrier(context.Context) error {
	if l.survives {
		l.apply(l.lost)
		l.lost = nil
	}
	return nil
}

func TestCommandsApplyOnceAcrossAChangeOfLeader(t *testing.T) {
	redeem := system.Command{RedeemToken: &system.Redeem{Hash: [32]byte{1}, Spoke: system.HubRole}}
	steps := []struct {
		command system.Command
		want    fabric.Code
	}{
		{system.Command{CreateToken: &system.Token{Hash: [32]byte{1}, Spoke: system.HubRole, Expires: 100, Uses: 2}}, fabric.OK},
		{redeem, fabric.OK},
		{redeem, fabric.OK},
		{redeem, fabric.Denied},
	}
	for _, survives := range []bool{true, false} {
		var state kv.Mem
		sg := Group{}
		sg.Group = &raftgroup.Group{Log: &shakyLog{survives: survives, apply: func(cmd []byte) []byte { return sg.Apply(&state, 0, cmd) }}}
		for i, step := range steps {
			encoded, commitErr := sg.commit(t.Context(), step.command.Encode())
			result, err := system.DecodeResult(encoded)
			if err := errors.Join(commitErr, err); err != nil {
				t.Fatal(err)
			}
			if result.Code != step.want {
				t.Errorf("step %d, entries survive %v: %v (%s), want %v", i, survives, result.Code, result.Why, step.want)
			}
		}
		if err := sg.ProposeIdempotent(t.Context(), redeem.Encode()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestEqualCommandsDoNotShareAResult(t *testing.T) {
	var ps proposals
	first := ps.add([]byte("redeem"))
	second := ps.add([]byte("redeem"))
	ps.applied([]byte("redeem"), []byte("granted"))
	ps.remove(second)
	if result, ok := ps.result(first); ok {
		t.Errorf("the command was given the result %q, which may be the other's", result)
	}
}
