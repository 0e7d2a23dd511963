package node

import (
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke/hints/ownjobs"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/streaming"
)

// Jobs implements ops.Node.
func (p *Process) Jobs(ctx context.Context) ([]admin.PrefetchReport, error) {
	spokes := p.spoke.Namespaces()
	var all []admin.PrefetchReport
	for _, name := range slices.Sorted(maps.Keys(spokes)) {
		r, err := spokes[name].PrefetchReport(ctx)
		if err != nil {
			return nil, err
		}
		ownjobs.Untag(r.Jobs)
		if !p.frontEnds.cacheLargeFiles(spokes[name].Info().ID) {
			for i := range r.Jobs {
				r.Jobs[i].Advice = slices.DeleteFunc(r.Jobs[i].Advice, func(line string) bool { return line == streaming.Advice })
			}
		}
		all = append(all, admin.PrefetchReport{Namespace: name, Report: r})
	}
	return all, nil
}

// Explain implements ops.Node.
func (p *Process) Explain(ctx context.Context, portal, path string) (prefetch.Explanation, error) {
	x, sp, err := p.spoke.Site.PortalAndSpoke(portal)
	if err != nil {
		return prefetch.Explanation{}, &fabric.Error{Op: "portal " + portal, Code: fabric.CodeOf(err)}
	}
	// An ordinary lookup would bring a small file into the cache, and so change the answer.
	a, err := sp.WalkQuietly(ctx, x.As(fabric.Root()).Root(), fsutil.Split(path))
	if err != nil {
		return prefetch.Explanation{}, &fabric.Error{Op: fmt.Sprintf("%q", path), Code: fabric.CodeOf(err)}
	}
	if a.Type != fabric.TypeFile {
		return prefetch.Explanation{}, &fabric.Error{Op: fmt.Sprintf("%q", path),
			Code: fabric.Invalid, Err: errors.New("not a regular file")}
	}
	return sp.Explain(ctx, a.Ino)
}

// Trace implements ops.Node.
func (p *Process) Trace(ctx context.Context, portal string, duration time.Duration, w io.Writer) error {
	_, sp, err := p.spoke.Site.PortalAndSpoke(portal)
	if err != nil {
		return &fabric.Error{Op: "portal " + portal, Code: fabric.CodeOf(err)}
	}
	if duration != 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, duration)
		defer cancel()
	}
	t := traceWriter{rows: csv.NewWriter(w), lanes: map[uint32]int{}}
	lost, err := sp.Trace(ctx, func() { io.WriteString(w, "# lead=0\ntime,stream,file,offset,length,size\n") }, t.write)
	if duration != 0 && errors.Is(err, context.DeadlineExceeded) {
		err = nil // the time was over before the recording began
	}
	if lost > 0 {
		fmt.Fprintf(w, "# %d accesses were left out\n", lost)
	}
	return cmp.Or(err, t.rows.Error())
}

// traceWriter turns accesses into the rows of a trace. Each open file borrows a stream number, so that a loader's
// workers, which read one file after another, come out as about as many streams.
type traceWriter struct {
	rows  *csv.Writer
	start fabric.Instant
	lanes map[uint32]int // by open file
	busy  [1000]bool     // higher numbers would mean another job
}

func (t *traceWriter) write(a *prefetch.Access, path string) bool {
	lane, ok := t.lanes[a.Stream]
	if a.Op == prefetch.Read && a.Len > 0 {
		if !ok {
			if lane = slices.Index(t.busy[:], false); lane < 0 {
				clear(t.lanes)
				t.busy, lane = [1000]bool{}, 0
			}
			t.lanes[a.Stream], t.busy[lane], ok = lane, true, true
		}
		t.start = cmp.Or(t.start, a.At)
		t.rows.Write([]string{fmt.Sprintf("%.6f", max(0, a.At.Sub(t.start)).Seconds()), fmt.Sprint(lane), strings.TrimPrefix(path, "/"),
			fmt.Sprint(a.Off), fmt.Sprint(a.Len), fmt.Sprint(a.Size)})
		t.rows.Flush()
	}
	if ok && (a.Op == prefetch.Close || a.Op == prefetch.Read && a.Off+a.Len >= a.Size) {
		delete(t.lanes, a.Stream)
		t.busy[lane] = false
	}
	return t.rows.Error() == nil
}
