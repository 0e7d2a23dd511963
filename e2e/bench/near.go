package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// near is what is measured beside the hub: a spoke reached over no link, and the local file system.
type near struct {
	*bench
	n     *process
	local mounted
	fuse  mounted
	// Mounts of a read-only portal, in each mode.
	fixed, noOpen, passthrough, stream mounted
	nfs                                *nfsReader
	s3                                 *object
	reads                              *table
	// A second spoke, which splices.
	splicing  *process
	spliceNFS *nfsReader
	spliceS3  *object
}

// nearby measures warm and cold reads through each front end, at a spoke beside the hub.
func (b *bench) nearby(ctx context.Context) error {
	n, err := b.spoke(ctx, b.home)
	if err != nil {
		return err
	}
	w := &near{bench: b, n: n, local: mounted{b.local, 1 << 20, ""}, fuse: mounted{b.mount(n), 1 << 20, n.data},
		s3: newObject(b.home, n.endpoints["s3"], portal, b.key.Access, b.key.Secret),
		reads: &table{
			title: "Reads at a spoke beside the hub, and of the local file system", heads: []string{"what", "local", "spokefs", "ratio"},
		}}
	if err := w.readOnly(ctx); err != nil {
		return err
	}
	if w.nfs, err = dialNFS(ctx, b.home, n.endpoints["nfs"], n.endpoints["nfs"], "/"+portal, readers); err != nil {
		return err
	}
	defer w.nfs.close()
	defer w.s3.idle()
	b.report.tables = append(b.report.tables, w.reads)
	for _, step := range []func(context.Context) error{w.cold, w.warm, w.quiet, w.rclone, w.streams, w.epochs, w.servers, w.latencies} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	w.s3.idle()
	return errors.Join(b.resident(n, "the reads beside the hub"), b.retire(n))
}

// servers compares NFS and S3 with other servers, by default and with the option splice.
func (w *near) servers(ctx context.Context) (err error) {
	if w.splicing, err = w.spoke(ctx, w.home, "splice = true"); err != nil {
		return err
	}
	n := w.splicing
	if _, err := readAll(ctx, mounted{dir: w.mount(n), size: 1 << 20}, append(w.data.quarter(), &w.data.shards[0]), readers); err != nil {
		return err
	}
	if w.spliceNFS, err = dialNFS(ctx, w.home, n.endpoints["nfs"], n.endpoints["nfs"], "/"+portal, readers); err != nil {
		return err
	}
	w.spliceS3 = newObject(w.home, n.endpoints["s3"], portal, w.key.Access, w.key.Secret)
	if err = w.pipelines(ctx); err == nil {
		err = w.objects(ctx)
	}
	w.spliceNFS.close()
	w.spliceS3.idle()
	return errors.Join(err, w.retire(n))
}

// withSplice names the second spoke in tables.
const withSplice = "spokefs with splice"

