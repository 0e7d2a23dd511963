package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/pack"
)

// Finding is one problem that a check found.
type Finding struct {
	Ino      fabric.Ino // 0 if it concerns no inode
	What     string
	Repaired string // what was done about it, if anything
}

// TreeProblems checks the records against each other in bounded memory.
func (c *Collector) TreeProblems() ([]namespace.Problem, error) {
	end, err := c.begin(&c.inspecting)
	if err != nil {
		return nil, err
	}
	defer end()
	v, done := c.deps.State.View()
	defer done()
	return namespace.CheckWith(v, c.marks), nil
}

// packCheck is one comparison of the index with the packs.
type packCheck struct {
	c     *Collector
	v     kv.View
	marks *collect.Marker
	uses  *packUses
}

// checkers is how many packs' indexes are read at once.
const checkers = 16

// CheckPacks compares the hub's index with the index at the end of each pack (one GET each), and checks that it has
// every blob that files reference. It reads no chunks; scrub does that. With repair, which needs the leader, the live
// and intact blobs of a pack that differs are copied into a new pack.
func (c *Collector) CheckPacks(ctx context.Context, repair bool) (found []Finding, err error) {
	end, err := c.begin(&c.inspecting)
	if err != nil {
		return nil, err
	}
	defer end()
	v, done := c.deps.State.View()
	defer done()
	k := packCheck{c: c, v: v, marks: collect.NewMarker(c.marks)}
	defer collect.ForReport.Clear(c.marks)
	found, err = k.mark(ctx)
	if err != nil {
		return found, err
	}
	k.uses = c.countUses(usesOfReport, k.marks, v)
	defer k.uses.clear()
	found = append(found, k.checkIndex()...)
	for part := range packBatches(v, checkers, func(*namespace.Pack) bool { return true }) {
		wrong, err := k.compare(ctx, part)
		if err != nil {
			return found, err
		}
		for i, p := range part {
			if wrong[i] == "" {
				continue
			}
			f := Finding{What: fmt.Sprintf("pack %s: %s", p.Key, wrong[i])}
			if repair {
				f.Repaired, err = k.replace(ctx, p)
			}
			found = append(found, f)
			if err != nil {
				return found, err
			}
		}
	}
	return found, nil
}

// mark finds the live blobs, and reports the manifest nodes that cannot be read.
func (k *packCheck) mark(ctx context.Context) (found []Finding, err error) {
	unread, first := 0, error(nil)
	var mu sync.Mutex
	err = k.c.mark(ctx, collect.ForReport, namespace.Roots(k.v), func(err error) error {
		mu.Lock()
		defer mu.Unlock()
		unread, first = unread+1, cmp.Or(first, err)
		return unlessDamaged(err)
	})
	if err != nil {
		return nil, err
	}
	if unread > 0 {
		found = append(found, Finding{What: fmt.Sprintf("%d manifest nodes cannot be read; first error: %v", unread, first)})
	}
	return found, nil
}

// checkIndex reports the live blobs that the index lacks, or has in packs that are out of use.
func (k *packCheck) checkIndex() (found []Finding) {
	lacking := k.marks.Len()
	for number := range k.uses.numbers() {
		live := k.uses.get(number).Live
		lacking -= live
		if p, ok := namespace.GetPack(k.v, number); !ok || p.State >= namespace.PackCondemned && live > 0 {
			found = append(found,
				Finding{What: fmt.Sprintf("pack %d %s is in use, but condemned or unknown: see undelete-pack", number, p.Key)})
		}
	}
	if lacking > 0 {
		found = append(found, Finding{What: fmt.Sprintf("files name %d blobs that are not in the index", lacking)})
	}
	return found
}

// compare returns what is wrong with each pack, or "".
func (k *packCheck) compare(ctx context.Context, packs []namespace.Pack) ([]string, error) {
	entries := make([][]pack.Entry, len(packs))
	errs := make([]error, len(packs))
	wrong := make([]string, len(packs))
	var wg sync.WaitGroup
	for i, p := range packs {
		if p.State >= namespace.PackWhole && p.State <= namespace.PackBad {
			wg.Go(func() { entries[i], errs[i] = pack.ReadIndex(ctx, k.c.deps.Bucket, p.Key, p.Size) })
		}
	}
	wg.Wait()
	for i, p := range packs {
		switch live := k.uses.get(p.Number).Live; {
		case unlessDamaged(errs[i]) != nil:
			return nil, errs[i]
		case live > 0 && (errs[i] != nil || p.State == namespace.PackBad):
			wrong[i] = fmt.Sprintf("%d blobs in use: %v", live, cmp.Or(errs[i], errors.New("it is marked as bad")))
		case entries[i] != nil:
			wrong[i] = k.differs(p, entries[i])
		}
	}
	return wrong, nil
}

func (k *packCheck) differs(p namespace.Pack, entries []pack.Entry) string {
	misplaced, unindexed := k.uses.get(p.Number).Live, 0
	for _, e := range entries {
		if !k.marks.Alive(namespace.SumOf(e.Ref)) {
			continue
		}
		l, ok := namespace.Locate(k.v, e.Ref)
		isSamePlace := l.Key == p.Key && l.Off == e.Off && l.Len == e.Len
		isSameEncoding := l.Kind == e.Kind && l.Form == e.Form
		if !ok {
			unindexed++
		} else if isSamePlace && isSameEncoding {
			misplaced--
		}
	}
	if misplaced+unindexed == 0 {
		return ""
	}
	return fmt.Sprintf("the index lacks %d of its live blobs and has a wrong location for %d", unindexed, misplaced)
}

// replace copies what it can of a pack and describes what it did, or returns "" if nothing was left to do.
func (k *packCheck) replace(ctx context.Context, p namespace.Pack) (did string, err error) {
	out := copier{packs: k.c.deps.Packs}
	if err := errors.Join(k.c.copyLive(ctx, k.marks, p, &out), out.flush(ctx)); err != nil {
		return "", err
	}
	if out.added > 0 {
		return fmt.Sprintf("copied %d blobs into a new pack", out.added), nil
	}
	k.c.view(func(v kv.View) {
		if now, _ := namespace.GetPack(v, p.Number); now.State == namespace.PackBad && p.State != now.State {
			did = "marked it as bad: spokes will be asked for its content"
		}
	})
	return did, nil
}
