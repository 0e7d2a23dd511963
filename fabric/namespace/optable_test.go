package namespace

import (
	"reflect"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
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
		case code < opOpenSession, code == opEndPins, code == opFollows:
			want, wantReadOnly = fabric.OK, fabric.ReadOnly
		}
		if got, gotReadOnly := SessionMaySend(o, false), SessionMaySend(o, true); got != want || gotReadOnly != wantReadOnly {
			t.Errorf("%T: %v, and %v if read-only; want %v and %v", o, got, gotReadOnly, want, wantReadOnly)
		}
	}
}
