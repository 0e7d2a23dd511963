package fuse

import (
	"encoding/json"
	"errors"
	"os"
	"testing"

	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
)

func TestFailMarksOnlyThePresentWritersOfAFile(t *testing.T) {
	const namespace, ino = 7, 2
	for _, served := range []bool{false, true} {
		table, err := opentable.New()
		if err != nil {
			t.Fatal(err)
		}
		defer table.File().Close()
		writer := &opentable.Entry{Handle: 1, Ino: ino, Flags: opentable.Write | opentable.Locked}
		text, _ := json.Marshal(description{Version: descriptionVersion, Namespace: namespace})
		kept := Kept{ID: "A", Description: text, Files: []*os.File{nil, table.File()}}
		err = errors.Join(table.Add(writer), table.AddLocks(writer, []opentable.Lock{{Owner: ino, Flock: true}}),
			table.Add(&opentable.Entry{Handle: 2, Ino: ino, Flags: opentable.Read}),
			table.Add(&opentable.Entry{Handle: 3, Ino: ino + 1, Flags: opentable.Write}))
		var opens KeptOpens
		if opens.Inherit(kept); served && err == nil {
			table, _, err = opens.load(kept, namespace)
		}
		if err != nil {
			t.Fatal(err)
		}
		opens.Fail(namespace, ino)
		opens.Fail(namespace+1, ino+1)
		err = table.Add(&opentable.Entry{Handle: 4, Ino: ino, Flags: opentable.Write})
		next, entries, loadErr := opentable.Load(table.File())
		if err != nil || loadErr != nil || len(entries) != 4 {
			t.Fatal(len(entries), err, loadErr)
		}
		for _, e := range entries {
			if lost := next.Has(e, opentable.Lost); lost != (e.Handle == writer.Handle) {
				t.Errorf("served %v: handle %d is lost: %v", served, e.Handle, lost)
			}
		}
		if locks := next.Locks(writer); !served && len(locks) != 1 {
			t.Errorf("the next process gets the locks %v", locks)
		}
	}
}
