package namespace

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

// merge runs an import of a source with the one key "f", and stores no copy.
func (s importState) merge(spec ImportSpec, etag string) (toCopy []int) {
	s.expect(fabric.OK, &StartImport{Spec: spec})
	job, _ := GetImport(s.v, spec.ID())
	at := storage.Address{Object: spec.ID().Object("f", etag, 1), Height: 1}
	page := PlanMergePage(s.v, &job, []ObjectChange{{Key: "f", ETag: etag, Size: 1, Mtime: 7, Root: at.Ref(56)}}, true)
	op, toCopy := NewMergePage(s.v, &job, &SourcePage{Page: *page})
	s.expect(fabric.OK, op)
	return toCopy
}

func TestMigratedContentStaysUntilItsSuccessorIsStored(t *testing.T) {
	s, spec := newImportState(t), ImportSpec{Bucket: "b", Migrate: true}
	s.merge(spec, "old")
	job, _ := GetImport(s.v, spec.ID())
	k, m, root := readKey(s.v, &job, spec.ID(), "f"), &machine{v: s.v}, storage.Ref{Len: 56}
	k.node.Content.Root = root
	m.put(k.node)
	m.putObject(k.was.object, &Object{Import: spec.ID(), Key: "f", ETag: "old", Size: 1, Root: root})
	for range 2 {
		toCopy := s.merge(spec, "new")
		job, _ = GetImport(s.v, spec.ID())
		if k = readKey(s.v, &job, spec.ID(), "f"); len(toCopy) != 1 || job.Skipped != 1 || k.node.Content.Root != root {
			t.Errorf("%v, %+v, %+v", toCopy, job, k.node)
		}
	}
}

func TestImportedAttributesMergeOneByOne(t *testing.T) {
	xattrs := func(pairs string) (all []Xattr) {
		for pair := range strings.FieldsSeq(pairs) {
			all = append(all, Xattr{Name: "user." + pair[:1], Value: []byte(pair[1:])})
		}
		return all
	}
	last := sourceState{exists: true, kind: fabric.TypeFile}
	last.Attr.Set = fabric.SetMode | fabric.SetUID | fabric.SetGID | fabric.SetMtime
	now := last
	now.Attr.GID = 5
	last.Xattrs, now.Xattrs = xattrs("a1 b1 c1 d1"), xattrs("a1 b2 d1 e2")
	got := mergeAttributes(&last, &now, xattrs("a3 b3 c3 f3"))
	slices.SortFunc(got.Xattrs, func(a, b Xattr) int { return byName(a, b.Name) })
	if got.Attr.Set != fabric.SetGID || fmt.Sprint(got.Xattrs) != fmt.Sprint(xattrs("a3 b2 e2 f3")) {
		t.Errorf("%+v", got)
	}
}

func TestMergedImportRecordsAreAsWritten(t *testing.T) {
	s, spec := newImportState(t), ImportSpec{Bucket: "b"}
	s.expect(fabric.OK, &SetExcludes{ID: spec.ID(), Patterns: []string{"*.tmp"}})
	s.merge(spec, "old")
	s.merge(spec, "new")
	var text strings.Builder
	for k, p := range s.v.Scan([]byte{keyImport}, []byte{keyRetired + 1}) {
		fmt.Fprintf(&text, "%x=%x\n", k, p)
	}
	golden.Format(t, "testdata/import-merge-v1.golden", []byte(text.String()))

	objects := []storage.ObjectID{spec.ID().Object("f", "old", 1), spec.ID().Object("f", "new", 1)}
	s.expect(fabric.OK, &ForgetObjects{Objects: objects})
	if has(s.v, objectKey(objects[0])) || !has(s.v, objectKey(objects[1])) {
		t.Error("exactly the retired object must be forgotten")
	}
}

func TestABucketsMetadataIsMerged(t *testing.T) {
	s, spec := newImportState(t), ImportSpec{Bucket: "b"}
	for i, step := range []struct {
		key, link string
		mode      uint16
	}{
		{"d/f", "", 0o600}, {"d/f", "", 0o640}, {"d/f" + LinkSuffix, "x", 0o777}, {"d/f" + LinkSuffix, "y", 0o777}, {"d/f", "", 0o400},
	} {
		s.expect(fabric.OK, &StartImportWith{Spec: spec, Options: ImportOptions{Metadata: true}})
		job, _ := GetImport(s.v, spec.ID())
		at := storage.Address{Object: spec.ID().Object(step.key, "e"+step.link, 1), Height: 1}
		objects := []ObjectChange{{Key: "d/"}, {Key: step.key, ETag: "e" + step.link, Size: 1, Mtime: fabric.Time(i), Root: at.Ref(56)}}
		metadata := map[string]ObjectMetadata{
			"d/":     {Attr: fabric.SetAttr{Set: fabric.SetMode | fabric.SetMtime, Mode: 0o710, Mtime: 99}},
			step.key: {Attr: fabric.SetAttr{Set: fabric.SetMode, Mode: step.mode}, Link: step.link},
		}
		page := &SourcePage{Page: *PlanMergePage(s.v, &job, objects, true)}
		for _, c := range page.Page.Changes {
			page.Entries = append(page.Entries, SourceEntry{ObjectMetadata: metadata[c.Key]})
		}
		op, _ := NewMergePage(s.v, &job, page)
		s.expect(fabric.OK, op)
		dir, f := readKey(s.v, &job, spec.ID(), "d/").node, readKey(s.v, &job, spec.ID(), step.key).node
		if f == nil || f.Mode != step.mode || f.Target != step.link || dir.Mode != 0o710 || dir.Mtime != 99 || len(Check(s.v)) != 0 {
			t.Fatalf("step %d: %+v in %+v: %v", i, f, dir, Check(s.v))
		}
	}
}

func TestTheFirstDigestOfAChunkStays(t *testing.T) {
	s, spec := newImportState(t), ImportSpec{Bucket: "b"}
	id := spec.ID().Object("f", "old", 1)
	s.expect(fabric.Precondition, &RecordDigests{Object: id, Digests: []uint64{1}})
	s.merge(spec, "old")
	s.expect(fabric.OK, &RecordDigests{Object: id, First: digestsPerRecord, Digests: []uint64{2}})
	s.expect(fabric.Exist, &RecordDigests{Object: id, First: digestsPerRecord - 1, Digests: []uint64{9, 9}})
	s.expect(fabric.OK, &RecordDigests{Object: id, First: digestsPerRecord - 1, Digests: []uint64{1, 2, 3}})
	s.expect(fabric.Invalid, &RecordDigests{Object: id, First: -1, Digests: []uint64{1}})
	if got := ChunkDigests(s.v, id, digestsPerRecord-2, 5); !slices.Equal(got, []uint64{0, 1, 2, 3, 0}) {
		t.Errorf("%v", got)
	}
	records := func() (text string) {
		for k, p := range s.v.Scan([]byte{keyDigests}, []byte{keyDigests + 1}) {
			text += fmt.Sprintf("%x=%x\n", k, p)
		}
		return text
	}
	golden.Format(t, "testdata/import-digests-v1.golden", []byte(records()))

	s.merge(spec, "new")
	s.expect(fabric.OK, &ForgetObjects{Objects: []storage.ObjectID{id}})
	if left := records(); left != "" {
		t.Errorf("a forgotten object has digests: %s", left)
	}
}
