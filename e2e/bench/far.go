package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// The links that the figures name.
const (
	shortRTT = 40 * time.Millisecond
	longRTT  = 150 * time.Millisecond
)

// distant runs the benchmarks that cross a link: first-copy, edited-copy, cold-first-byte and remote-small-files.
func (b *bench) distant(ctx context.Context) error {
	first := figure{id: firstCopy, what: "first copy over the WAN, FUSE, 16 readers in the order of the listing"}
	edited := figure{id: editedCopy, what: "second, edited version over the WAN, as a tree of its own"}
	latency := figure{id: coldFirstByte, what: "cold first byte at 40 ms RTT, one path component"}
	epochs := figure{
		id: remoteSmallFiles, what: "the second epoch of warm-small-files with the hub 40 ms away",
		conditions: []condition{{what: "against a spoke beside the hub", unit: "ratio", target: 0.95}},
	}
	if b.unlinked != nil {
		first.conditions = []condition{{what: "bytes against unique compressed chunks", unit: "ratio", target: 1.03, most: true}}
		edited.conditions = []condition{{what: "bytes against new unique compressed chunks", unit: "ratio", target: 1.1, most: true}}
		latency.conditions = []condition{{what: "names leased", unit: "ms", target: 55, most: true}}
		for _, f := range []figure{first, edited, latency, epochs} {
			f.conditions[0].absent = b.unlinked.Error()
			b.report.figure(f)
		}
		return nil
	}
	part, err := b.treeOf(ctx, b.data.part())
	if err != nil {
		return err
	}
	bound := newBound()
	least, err := bound.add(b.local, part)
	if err != nil {
		return err
	}
	t := &table{title: fmt.Sprintf("Over a link of IP packets, %d Mbit/s (%d files, %.0f MB; congestion control %s)",
		b.cfg.Mbit, len(part), float64(bytesOf(part))/1e6, congestion()),
		heads: []string{"what", "seconds", "MB over the WAN", "bound, MB", "link busy", "packets dropped"}}
	b.report.tables = append(b.report.tables, t)
	var far *process
	for _, rtt := range []time.Duration{longRTT, shortRTT} {
		b.say("first copy at %v", rtt)
		if _, err := b.link.set(shaped(rtt, b.cfg.Mbit)); err != nil {
			return err
		}
		if far != nil {
			if err := b.retire(far); err != nil {
				return err
			}
		}
		if far, err = b.spoke(ctx, b.far); err != nil {
			return err
		}
		c, err := b.copy(ctx, far, firstTree, part)
		if err == nil {
			err = b.resident(far, fmt.Sprintf("first-copy, %v RTT", rtt))
		}
		if err != nil {
			return err
		}
		t.add(fmt.Sprintf("first copy, %v RTT", rtt), c.cells(least)...)
		first.conditions = append(first.conditions,
			condition{
				what:  fmt.Sprintf("bytes against unique compressed chunks, %v RTT", rtt),
				value: c.mb / (float64(least) / 1e6), unit: "ratio", target: 1.03, most: true,
			},
			condition{what: fmt.Sprintf("link busy, %v RTT", rtt), value: c.busy, unit: "busy", target: 0.95})
	}
	b.report.figure(first)
	if err := b.second(ctx, far, bound, part, t, &edited); err != nil {
		return err
	}
	if err := errors.Join(b.farEpochs(ctx, far, epochs), b.retire(far)); err != nil {
		return err
	}
	return b.firstBytes(ctx, &latency)
}

// treeOf loads copies of files as a tree of their own. Among the other files, prefetch would also fetch those that the
// benchmark never reads.
func (b *bench) treeOf(ctx context.Context, files []*file) (tree []*file, err error) {
	for _, f := range files {
		twin := *f
		twin.path = path.Join(firstTree, f.path)
		name := filepath.Join(b.local, filepath.FromSlash(twin.path))
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.Link(mounted{dir: b.local}.at(f), name)); err != nil {
			return nil, err
		}
		tree = append(tree, &twin)
	}
	_, err = b.load(ctx, tree)
	return tree, err
}

