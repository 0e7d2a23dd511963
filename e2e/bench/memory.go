package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	spokeMiB    = 1024 // the memory setting of every spoke
	openStreams = 1000
)

// resident records a spoke's peak memory so far, for spoke-memory.
func (b *bench) resident(n *process, what string) error {
	p, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(string(p), "VmHWM:")
	var kib float64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return fmt.Errorf("the resident memory of %s: %w", n.name, err)
	}
	b.peaks = append(b.peaks, condition{what: what, value: kib / 1024 / spokeMiB, unit: "ratio", target: 1.2, most: true})
	return nil
}

// memory measures spoke-memory: what the steps before have noted, and a cold spoke at which many streams are open, each
// reading its own part of the shards.
func (b *bench) memory(ctx context.Context) error {
	b.say("%d streams", openStreams)
	n, err := b.spoke(ctx, b.home)
	if err != nil {
		return err
	}
	if err := b.manyStreams(ctx, mounted{dir: b.mount(n)}); err != nil {
		return err
	}
	if err := b.resident(n, fmt.Sprintf("%d open streams by FUSE, cold", openStreams)); err != nil {
		return err
	}
	b.report.figure(figure{
		id: spokeMemory, what: fmt.Sprintf("a spoke's peak resident memory against its setting of %d MiB", spokeMiB), conditions: b.peaks,
	})
	return b.retire(n)
}

func (b *bench) manyStreams(ctx context.Context, m mounted) error {
	shards := refs(b.data.shards)
	var fds [openStreams][2]int // at the spoke, and local
	for i := range fds {
		for j, at := range []mounted{m, {dir: b.local}} {
			fd, err := open(at.at(shards[i%len(shards)]))
			if err != nil {
				return err
			}
			defer unix.Close(fd)
			fds[i][j] = fd
		}
	}
	return each(ctx, openStreams, openStreams, func(_ context.Context, _, i int) error {
		f := shards[i%len(shards)]
		share := f.size / int64(openStreams/len(shards)+1)
		got, want := make([]byte, min(share, 128<<10)), make([]byte, min(share, 128<<10))
		for from, done := int64(i/len(shards))*share, int64(0); done < share; done += int64(len(got)) {
			n, err := b.pread(fds[i][0], got, from+done)
			k, localErr := b.pread(fds[i][1], want, from+done)
			if err != nil || localErr != nil || !bytes.Equal(got[:n], want[:k]) {
				return errors.Join(fmt.Errorf("%s at %d is not what was written", f.path, from+done), err, localErr)
			}
		}
		return nil
	})
}

// pread fills p, but at the end of the file. A signal cuts a read short that has been waiting for long.
func (b *bench) pread(fd int, p []byte, off int64) (n int, err error) {
	for k := 1; n < len(p) && k > 0 && err == nil; n += k {
		if k, err = again(func() (int, error) { return unix.Pread(fd, p[n:], off+int64(n)) }); n > 0 && k > 0 {
			b.say("a read at %d was cut short after %d bytes", off, n)
		}
	}
	return n, err
}
