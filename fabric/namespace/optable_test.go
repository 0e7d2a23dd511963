package namespace

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
)

// Released operation IDs end in the lower-case name of the op's type.
func TestOpNames(t *testing.T) {
	for _, o := range ops() {
		if got, want := infoOf(o).name, strings.ToLower(reflect.TypeOf(o).Elem().Name()); got != want {
			t.Errorf("%T is named %q, want %q", o, got, want)
		}
	}
}

func TestSessionMaySend(t *testing.T) {
	for _, o := range ops() {
		want, wantReadOnly := fabric.Invalid, fabric.Invalid
		switch code := o.opcode(); {
		case code == opDropHold, code == opReserve, code == opClaimClient, code == opReleaseClient, code == opReclaimOrphan:
			want, wantReadOnly = fabric.OK, fabric.OK
		case code < opOpenSession, code == opEndPins, code == opFollows, code == opNearby, code == opWasDropped, code == opCopyFile:
			want, wantReadOnly = fabric.OK, fabric.ReadOnly
		}
		if got, gotReadOnly := SessionMaySend(o, false), SessionMaySend(o, true); got != want || gotReadOnly != wantReadOnly {
			t.Errorf("%T: %v, and %v if read-only; want %v and %v", o, got, gotReadOnly, want, wantReadOnly)
		}
	}
}

// Logs can hold any op that was ever released. Add a line to the file for a new op, and never change or remove one.
func TestOpcodesArePinned(t *testing.T) {
	var text strings.Builder
	for _, o := range ops() {
		fmt.Fprintln(&text, o.opcode(), infoOf(o).name)
	}
	golden.Format(t, "testdata/opcodes-v1.golden", []byte(text.String()))
}

func TestAnUnknownOpcodeIsToldFromOtherFaults(t *testing.T) {
	endingIn := func(o Op, code byte) []byte { // the op has no fields
		c := sample(o)
		p := AppendCommand(nil, &c)
		p[len(p)-1] = code
		return p
	}
	step := &Reintegrate{Steps: []DeferredOp{{Op: &Allot{}}}}
	whole := endingIn(&Allot{}, byte(opAllot))
	for what, c := range map[string]struct {
		cmd  []byte
		want UnknownOpcode
	}{
		"an unknown op":            {endingIn(&Allot{}, 200), 200},
		"an unknown step":          {endingIn(step, 200), 200},
		"a step that cannot be":    {endingIn(step, byte(opAllot)), 0},
		"a command that ends soon": {whole[:len(whole)-1], 0},
	} {
		_, err := DecodeCommand(c.cmd)
		got, isUnknown := errors.AsType[UnknownOpcode](err)
		if fabric.CodeOf(err) != fabric.Invalid || got != c.want || isUnknown != (c.want != 0) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