// farEpochs measures remote-small-files: shuffled epochs over the small files that crossed the link, there and at a spoke
// beside the hub in turns, pages dropped. The first of each does not count. They are many, since
// the difference to be told is smaller than that of two epochs at one spoke.
func (b *bench) farEpochs(ctx context.Context, far *process, epochs figure) error {
	b.say("epochs, far and near")
	near, err := b.spoke(ctx, b.home)
	if err != nil {
		return err
	}
	small := b.data.quarter()
	var rates [2][]float64
	for round := range uint64(1 + 3*rounds) {
		for i, n := range []*process{far, near} {
			m := mounted{b.mount(n), 1 << 20, n.data}
			if err := forget(m, small); err != nil {
				return err
			}
			p, err := readAll(ctx, m, shuffled(small, round), 8)
			if err != nil {
				return err
			}
			rates[i] = append(rates[i], p.rate())
		}
	}
	rate := median(rates[0][1:])
	epochs.conditions[0].value = rate / median(rates[1][1:])
	epochs.conditions = append(epochs.conditions, versus("JuiceFS as far away", rate, b.juice.far, 50),
		versus("rclone mount beside its store, as for warm-small-files", rate, b.rcloneFiles, 5))
	b.report.figure(epochs)
	return b.retire(near)
}

// copied is what a copy over the link took.
type copied struct {
	seconds float64
	mb      float64 // 1e6 bytes, both ways, TLS included
	busy    float64 // share of the time that the way to the spoke was sending
	dropped int64
}

func (c copied) cells(least int64) []string {
	return []string{number(c.seconds), number(c.mb), number(float64(least) / 1e6),
		fmt.Sprintf("%.0f %%", 100*c.busy), fmt.Sprint(c.dropped)}
}

// busyPeriod is how often the log of a copy gives the share of the link that was busy.
const busyPeriod = 300 * time.Millisecond

// copy lists a tree at a spoke and reads its files in that order, as rsync does.
func (b *bench) copy(ctx context.Context, at *process, tree string, files []*file) (c copied, err error) {
	buffers := newReadBuffers(files, readers)
	bytes, err := at.wan(ctx)
	if err != nil {
		return c, err
	}
	before, err := b.link.carried()
	if err != nil {
		return c, err
	}
	began, stop := time.Now(), b.link.sample(b.cfg.Mbit, busyPeriod)
	var listed time.Duration
	defer func() { b.say("listed in %.2f s; percent busy per %v: %v", listed.Seconds(), busyPeriod, stop()) }()
	mnt := b.mount(at)
	if err := filepath.WalkDir(filepath.Join(mnt, tree), func(_ string, _ fs.DirEntry, err error) error { return err }); err != nil {
		return c, err
	}
	listed = time.Since(began)
	if _, err := buffers.readAll(ctx, mounted{dir: mnt, size: 1 << 20}, files); err != nil {
		return c, err
	}
	c.seconds = time.Since(began).Seconds()
	after, err := b.link.carried()
	if err != nil {
		return c, err
	}
	total, err := at.wan(ctx)
	c.mb = float64(total-bytes) / 1e6
	c.busy = float64(after.down-before.down) / (float64(b.cfg.Mbit) * 1e6 / 8 * c.seconds)
	c.dropped = after.dropped - before.dropped
	return c, err
}

// second writes the edited version at the hub and reads it at the spoke that has the first.
func (b *bench) second(ctx context.Context, far *process, bound *bound, part []*file, t *table, edited *figure) error {
	b.say("second version")
	v2, err := edit(b.local, part, 2)
	if err != nil {
		return err
	}
	least, err := bound.add(b.local, v2)
	if err != nil {
		return err
	}
	if _, err := b.load(ctx, v2); err != nil {
		return err
	}
	c, err := b.copy(ctx, far, secondTree, v2)
	if err != nil {
		return err
	}
	t.add(fmt.Sprintf("second version, %v RTT", shortRTT), c.cells(least)...)
	edited.conditions = []condition{{what: "bytes against new unique compressed chunks",
		value: c.mb / (float64(least) / 1e6), unit: "ratio", target: 1.1, most: true}}
	b.report.figure(*edited)
	return nil
}

