package replica

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

func TestOutcome(t *testing.T) {
	ctx, p := t.Context(), Promotion{Bucket: &mem.Bucket{}, Number: 1}
	if _, err := p.ReadOutcome(ctx); !errors.Is(err, storage.ErrNotExist) {
		t.Errorf("before the promotion has finished: %v", err)
	}
	want := Outcome{Streams: map[string]Copied{System: {AsOf: noon, Sealed: true}, "main": {AsOf: noon}}}
	must(t, errors.Join(p.Finish(ctx, want), p.Finish(ctx, want)))
	if got, err := p.ReadOutcome(ctx); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("read back %+v, %v", got, err)
	}
	object, _ := readObject(ctx, p.Bucket, p.key(Finished), maxOutcome)
	golden.Format(t, "testdata/promoted-v2.golden", object)

	p.Number++
	must(t, p.Record(ctx, Finished))
	if got, err := p.ReadOutcome(ctx); err != nil || len(got.Streams) > 0 {
		t.Errorf("version 1 reads as %+v, %v", got, err)
	}
}

func TestAbsentNamespaces(t *testing.T) {
	ctx, p := t.Context(), Promotion{Bucket: &mem.Bucket{}}
	for _, want := range [][]string{nil, {"late", "secret"}} {
		p.Number++
		must(t, p.RecordParked(ctx, want))
		if got, err := p.ReadAbsent(ctx); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q reads as %q: %v", want, got, err)
		}
	}
	object, _ := readObject(ctx, p.Bucket, p.key(Parked), maxOutcome)
	golden.Format(t, "testdata/parked-v1.golden", object)
}
