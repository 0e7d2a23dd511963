package namespace

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

func TestOnlyRetiredGoUsesTheOldRules(t *testing.T) {
	entrances := map[string]string{"registerRetired": "optable.go", "reintegrateInOrder": "ordered.go"}
	ofEveryOp := []string{"opcode", "put", "get"}
	methods, others := map[string]bool{}, map[string]bool{}
	ast.Inspect(parseFile(t, "retired.go"), func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.TypeSpec:
			others[n.Name.Name] = true
		case *ast.FuncDecl:
			others[n.Name.Name] = n.Recv == nil
			methods[n.Name.Name] = n.Recv != nil && !slices.Contains(ofEveryOp, n.Name.Name)
		}
		return true
	})
	files, _ := filepath.Glob("*.go")
	used := map[string]string{}
	for _, file := range files {
		if file == "retired.go" || strings.HasSuffix(file, "_test.go") {
			continue
		}
		ast.Inspect(parseFile(t, file), func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && methods[s.Sel.Name] {
				used[s.Sel.Name] += file
			} else if id, ok := n.(*ast.Ident); ok && others[id.Name] {
				used[id.Name] += file
			}
			return true
		})
	}
	if fmt.Sprint(used) != fmt.Sprint(entrances) {
		t.Errorf("other files use %v, want only %v", used, entrances)
	}
}

func parseFile(t *testing.T, name string) *ast.File {
	f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestAnyStepsWithoutQueuesLeaveItWhole(t *testing.T) {
	checkAnySteps(t, func(s *stepper, steps []DeferredOp) { s.do(&Reintegrate{Steps: steps}) })
}

// oldKey is a change of one key. An empty ETag means that the key is gone.
type oldKey struct {
	key, etag, link, skip string
	mode                  uint16
}

// oldRuns has every kind of change of a source.
var oldRuns = [][]oldKey{
	{
		{key: "", etag: "top", mode: 0o750}, {key: "..", etag: "1"}, {key: "a", etag: "1", mode: 0o600},
		{key: "d/", etag: "1", mode: 0o710}, {key: "d/changed", etag: "1", mode: 0o4755}, {key: "d/chmod", etag: "1", mode: 0o644},
		{key: "d/relinked" + LinkSuffix, etag: "1", link: "x"}, {key: "d/unlinked" + LinkSuffix, etag: "1", link: "x"},
		{key: "gone/", etag: "1", mode: 0o755}, {key: "gone/f", etag: "1", mode: 0o644}, {key: "link", etag: "1", link: "x"},
	},
	{
		{key: "a/b", etag: "1", mode: 0o600}, {key: "d/changed", etag: "2", mode: 0o640}, {key: "d/chmod", etag: "1", mode: 0o400},
		{key: "d/relinked" + LinkSuffix, etag: "2", link: "y"}, {key: "d/unlinked", etag: "2", mode: 0o644},
		{key: "gone/"}, {key: "gone/f"}, {key: "link", etag: "2", mode: 0o644},
	},
	{{key: "d/", etag: "2", mode: 0o700}, {key: "d/changed", etag: "3", mode: 0o600, skip: "unreadable"}},
}

func (s importState) oldPage(spec ImportSpec, metadata bool, keys []oldKey) *SourcePage {
	s.expect(fabric.OK, &StartImportWith{Spec: spec, Options: ImportOptions{Metadata: metadata}})
	job, _ := GetImport(s.v, spec.ID())
	op := &SourcePage{Page: ImportPage{ID: spec.ID(), Step: job.Step, Listed: int64(len(keys)), Last: true}}
	for _, k := range keys {
		c := ObjectChange{Key: k.key, Gone: k.etag == "", ETag: k.etag, Mtime: fabric.Time(k.mode)}
		if !c.Gone && k.key != "" && !strings.HasSuffix(k.key, "/") {
			c.Size = 1
			c.Root = storage.Address{Object: spec.ID().Object(k.key, k.etag, 1), Height: 1}.Ref(56)
		}
		op.Page.Changes = append(op.Page.Changes, c)
		attr := fabric.SetAttr{Set: fabric.SetMode | fabric.SetUID | fabric.SetMtime, Mode: k.mode, UID: 7, Mtime: 99}
		op.Entries = append(op.Entries, SourceEntry{ObjectMetadata{attr, k.link}, []Xattr{{Name: "user.e", Value: []byte(k.etag)}}, k.skip})
	}
	op.Page.markAffected(s.v, &job)
	return op
}

// The golden file has the states that release 0.6.0 reaches.
func TestOldImportOpsGiveTheSameState(t *testing.T) {
	described := func(p *SourcePage) Op {
		op := &DescribedPage{Page: p.Page}
		for _, e := range p.Entries {
			op.Metadata = append(op.Metadata, e.ObjectMetadata)
		}
		return op
	}
	itself := func(p *SourcePage) Op { return p }
	var text strings.Builder
	for _, c := range []struct {
		bucket   string
		metadata bool
		op       func(*SourcePage) Op
	}{
		{"b", false, func(p *SourcePage) Op { return &p.Page }},
		{"b", true, described},
		{"b", false, itself},
		{"b", true, itself},
		{"/directory", true, itself},
	} {
		s, spec := newImportState(t), ImportSpec{Bucket: c.bucket, Path: "in/"}
		var op Op
		for _, keys := range oldRuns {
			op = c.op(s.oldPage(spec, c.metadata, keys))
			s.expect(fabric.OK, op)
		}
		if _, ok := op.(*SourcePage); ok {
			refresh := s.oldPage(spec, c.metadata, []oldKey{{key: "d/chmod", etag: "new", mode: 0o400}})
			refresh.Refresh = spec.ID().Object("d/chmod", "1", 1)
			s.expect(fabric.OK, refresh)
			s.expect(fabric.Precondition, refresh)
		}
		if problems := Check(s.v); len(problems) > 0 {
			t.Errorf("%T of %s: %v", op, c.bucket, problems)
		}
		fmt.Fprintf(&text, "%s of %s, metadata %v\n", infoOf(op).name, c.bucket, c.metadata)
		for k, p := range s.v.Scan(nil, nil) {
			fmt.Fprintf(&text, "%x=%x\n", k, p)
		}
	}
	golden.Format(t, "testdata/retired-imports-v1.golden", []byte(text.String()))
}

func TestWithoutQueuesAllOpsAfterAConflictAreSkipped(t *testing.T) {
	s := newStepper()
	s.file("taken")
	steps := []DeferredOp{{Number: s.first, Op: mkfile("before")}, {Number: s.first + 1, Op: mkfile("taken")},
		{Number: s.first + 2, Op: &Rename{From: fabric.RootIno, Old: "before", To: fabric.RootIno, Name: "after",
			Src: Expect{Ino: fabric.Ino(s.first)}}}}
	for range 2 {
		s.group(&Reintegrate{Steps: steps}, &Ordered{Steps: make([]StepOrder, len(steps))})
		if got := namesBelow(s, fabric.RootIno); !strings.HasPrefix(got, "before=") || strings.Contains(got, "after") {
			t.Errorf("the names are %s", got)
		}
	}
}
