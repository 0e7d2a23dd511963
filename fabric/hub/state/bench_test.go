package state_test

import (
	"strconv"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/disk"
)

// BenchmarkCreate is what each voter spends on a create, with and without the recent writes kept apart.
func BenchmarkCreate(b *testing.B) {
	for name, recent := range map[string]int{"recent": 0, "direct": 1} {
		b.Run(name, func(b *testing.B) { creates(b, recent) })
	}
}

func creates(b *testing.B, recent int) {
	const dirs, slots, batch = 16, 191, 32
	dir, err := disk.OS(b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	m, err := state.Open(state.Config{Recent: recent, Apply: func(v kv.View, index uint64, cmd []byte) []byte {
		c, _ := namespace.DecodeCommand(cmd)
		res := namespace.Apply(v, index, c)
		if res.Verdict != namespace.Applied || res.Ops[0].Code != fabric.OK {
			b.Fatal(res)
		}
		return namespace.AppendResult(nil, &res)
	}}, dir)
	if err != nil {
		b.Fatal(err)
	}
	defer m.Close()
	var indexes []uint64
	var cmds [][]byte
	add := func(from namespace.Origin, ops ...namespace.Op) {
		indexes, cmds = append(indexes, m.Applied()+1), append(cmds, namespace.AppendCommand(nil, &namespace.Command{From: from, Ops: ops}))
		if len(cmds) == batch {
			m.Apply(indexes, cmds)
			indexes, cmds = indexes[:0], cmds[:0]
		}
	}
	id := fabric.SessionID{1}
	add(namespace.Origin{}, &namespace.Init{Info: namespace.Info{Name: "n"}}, &namespace.OpenSession{ID: id, Node: "n"})
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		op := &namespace.Make{Dir: fabric.RootIno, Name: strconv.Itoa(i), Spec: fabric.NodeSpec{Type: fabric.TypeDir}}
		if i >= dirs {
			op.Dir, op.Spec.Type, op.WantW, op.Content.Inline = fabric.RootIno+1+fabric.Ino(i%dirs), fabric.TypeFile, true, []byte{}
		}
		add(namespace.Origin{Session: id, Epoch: 1, Slot: uint16(i % slots), Seq: uint32(1 + i/slots)}, op)
	}
}