// readOnly mounts a read-only portal, as training data has, in each mode.
func (w *near) readOnly(ctx context.Context) error {
	const name = portal + "-ro"
	if err := w.hub.admin.SetPortal(ctx, system.Portal{Name: name, Namespace: portal, Path: "/", ReadOnly: true}); err != nil {
		return err
	}
	modes := []admin.Mount{{}, {NoOpen: true}, {Passthrough: 2 * max(bytesOf(refs(w.data.shards)), 8<<20)}, {Stream: true}}
	for i, m := range []*mounted{&w.fixed, &w.noOpen, &w.passthrough, &w.stream} {
		*m = mounted{fmt.Sprint(w.mount(w.n), "-ro", i), 1 << 20, w.n.data}
		modes[i].Portal, modes[i].Dir = name, m.dir
		err := w.n.admin.Mount(ctx, modes[i])
		for fabric.CodeOf(err) == fabric.NotExist { // the spoke sees new portals in a moment
			time.Sleep(100 * time.Millisecond)
			err = w.n.admin.Mount(ctx, modes[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readers is the number of concurrent readers, except in warm-small-files.
const readers = 16

// cold reads each third of the small files, and one shard each, by another front end; what is cold for
// the local file system is what the page cache does not have.
func (w *near) cold(ctx context.Context) error {
	w.say("cold reads")
	small := refs(w.data.small)
	for i, c := range []struct {
		name string
		r    reader
	}{{"FUSE", w.fuse}, {"NFS", w.nfs}, {"S3", w.s3}} {
		part := small[i*len(small)/3 : (i+1)*len(small)/3]
		if err := w.against(ctx, c.name+", small files, cold", c.r, part, readers, pass.rate, "files/s"); err != nil {
			return err
		}
		if i < len(w.data.shards) {
			if err := w.against(ctx, c.name+", one shard, cold", c.r, refs(w.data.shards)[i:i+1], 1, pass.mb, "MB/s"); err != nil {
				return err
			}
		}
	}
	return nil
}

// against reads files once from the local file system, its pages dropped, and once by a front end.
func (w *near) against(ctx context.Context, what string, r reader, files []*file, workers int, rate func(pass) float64, unit string) error {
	if err := forget(w.local, files); err != nil {
		return err
	}
	l, err := readAll(ctx, w.local, files, workers)
	if err != nil {
		return err
	}
	s, err := readAll(ctx, r, files, workers)
	if err != nil {
		return err
	}
	w.row(what, rate(l), rate(s), unit)
	return nil
}

func (w *near) row(what string, local, ours float64, unit string) {
	w.reads.add(fmt.Sprintf("%s, %s", what, unit), number(local), number(ours), number(ours/local))
}

func names(dir string, files []*file) []string {
	out := make([]string, len(files))
	for i, f := range files {
		out[i] = mounted{dir: dir}.at(f)
	}
	return out
}

// warm reads everything once, so that all is in the spoke's cache.
func (w *near) warm(ctx context.Context) error {
	_, err := readAll(ctx, w.fuse, w.data.all(), readers)
	return err
}

// forget drops the pages of files in a folder or a mount, and of what the server keeps them in.
func forget(m mounted, files []*file) error {
	if err := drop(names(m.dir, files)); err != nil || m.cache == "" {
		return err
	}
	return filepath.WalkDir(m.cache, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			err = drop([]string{name})
		}
		if errors.Is(err, fs.ErrNotExist) { // the server has removed or renamed it meanwhile
			return nil
		}
		return err
	})
}

// rounds is how often things that are compared take turns; the median counts.
const rounds = 3

// compare reads files by the local file system and by a front end in turns.
func (w *near) compare(
	ctx context.Context, r reader, files []*file, workers int, dropped bool, rate func(pass) float64,
) (local, ours float64, err error) {
	return inTurns(ctx, w.local, r, files, workers, dropped, rate)
}

// inTurns returns the median rates of two readers.
func inTurns(
	ctx context.Context, a, b reader, files []*file, workers int, dropped bool, rate func(pass) float64,
) (rateA, rateB float64, err error) {
	var got [2][]float64
	for round := range rounds {
		for i, x := range []reader{a, b} {
			if dropped {
				if err := forget(x.(mounted), files); err != nil {
					return 0, 0, err
				}
			} else if round == 0 {
				if _, err := readAll(ctx, x, files, workers); err != nil { // makes it hot
					return 0, 0, err
				}
			}
			p, err := readAll(ctx, x, shuffledIf(files, workers > 1, uint64(round)), workers)
			if err != nil {
				return 0, 0, err
			}
			got[i] = append(got[i], rate(p))
		}
	}
	return median(got[0]), median(got[1]), nil
}

// warmRate fills the cache of a mount, and reads the files again with their pages dropped.
func warmRate(ctx context.Context, m mounted, files []*file, workers int, rate func(pass) float64) (float64, error) {
	if _, err := readAll(ctx, m, files, workers); err != nil {
		return 0, err
	}
	var got []float64
	for round := range uint64(rounds) {
		if err := forget(m, files); err != nil {
			return 0, err
		}
		p, err := readAll(ctx, m, shuffledIf(files, workers > 1, round), workers)
		if err != nil {
			return 0, err
		}
		got = append(got, rate(p))
	}
	return median(got), nil
}

func shuffledIf(files []*file, yes bool, epoch uint64) []*file {
	if !yes {
		return files
	}
	return shuffled(files, epoch)
}

func median(v []float64) float64 {
	s := slices.Sorted(slices.Values(v))
	return s[len(s)/2]
}

// quiet measures cached-read: reads of what is held and cached cost nothing upstream. A call costs bytes, so where
// there are no bytes there was no call.
func (w *near) quiet(ctx context.Context) error {
	shard := &w.data.shards[0]
	want, err := sums(ctx, w.bench.local, shard, 128<<10)
	if err != nil {
		return err
	}
	least, n := int64(1<<62), 0
	for range 8 { // renewals of the lease come every few seconds: one window at least has none
		before, err := w.n.wan(ctx)
		if err != nil {
			return err
		}
		for began := time.Now(); n == 0 || time.Since(began) < 200*time.Millisecond; n += len(want) {
			if err := w.nfs.stream(shard, 128<<10, 16, want); err != nil {
				return err
			}
		}
		after, err := w.n.wan(ctx)
		if err != nil {
			return err
		}
		least = min(least, after-before)
	}
	w.report.figure(figure{id: cachedRead, what: "read, leased and cached", conditions: []condition{
		{what: fmt.Sprintf("WAN bytes of hub calls and chunks, over %d reads by NFS", n),
			value: float64(least), unit: "bytes", target: 0, most: true},
		{what: "a lookup, a stat and a read of 128 KiB, below the front end", value: w.allocs, unit: "allocs", target: 0, most: true},
	}})
	return nil
}

// streams measures warm-fuse-read, and the same by S3.
func (w *near) streams(ctx context.Context) error {
	w.say("streams")
	shards := refs(w.data.shards)
	l, f, err := w.compare(ctx, w.fuse, shards, 1, true, pass.mb)
	if err != nil {
		return err
	}
	w.row("FUSE, shards in sequence, warm, pages dropped", l, f, "MB/s")
	if _, err := readAll(ctx, w.passthrough, shards, 1); err != nil { // makes the copies
		return err
	}
	local, direct, err := w.compare(ctx, w.passthrough, shards, 1, true, pass.mb)
	if err != nil {
		return err
	}
	w.row("FUSE with passthrough, the same", local, direct, "MB/s")
	streamLocal, streamed, err := w.compare(ctx, w.stream, shards, 1, true, pass.mb)
	if err != nil {
		return err
	}
	w.row("FUSE with stream, the same", streamLocal, streamed, "MB/s")
	inMemory := func(m mounted) mounted { return mounted{dir: m.dir, size: m.size} } // the spoke's cache keeps its pages
	withStream, byDefault, err := inTurns(ctx, inMemory(w.stream), inMemory(w.fuse), shards, min(4, len(shards)), true, pass.mb)
	if err != nil {
		return err
	}
	w.reads.add("FUSE, up to four shards at once from the spoke's page cache, MB/s", "", number(byDefault), "")
	w.reads.add("the same with stream", "", number(withStream), "")
	w.report.figure(figure{id: warmFUSERead, what: "warm FUSE sequential read, page cache dropped for both", conditions: []condition{
		{what: "against the local file system, with passthrough", value: direct / local, unit: "ratio", target: 0.9},
		{what: "the same with stream", value: streamed / streamLocal, unit: "ratio", target: 0.9},
		{what: "the same in the default mode", value: f / l, unit: "ratio", target: 0.9},
		versus("rclone mount, in the default mode", f, w.rcloneMB, 2),
		{what: "stream against the default mode, from the spoke's page cache", value: withStream / byDefault, unit: "ratio", target: 2},
	}})
	for _, x := range []struct {
		name string
		r    reader
	}{{"FUSE", w.fuse}, {"FUSE with stream", w.stream}, {"S3", w.s3}} {
		l, s, err := w.compare(ctx, x.r, shards, 1, false, pass.mb)
		if err != nil {
			return err
		}
		w.row(x.name+", shards in sequence, hot", l, s, "MB/s")
	}
	return nil
}

// epochs measures warm-small-files and hot-small-files, and small files by the other front ends.
func (w *near) epochs(ctx context.Context) error {
	w.say("small files")
	small := refs(w.data.small)
	const eight = 8
	var peers []condition
	warm := figure{id: warmSmallFiles, what: "warm small files over FUSE, 8 readers, page cache dropped for both"}
	hot := figure{id: hotSmallFiles, what: "small files in the page cache over FUSE, 8 readers"}
	for _, x := range []struct {
		name      string
		r         mounted
		warm, hot float64 // targets
	}{
		{"read-only portal with no-open", w.noOpen, 0.9, 0.9},
		{"read-only portal", w.fixed, 0.9, 0.9}, {"read-write portal", w.fuse, 0.8, 0.4},
	} {
		l, f, err := w.compare(ctx, x.r, small, eight, true, pass.rate)
		if err != nil {
			return err
		}
		if x.r == w.fuse {
			peers = []condition{versus("JuiceFS, "+x.name, f, w.juice.near, 3), versus("rclone mount, "+x.name, f, w.rcloneFiles, 6)}
		}
		w.row("FUSE, "+x.name+", small files, 8 readers, warm, pages dropped", l, f, "files/s")
		warm.conditions = append(warm.conditions, condition{
			what: "against the local file system, " + x.name, value: f / l, unit: "ratio", target: x.warm,
		})
		if l, f, err = w.compare(ctx, x.r, small, eight, false, pass.rate); err != nil {
			return err
		}
		w.row("the same, hot", l, f, "files/s")
		hot.conditions = append(hot.conditions, condition{
			what: "against the local file system, " + x.name, value: f / l, unit: "ratio", target: x.hot,
		})
	}
	warm.conditions = append(warm.conditions, peers...)
	w.report.figure(warm)
	w.report.figure(hot)
	for _, x := range []struct {
		name string
		r    reader
	}{{"NFS", w.nfs}, {"S3", w.s3}} {
		l, s, err := w.compare(ctx, x.r, small, readers, false, pass.rate)
		if err != nil {
			return err
		}
		w.row(x.name+", small files, 16 readers, hot", l, s, "files/s")
	}
	return nil
}
