package datadir

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestAnUnknownOpcodeStopsTheNode(t *testing.T) {
	cmd := namespace.AppendCommand(nil, &namespace.Command{Ops: []namespace.Op{&namespace.Allot{}}})
	cmd[len(cmd)-1] = 200
	defer func() {
		if cause := fmt.Sprint(recover()); !strings.Contains(cause, "entry 7 of a namespace's log has the unknown opcode 200") {
			t.Errorf("it ended with %s", cause)
		}
	}()
	ApplyNamespace(&kv.Mem{}, 7, cmd)
}

// Older releases could log such a command, and refused it. Their logs must still replay.
func TestAMalformedCommandIsRefused(t *testing.T) {
	var c namespace.Command
	for range namespace.MaxOps + 1 {
		c.Ops = append(c.Ops, &namespace.Allot{})
	}
	res, err := namespace.DecodeResult(ApplyNamespace(&kv.Mem{}, 7, namespace.AppendCommand(nil, &c)))
	if err != nil || res.Verdict != namespace.Refused {
		t.Errorf("%+v, %v", res, err)
	}
}
