package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"
)

// rangeReader fills buf from offset off of one file.
type rangeReader func(buf []byte, off int64) (int, error)

// latencies measures read-latency: single reads at random offsets of a file that the spoke has cached. FUSE reads use
// O_DIRECT, so that each reaches the spoke.
func (w *near) latencies(ctx context.Context) error {
	w.say("latencies")
	shard := &w.data.shards[0]
	fd, err := unix.Open(w.fuse.at(shard), unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	conn := <-w.nfs.idle
	defer func() { w.nfs.idle <- conn }()
	handle, err := conn.lookup(shard.path)
	if err != nil {
		return err
	}
	t := &table{title: "One warm read at a time, at random offsets", heads: []string{"what", "p50, ms", "p99, ms"}}
	w.report.tables = append(w.report.tables, t)
	fig := figure{id: readLatency, what: "median time of a warm read"}
	for _, size := range []int{4 << 10, 128 << 10} {
		want, err := sums(ctx, w.bench.local, shard, size)
		if err != nil {
			return err
		}
		for _, p := range []struct {
			name string
			read rangeReader
		}{
			{"FUSE with O_DIRECT", func(buf []byte, off int64) (int, error) {
				return again(func() (int, error) { return unix.Pread(fd, buf, off) })
			}},
			{"NFS", func(buf []byte, off int64) (int, error) {
				_, sendErr := conn.sendRead(handle, off, len(buf))
				_, n, _, err := conn.takeRead(buf)
				return n, errors.Join(sendErr, err)
			}},
			{"S3", func(buf []byte, off int64) (int, error) { return w.s3.ranged(ctx, shard, off, buf) }},
		} {
			what := fmt.Sprintf("%s, %d KiB", p.name, size>>10)
			times, err := timeReads(p.read, size, want, w.cfg.Least/3)
			if err != nil {
				return fmt.Errorf("%s: %w", what, err)
			}
			t.add(what, number(percentile(times, 0.5)), number(percentile(times, 0.99)))
			fig.conditions = append(fig.conditions, condition{what: what, value: percentile(times, 0.5), unit: "ms", target: 1, most: true})
		}
	}
	w.report.figure(fig)
	return nil
}

// timeReads reads random pieces for a while, verifies them, and returns the time of each in milliseconds.
func timeReads(read rangeReader, size int, want []uint64, least time.Duration) (times []float64, err error) {
	buf, r := make([]byte, size), rand.New(rand.NewPCG(uint64(size), 8))
	for began := time.Now(); len(times) == 0 || time.Since(began) < least; {
		piece := r.IntN(len(want))
		asked := time.Now()
		n, err := read(buf, int64(piece)*int64(size))
		times = append(times, milliseconds(asked))
		if err != nil || xxh3.Hash(buf[:n]) != want[piece] {
			return nil, errors.Join(fmt.Errorf("piece %d is not what was written", piece), err)
		}
	}
	return times, nil
}
