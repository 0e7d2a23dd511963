package namespace

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

// importState is an empty namespace that the hub's own ops are applied to.
type importState struct {
	t *testing.T
	v *kv.Mem
}

func newImportState(t *testing.T) importState {
	s := importState{t, &kv.Mem{}}
	s.expect(fabric.OK, &Init{Info: Info{Name: "n"}})
	return s
}

func (s importState) expect(want fabric.Code, o Op) {
	s.t.Helper()
	if got := Apply(s.v, 1, Command{Ops: []Op{o}}).Ops[0].Code; got != want {
		s.t.Fatalf("%T: %v, want %v", o, got, want)
	}
}

// plan starts an import, and plans for a source that has objects of one byte under these keys.
func (s importState) plan(spec ImportSpec, keys ...string) *ImportPage {
	s.expect(fabric.OK, &StartImport{Spec: spec})
	var objects []ObjectChange
	for _, key := range keys {
		at := storage.Address{Object: spec.ID().Object(key, "e", 1), Height: 1}
		objects = append(objects, ObjectChange{Key: key, ETag: "e", Size: 1, Root: at.Ref(56)})
	}
	job, _ := GetImport(s.v, spec.ID())
	return PlanMergePage(s.v, &job, objects, true)
}

// mergeOf is plan, and returns the op.
func (s importState) mergeOf(spec ImportSpec, keys ...string) *MergePage {
	page := s.plan(spec, keys...)
	job, _ := GetImport(s.v, spec.ID())
	op, _ := NewMergePage(s.v, &job, &SourcePage{Page: *page})
	return op
}

func TestOvertakenImportPageChangesNothing(t *testing.T) {
	s, spec := newImportState(t), ImportSpec{Bucket: "b"}
	page := s.mergeOf(spec, "d/f")
	s.expect(fabric.OK, s.mergeOf(ImportSpec{Bucket: "other"}, "d/g"))
	s.expect(fabric.Precondition, page) // a node may hold D on d, which it has not marked

	page = s.mergeOf(spec, "d/f")
	s.expect(fabric.OK, &HaltImport{ID: spec.ID(), Pause: true})
	s.expect(fabric.Precondition, page)

	page = s.mergeOf(spec, "d/f")
	dir := page.Source.Page.Marked[0].Ino
	(&machine{v: s.v}).putMarker(dir, "away", 0)
	s.expect(fabric.Held, page)
	s.expect(fabric.OK, &AcceptLoss{Inos: []fabric.Ino{dir}})
	s.expect(fabric.OK, page)
	s.expect(fabric.Precondition, page) // proposed twice
}

func TestMigrationEndsBesideAnUnreadableObject(t *testing.T) {
	s, spec := newImportState(t), ImportSpec{Bucket: "b", Migrate: true}
	s.expect(fabric.OK, s.mergeOf(spec, "f"))
	job, _ := GetImport(s.v, spec.ID())
	op := PlanMigration(s.v, &job)
	s.expect(fabric.OK, op)
	if job, _ = GetImport(s.v, spec.ID()); job.Active() || job.Unreadable != 1 || len(Check(s.v)) != 0 {
		t.Errorf("%+v, fsck: %v", job, Check(s.v))
	}
	s.v.Delete(objectKey(op.Files[0].From.Address().Object))
	if len(Check(s.v)) != 1 {
		t.Errorf("fsck of a file whose object is forgotten: %v", Check(s.v))
	}
}

func TestImportRecordsAreAsWritten(t *testing.T) {
	s := newImportState(t)
	s.expect(fabric.Invalid, &StartImport{Spec: ImportSpec{Bucket: "b", Path: "../"}})
	s.expect(fabric.OK, s.plan(ImportSpec{Bucket: "b", Prefix: "p/", Path: "d/", UID: 1, GID: 2, Migrate: true}, "..", "f"))
	var text strings.Builder
	for k, p := range s.v.Scan([]byte{keyImport}, []byte{keyObject + 1}) {
		fmt.Fprintf(&text, "%x %x\n", k, p)
	}
	golden.Format(t, "testdata/import-v1.golden", []byte(text.String()))
}
