package maintenance

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// AccessAuditDir follows a namespace's prefix in the keys of its access audit, which a Report leaves out.
const AccessAuditDir = "/access/"

// Report accounts for every byte of a namespace in the bucket.
type Report struct {
	Packs [collect.Finish + 1]Tally // indexed by collect.Fate
	// Unknown counts objects under the namespace's prefix that are not registered.
	Unknown Tally
	// Keys lists some of the unknown objects, and Missing some of the live packs that the bucket lacks, at most 100
	// each.
	Keys, Missing []string
	MissingPacks  int
}

// maxNamed limits the keys or paths in a report.
const maxNamed = 100

// Tally is a number of objects, their size, and the bytes of live blobs in them.
type Tally struct {
	Objects     int
	Bytes, Live int64
}

func (s *Tally) add(bytes, live int64) {
	s.Objects++
	s.Bytes += bytes
	s.Live += live
}

// Report shows what a collection would do now, without changing anything. It lists the bucket.
func (c *Collector) Report(ctx context.Context) (*Report, error) {
	end, err := c.begin(&c.inspecting)
	if err != nil {
		return nil, err
	}
	defer end()
	m := collect.NewMarker(c.marks)
	defer collect.ForReport.Clear(c.marks)
	if err := c.markRoots(ctx, collect.ForReport, abortMarking); err != nil {
		return nil, err
	}
	var uses *packUses
	c.view(func(v kv.View) { uses = c.countUses(usesOfReport, m, v) })
	defer uses.clear()
	r := &Report{}
	var listed []storage.Object
	for o, err := range c.deps.Bucket.List(ctx, c.deps.Prefix+"/", "") {
		if err != nil {
			return nil, err
		}
		if !strings.HasPrefix(o.Key, c.deps.Prefix+AccessAuditDir) {
			listed = append(listed, o)
		}
		if len(listed) == reportBatch {
			c.judgeListed(r, listed, uses)
			listed = listed[:0]
		}
	}
	c.judgeListed(r, listed, uses)
	c.view(func(v kv.View) {
		for p := range namespace.Packs(v) {
			if p.State >= namespace.PackWhole && p.State < namespace.PackCondemned && uses.get(p.Number).Live > 0 {
				r.MissingPacks++
				if len(r.Missing) < maxNamed {
					r.Missing = append(r.Missing, p.Key)
				}
			}
		}
	})
	return r, nil
}

// reportBatch is how many objects of the bucket's listing a report holds.
const reportBatch = 1000

// judgeListed adds objects to a report, and removes their packs from uses. Its view is newer than their listing, so every
// pack among them is registered.
func (c *Collector) judgeListed(r *Report, objects []storage.Object, uses *packUses) {
	c.view(func(v kv.View) {
		rules := c.rules(v)
		next := namespace.GetCollection(v)
		next.Gen++ // packs are judged as the next collection would judge them
		for _, o := range objects {
			p, ok := namespace.FindPack(v, o.Key)
			if !ok {
				r.Unknown.add(o.Size, 0)
				if len(r.Keys) < maxNamed {
					r.Keys = append(r.Keys, o.Key)
				}
				continue
			}
			u := uses.get(p.Number)
			uses.forget(p.Number)
			r.Packs[collect.Judge(rules, next, c.now(), &p, u)].add(o.Size, u.LiveBytes)
		}
	})
}

// Undelete returns condemned packs to use. Without keys it restores all of them, and the manifest nodes that were found
// to be garbage with them. It returns NotExist if a key is not that of a condemned pack, which includes one already
// being deleted.
func (c *Collector) Undelete(ctx context.Context, keys []string) (restored int, err error) {
	end, err := c.begin(&c.collecting)
	if err != nil {
		return 0, err
	}
	defer end()
	all := len(keys) == 0
	var missing []string
	var packs []uint64
	c.view(func(v kv.View) {
		for _, k := range keys {
			p, ok := namespace.FindPack(v, k)
			if !ok || p.State != namespace.PackCondemned {
				missing = append(missing, k)
			}
			packs = append(packs, p.Number)
		}
		if all {
			for p := range namespace.Packs(v) {
				if p.State == namespace.PackCondemned {
					packs = append(packs, p.Number)
				}
			}
		}
	})
	if len(missing) > 0 {
		why := fmt.Errorf("%q are not among the packs that await deletion; give keys as they are in the bucket, or none for all", missing)
		return 0, &fabric.Error{Op: "undelete", Code: fabric.NotExist, Err: why}
	}
	for part := range slices.Chunk(packs, c.cfg.Batch) {
		if _, err := c.propose(ctx, &namespace.RestorePacks{Packs: part}); err != nil {
			return restored, err
		}
		restored += len(part)
	}
	if all {
		_, err = c.propose(ctx, &namespace.RestorePacks{All: true})
	}
	return restored, err
}
