package oplog

import (
	"encoding/binary"
	"testing"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/golden"
)

func TestTheRecordOfAnOpHasTheVersionOfItsSubject(t *testing.T) {
	rename := &namespace.Rename{From: 2, Old: "a", To: 2, Name: "b", Src: namespace.Expect{Ino: 3}}
	op := Op{Number: 1, Op: rename, Version: 9}
	head, data := op.Encode()
	fields, err := binary.Append(nil, binary.LittleEndian, &head)
	if err != nil {
		t.Fatal(err)
	}
	golden.Format(t, "testdata/step-with-version.golden", append(fields, data...))
	if got, err := Decode(&head, journal.Place{}, data); err != nil || got.Subject() != 3 || got.Version != 9 {
		t.Errorf("inode %d gets the version %d; error: %v", got.Subject(), got.Version, err)
	}
}
