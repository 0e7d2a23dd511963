package trees

import (
	"context"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage"
)

// writers has the nodes that may have unpublished writes, by session.
type writers map[fabric.SessionID]string

func writersOf(s *serving.Namespace) writers {
	v, done := s.State.View()
	defer done()
	all := writers{}
	for _, id := range namespace.WRights(v) {
		if all[id] == "" {
			session, _ := namespace.GetSession(v, id)
			all[id] = session.Node
		}
	}
	return all
}

// warnOfGaps says what a new snapshot lacks. before has the writers at its start, and flushed says that it has waited for them.
func warnOfGaps(ctx context.Context, s *serving.Namespace, before writers, flushed bool) {
	cutOff := s.Engine.Status().ExpiredNodes
	v, done := s.State.View()
	defer done()
	notice.List(ctx, "the snapshot lacks what these nodes have not published", unheardNodes(v, before, flushed, cutOff))
	notice.List(ctx, "the snapshot keeps no content of files that are still at these sources; 'spokefs import --migrate' copies it",
		neededSources(v))
}

// unheardNodes returns the nodes that were not asked to publish, or could not be.
func unheardNodes(v kv.View, before writers, flushed bool, cutOff []string) []string {
	nodes := map[string]bool{}
	for _, node := range cutOff {
		nodes[node] = true
	}
	for id, node := range before {
		if _, lives := namespace.GetSession(v, id); !lives || !flushed {
			nodes[node] = true
		}
	}
	for d := range namespace.DirtyMarks(v) {
		if d.Held {
			nodes[d.Node] = true
		}
	}
	return slices.Sorted(maps.Keys(nodes))
}

// neededSources includes those of other directories than the snapshot's, because imported files can be moved and cloned.
func neededSources(v kv.View) (sources []string) {
	for job := range namespace.Imports(v) {
		if migrated := job.Migrate && job.Stage == namespace.ImportDone && job.Unreadable == 0; !migrated {
			sources = append(sources, storage.SourceLocation(job.Bucket, job.Prefix).String())
		}
	}
	return sources
}
