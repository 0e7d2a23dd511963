package namespace

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
)

func TestAnImportMovesOnlyToWhereItsFilesAre(t *testing.T) {
	s, spec := newImportState(t), ImportSpec{Bucket: "b", Path: "in/"}
	s.merge(spec, "old")
	move := &MoveImport{ID: spec.ID(), Path: "final/"}
	s.expect(fabric.NotExist, move)
	s.expect(fabric.Invalid, &MoveImport{ID: spec.ID(), Path: "../"})

	m := &machine{v: s.v}
	root, _ := getNode(s.v, fabric.RootIno)
	top, cookie, _ := GetDentry(s.v, fabric.RootIno, "in")
	m.unbind(root, "in", cookie)
	m.bind(root, "final", top)
	if job, _ := GetImport(s.v, spec.ID()); !ImportDisplaced(s.v, &job) {
		t.Error("the rename went unnoticed")
	}
	s.expect(fabric.OK, move)
	s.merge(spec, "new")
	job, _ := GetImport(s.v, spec.ID())
	if job.Dir() != "final/" || job.Added != 0 || job.Updated != 1 || ImportDisplaced(s.v, &job) {
		t.Errorf("%+v", job)
	}
	record, _ := s.v.Get(importKey(keyImport, spec.ID()))
	golden.Format(t, "testdata/import-moved-v1.golden", record)
}
