package residency

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
)

const (
	largeSize             = 128 << 20
	smallFiles, smallSize = 500, 64 << 10
	syncs, syncSize       = 300, 4 << 10
)

// cpuTime returns the time that a process's threads have run.
func cpuTime(t testing.TB, n *harness.Node) (total time.Duration) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", n.PID()))
	must(t, err)
	for _, path := range threads {
		text, _ := os.ReadFile(path) // the thread may have ended
		ns, _, _ := strings.Cut(string(text), " ")
		d, _ := strconv.ParseInt(ns, 10, 64)
		total += time.Duration(d)
	}
	return total
}

// readFile reads a file through a mount, and drops it from the kernel's cache for the next time.
func readFile(t testing.TB, path string) {
	f, err := os.Open(path)
	must(t, err)
	defer f.Close()
	for buf := make([]byte, 1<<20); err == nil; {
		_, err = f.Read(buf)
	}
	if err != io.EOF {
		t.Fatal(err)
	}
	must(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
}

// awaitPublished waits until a node has nothing left to do.
func (w world) awaitPublished(n *harness.Node) {
	must(w.t, n.Admin.PublishWrites(w.t.Context(), "main"))
}

// BenchmarkEncryption has a node in the clear and an encrypted one take turns at each task. It prints the medians of the
// time and of the node's CPU time, and the medians of their ratios within a turn.
func BenchmarkEncryption(b *testing.B) {
	w := open(b)
	w.run("", "portal", "create", "main", "--namespace=main", "--no-root-squash", "--durable=spoke", "--audit=false")
	nodes := []*harness.Node{w.join("clear", "clear", ""), w.join("encrypted", "encrypted", encrypt)}
	readSmall := func(n *harness.Node) {
		for i := range smallFiles {
			readFile(b, filepath.Join(mountOf(n), fileName(fmt.Sprint("small", i))))
		}
	}
	for i := range smallFiles {
		w.publish(fmt.Sprint("small", i), smallSize)
	}
	for _, n := range nodes {
		readSmall(n)
	}
	var large string
	var fresh map[*harness.Node][]byte
	tasks := []struct {
		name string
		run  func(n *harness.Node)
	}{
		{"cold read of 128 MiB", func(n *harness.Node) { readFile(b, filepath.Join(mountOf(n), large)) }},
		{"read of 128 MiB from the node's cache", func(n *harness.Node) { readFile(b, filepath.Join(mountOf(n), large)) }},
		{"read of 500 files of 64 KiB from the node's cache", readSmall},
		{"write of 128 MiB, fsync and publish", func(n *harness.Node) {
			must(b, harness.FileOp{Kind: harness.Overwrite, Path: filepath.Base(n.Data()), Data: fresh[n], Sync: true}.Do(mountOf(n)).Err())
			w.awaitPublished(n)
		}},
		{"300 writes of 4 KiB, each with fsync", func(n *harness.Node) {
			f, err := os.Create(filepath.Join(mountOf(n), filepath.Base(n.Data())+".log"))
			must(b, err)
			defer f.Close()
			for piece := range slices.Chunk(fresh[n][:syncs*syncSize], syncSize) {
				_, err = f.Write(piece)
				must(b, err)
				must(b, f.Sync())
			}
		}},
	}
	wall, cpu := make([][2][]float64, len(tasks)), make([][2][]float64, len(tasks))
	for round := 0; b.Loop(); round++ {
		large, fresh = fmt.Sprint("large", round), map[*harness.Node][]byte{}
		must(b, w.Hub.Admin.Write(b.Context(), "main", "/"+large, bytes.NewReader(content(large, largeSize))))
		for i, n := range nodes {
			fresh[n] = content(fmt.Sprint(round, "-", i), largeSize)
		}
		for t, task := range tasks {
			for turn := range nodes {
				i := (turn + round) % len(nodes)
				before, began := cpuTime(b, nodes[i]), time.Now()
				task.run(nodes[i])
				wall[t][i] = append(wall[t][i], time.Since(began).Seconds())
				w.awaitPublished(nodes[i])
				cpu[t][i] = append(cpu[t][i], (cpuTime(b, nodes[i]) - before).Seconds())
			}
		}
	}
	for t, task := range tasks {
		b.Logf("%s: time %s; CPU %s", task.name, compare(wall[t]), compare(cpu[t]))
	}
}

func compare(seconds [2][]float64) string {
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	var ratios []float64
	for i, inClear := range seconds[0] {
		ratios = append(ratios, seconds[1][i]/inClear)
	}
	return fmt.Sprintf("%.0f ms in the clear, x%.2f encrypted (%.2f to %.2f)", 1000*median(seconds[0]), median(ratios), slices.Min(ratios), slices.Max(ratios))
}
