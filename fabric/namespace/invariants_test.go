package namespace

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

func TestAssertionsCatchABrokenState(t *testing.T) {
	for name, breaks := range map[string]func(m *machine){
		"a command without a session": func(m *machine) {
			m.from = Origin{Session: fabric.SessionID{1}, Epoch: 1, Seq: 1}
			m.assertNextInSlot()
		},
		"a root that is not stored": func(m *machine) {
			n := &node{}
			n.Ino, n.Type, n.Content.Root = 7, fabric.TypeFile, storage.Ref{Sum: [32]byte{1}, Len: 1}
			m.put(n)
			m.assertContentStored(&Publish{Ino: 7}, &OpResult{})
		},
		"a deleted pack in use": func(m *machine) {
			m.putPack(&Pack{Number: 1, Key: "k", State: PackDeleting})
			m.assertPackChange(&Pack{Number: 1, Key: "k", State: PackWhole})
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if r := recover(); !strings.HasPrefix(fmt.Sprint(r), "invariant violated") {
					t.Errorf("recovered %v, want a violated invariant", r)
				}
			}()
			breaks(&machine{v: &kv.Mem{}})
		})
	}
}
