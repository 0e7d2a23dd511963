package spoke

import (
	"context"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/storage"
)

// FileRuns returns, for each file, the manifest nodes and chunks that must be cached to read its published content, and their
// runs for cache.Store.FillRuns. A file that is inline or gone has none. It fetches missing inodes and manifest nodes in
// batches, fetches no chunks, and checks no permissions.
func (s *Spoke) FileRuns(ctx context.Context, files []fabric.Ino) ([][]storage.Ref, [][]cache.Run, error) {
	contents, _, err := s.publishedContents(ctx, files)
	if err != nil {
		return nil, nil, err
	}
	return s.runsOf(ctx, files, contents)
}

// PeekedRuns is FileRuns for what the hub has committed now. It takes no rights, so it holds up no writer.
func (s *Spoke) PeekedRuns(ctx context.Context, files []fabric.Ino) ([][]storage.Ref, [][]cache.Run, error) {
	inodes, err := s.parts.Hub.Peek(ctx, files)
	if err != nil {
		return nil, nil, err
	}
	contents := make([]namespace.Content, len(files))
	for i := range min(len(files), len(inodes)) {
		if !inodes[i].Content.Root.IsZero() {
			contents[i] = inodes[i].Content
			s.content.NoteMayGrow(&contents[i])
		}
	}
	return s.runsOf(ctx, files, contents)
}

// Survey lists the published files of a tree. It checks no permissions.
func (s *Spoke) Survey(ctx context.Context, q survey.Query) (survey.Page, error) {
	return s.parts.Hub.Survey(ctx, q)
}

func (s *Spoke) runsOf(ctx context.Context, files []fabric.Ino, contents []namespace.Content) ([][]storage.Ref, [][]cache.Run, error) {
	ranges := make([]content.Range, len(files))
	for i := range contents {
		ranges[i] = content.Range{Content: &contents[i], Len: contents[i].Size}
	}
	if err := s.content.Prepare(ctx, storage.Prefetch, ranges); err != nil {
		return nil, nil, err
	}
	blobs := make([][]storage.Ref, len(files))
	runs := make([][]cache.Run, len(files))
	for i := range contents {
		var err error
		if blobs[i], err = s.content.AllBlobs(ctx, &contents[i]); err != nil {
			return nil, nil, err
		}
		runs[i] = s.content.Runs(blobs[i], ranges[i])
	}
	return blobs, runs, nil
}

// publishedContents returns the contents of files, and for which of them it has asked the hub. It does so only for those that are
// neither in a catalogue nor cached under a right.
func (s *Spoke) publishedContents(ctx context.Context, inos []fabric.Ino) (contents []namespace.Content, asked []bool, err error) {
	contents = make([]namespace.Content, len(inos))
	asked = make([]bool, len(inos))
	var wants []rights.Want
	place := map[fabric.Ino]int{}
	catalogued := s.snapshots.Contents(ctx, s.parts.Hub.Resolver(), inos)
	for i, ino := range inos {
		if c, ok := catalogued[i]; ok {
			contents[i] = c
		} else if state, ok := s.parts.Meta.Published(ino); ok {
			contents[i] = state.Content
		} else {
			asked[i] = true
		}
		if _, ok := place[ino]; asked[i] && !ok {
			place[ino] = len(wants)
			wants = append(wants, rights.Want{Ino: ino, Right: rights.R})
		}
	}
	states, err := s.parts.Hub.Resolver().AcquireAll(ctx, wants)
	if err != nil {
		return nil, nil, err
	}
	for i, ino := range inos {
		if asked[i] {
			contents[i] = states[place[ino]].Content
		}
	}
	return contents, asked, nil
}

// WalkQuietly follows a path without fetching any content, and without checking permissions.
func (s *Spoke) WalkQuietly(ctx context.Context, dir fabric.Ino, names []string) (fabric.Attr, error) {
	r := s.resolverAt(ctx, dir)
	a, err := r.Stat(ctx, dir)
	for ; err == nil && len(names) > 0; names = names[1:] {
		if code := fabric.CheckName(names[0]); code != fabric.OK {
			return a, code
		}
		a, err = r.Lookup(ctx, a.Ino, names[0], 0)
	}
	return a, err
}

// Probe reports whether the node can read one byte of a file's published content without the hub, and whether that byte
// is pinned. It fetches nothing, and so takes no right away from a writer. The content's Root is zero if it is inline.
func (s *Spoke) Probe(ino fabric.Ino, c namespace.Content, off int64) (cached, pinned bool) {
	if c.Root.IsZero() {
		return s.parts.Meta.Readable(ino), false
	}
	refs, ok := s.content.LocalRefs(&c, off, 1, nil)
	if !ok || len(refs) == 0 { // the manifest is not cached, or the byte is in a hole
		return ok, false
	}
	state := s.cache.State(refs[0])
	return state.Presence == cache.Resident, state.Presence == cache.Resident && state.Pinned
}
