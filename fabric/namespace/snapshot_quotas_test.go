package namespace

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
)

func TestSavedQuotasLastAsLongAsTheirSnapshot(t *testing.T) {
	s := newImportState(t)
	s.merge(ImportSpec{Bucket: "b", Path: "team/"}, "old")
	dir, _, _ := GetDentry(s.v, fabric.RootIno, "team")
	s.expect(fabric.OK, &SetQuota{Dir: dir, Path: "/team", Bytes: 1000, Inodes: 7})
	s.expect(fabric.NotExist, &SaveQuotas{Snapshot: "a"})
	s.expect(fabric.OK, &TakeSnapshot{Name: "a", Root: fabric.RootIno})
	s.expect(fabric.OK, &SaveQuotas{Snapshot: "a"})
	s.expect(fabric.OK, &DropQuota{Dir: dir})
	if q, ok := SavedQuota(s.v, dir.In(1)); !ok || q.Bytes != 1000 || q.Inodes != 7 {
		t.Errorf("%+v, %v", q, ok)
	}
	record, _ := s.v.Get(savedQuotasKey(1))
	golden.Format(t, "testdata/saved-quotas-v1.golden", record)

	s.expect(fabric.OK, &TakeSnapshot{Name: "b", Root: fabric.RootIno})
	s.expect(fabric.OK, &DropSnapshot{Name: "a"})
	s.expect(fabric.OK, &SaveQuotas{Snapshot: "b"})
	if _, ok := SavedQuota(s.v, dir.In(2)); ok || QuotasToSave(s.v) {
		t.Error("a record is left")
	}
}