// firstBytes measures cold-first-byte: at new spokes, one after the other, files of the root and a key of S3. The very first
// file pays for new connections (TCP begins slowly) and is told apart: cold is a file whose name and
// bytes are unknown at a spoke that is at work.
func (b *bench) firstBytes(ctx context.Context, latency *figure) error {
	b.say("first bytes")
	spokes := min(b.cfg.Spokes, 5)
	var fresh, cold, leased, keys []float64
	for i := range spokes {
		n, err := b.spoke(ctx, b.far)
		if err != nil {
			return err
		}
		mnt := b.mount(n)
		if _, err := os.Stat(mnt); err != nil { // a mount returns before the hub has answered for its root
			return err
		}
		ms, err := firstByte(mnt, &b.data.first[i])
		if err != nil {
			return err
		}
		fresh = append(fresh, ms)
		others := refs(b.data.small[:16])
		if _, err := readAll(ctx, mounted{dir: mnt, size: 1 << 20}, others, 4); err != nil {
			return err
		}
		if ms, err = firstByte(mnt, &b.data.first[15+i]); err != nil {
			return err
		}
		cold = append(cold, ms)
		o := newObject(b.far, n.endpoints["s3"], portal, b.key.Access, b.key.Secret)
		if _, err := o.read(ctx, &b.data.first[i], make([]byte, smallMean+1)); err != nil { // connects
			return err
		}
		f := &b.data.small[len(b.data.small)-1-i]
		buf := make([]byte, f.size+1)
		asked := time.Now()
		k, err := o.ranged(ctx, f, 0, buf[:min(4096, f.size)])
		keys = append(keys, milliseconds(asked))
		if err != nil || k == 0 {
			return fmt.Errorf("%s: %d bytes: %w", f.path, k, err)
		}
		entries, err := os.ReadDir(mnt)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if _, err := e.Info(); err != nil {
				return err
			}
		}
		for j := range 2 { // more in a row would be fetched ahead
			ms, err := firstByte(mnt, &b.data.first[5+5*j+i])
			if err != nil {
				return err
			}
			leased = append(leased, ms)
		}
		o.idle()
		if err := b.retire(n); err != nil {
			return err
		}
	}
	t := &table{title: fmt.Sprintf("First bytes at %v RTT, medians of %d spokes", shortRTT, spokes), heads: []string{"what", "ms"}}
	b.report.tables = append(b.report.tables, t)
	t.add("a new spoke's first file", number(median(fresh)))
	rtt := float64(shortRTT.Milliseconds())
	latency.conditions = []condition{
		{what: "names leased, median", value: median(leased), unit: "ms", target: rtt + 15, most: true},
		{what: "wholly cold, median", value: median(cold), unit: "ms", target: 2*rtt + 15, most: true},
		{what: "S3 key of three components, cold, median", value: median(keys), unit: "ms", target: 2*rtt + 15, most: true},
	}
	b.report.figure(*latency)
	return nil
}

func milliseconds(since time.Time) float64 {
	return float64(time.Since(since)) / float64(time.Millisecond)
}

// firstByte opens a file and reads its first page.
func firstByte(dir string, f *file) (ms float64, err error) {
	var page [4096]byte
	asked := time.Now()
	fd, err := open(mounted{dir: dir}.at(f))
	if err != nil {
		return 0, err
	}
	n, err := again(func() (int, error) { return unix.Read(fd, page[:]) })
	ms = milliseconds(asked)
	unix.Close(fd)
	if err != nil {
		return ms, err
	}
	if want := f.content()[:n]; n != len(page) || !slices.Equal(page[:], want) {
		return ms, fmt.Errorf("%s: its first %d bytes are not those written", f.path, n)
	}
	return ms, nil
}

// congestion is the TCP congestion control of new connections.
func congestion() string {
	p, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	if err != nil {
		return "unknown"
	}
	return string(p[:len(p)-1])
}
