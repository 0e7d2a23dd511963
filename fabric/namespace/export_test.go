package namespace

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
)

func TestExportsChangeOneStepAtATime(t *testing.T) {
	s := newImportState(t)
	for i := range MaxExports {
		s.expect(fabric.OK, &SetExport{Export{Target: fmt.Sprint(i), State: ExportRunning}})
	}
	s.expect(fabric.TooBig, &SetExport{Export{Target: "more", State: ExportRunning}})
	s.expect(fabric.Precondition, &SetExport{Export{Target: "0", State: ExportDone}})
	s.expect(fabric.OK, &SetExport{Export{Target: "0", Step: 1}})
	s.expect(fabric.Precondition, &SetExport{Export{Target: "0", Step: 1, State: ExportDone}})
	s.expect(fabric.OK, &SetExport{Export{Target: "more", State: ExportRunning}})
}

func TestRecordsOfExportsAndImportOptionsAreAsWritten(t *testing.T) {
	s, spec, e := newImportState(t), ImportSpec{Bucket: "b"}, filled[Export]()
	e.Step = 0
	s.expect(fabric.OK, &SetExport{e})
	s.expect(fabric.OK, &StartImportWith{Spec: spec, Options: ImportOptions{Every: time.Hour, Metadata: true}, Began: 5})
	s.expect(fabric.OK, &DescribedPage{Page: *s.plan(spec, "l"+LinkSuffix), Metadata: []ObjectMetadata{{Link: "x"}}})
	var text strings.Builder
	for k, p := range s.v.Scan([]byte{keyExport}, []byte{keyObject + 1}) {
		fmt.Fprintf(&text, "%x %x\n", k, p)
	}
	golden.Format(t, "testdata/export-v1.golden", []byte(text.String()))
}
