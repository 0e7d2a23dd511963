package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/harness"
)

// register is a value that all sites write durably and read.
type register struct {
	name  string
	write func(path string, v int64) error
	read  func(path string) (int64, error)
}

var registers = []register{
	fileRegister("page", 512, os.O_RDONLY),   // inline, and read through the kernel's cache
	fileRegister("chunk", 20_000, os.O_RDWR), // in the bucket, and read past it, in one request
	{"name", writeLink, readLink},
}

// torn is the value of content that nobody wrote.
const torn = -1

// fileRegister is a file that is overwritten in place.
func fileRegister(name string, size, readMode int) register {
	content := func(v int64) []byte { return bytes.Repeat(binary.BigEndian.AppendUint64(nil, uint64(v)), size/8) }
	write := func(path string, v int64) error { return writeSynced(path, os.O_CREATE, content(v)) }
	return register{name, write, func(path string) (int64, error) {
		f, err := os.OpenFile(path, readMode, 0)
		if err != nil {
			return 0, err
		}
		defer f.Close()
		p := make([]byte, size)
		_, err = f.Read(p)
		if v := int64(binary.BigEndian.Uint64(p)); bytes.Equal(p, content(v)) {
			return v, err
		}
		return torn, err
	}}
}

// writeLink replaces a symbolic link by a rename: a register of metadata alone.
func writeLink(path string, v int64) error {
	next := fmt.Sprint(path, ".", v)
	if err := errors.Join(os.Symlink(fmt.Sprint(v), next), os.Rename(next, path)); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func readLink(path string) (int64, error) {
	target, err := os.Readlink(path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(target, 10, 64)
}

// access is the input and output of an operation on a register.
type access struct {
	write bool
	value int64
}

var registerModel = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(state, in, _ any) (bool, any) {
		a := in.(access)
		return a.write || a.value == state, a.value
	},
}

// unknown is the end of a write that failed: it may take effect at any time, or never.
const unknown = math.MaxInt64

// load is clients at all sites, at work in one directory. They write and read registers, append to one log and
// write files of their own, all with fsync. Any call may fail; what was answered must be true.
type load struct {
	t       *testing.T
	job     *ownJob
	dirs    []string // the directory at each site
	began   time.Time
	values  atomic.Int64
	done    [][]*atomic.Int64 // operations that succeeded, by site and client
	stopped atomic.Bool
	clients sync.WaitGroup

	mu      sync.Mutex                       // guards what follows
	history map[string][]porcupine.Operation // by register; the client's id is the site
	records []int                            // that were acknowledged
	files   []int                            // that were acknowledged
	errs    []error
	longest map[string]time.Duration // by kind of operation
}

// pace is the time between a client's operations, on average.
const pace = 40 * time.Millisecond

func startLoad(t *testing.T, mounts []string, dir string) *load {
	l := &load{t: t, job: startOwnJob(t), began: time.Now(), history: map[string][]porcupine.Operation{},
		longest: map[string]time.Duration{}, done: make([][]*atomic.Int64, len(mounts))}
	for _, m := range mounts {
		l.dirs = append(l.dirs, filepath.Join(m, dir))
	}
	must(t, os.MkdirAll(filepath.Join(l.dirs[0], "files"), 0o755))
	for _, r := range registers {
		must(t, r.write(filepath.Join(l.dirs[0], r.name), 0))
	}
	t.Cleanup(func() { l.stopped.Store(true) })
	for site, dir := range l.dirs {
		for _, r := range registers {
			l.client(site, "write "+r.name, func() error { return l.access(site, r, true) })
			l.client(site, "read "+r.name, func() error { return l.access(site, r, false) })
		}
		l.client(site, "new file", l.numbered(&l.files, func(i int) error { return write(filepath.Join(dir, "files"), i) }))
		l.client(site, "append", l.numbered(&l.records, func(i int) error {
			return writeSynced(filepath.Join(dir, "log"), os.O_CREATE|os.O_APPEND, fmt.Appendln(nil, i))
		}))
	}
	return l
}

func (l *load) client(site int, what string, op func() error) {
	done := new(atomic.Int64)
	l.done[site] = append(l.done[site], done)
	l.clients.Go(func() {
		for !l.stopped.Load() {
			began := time.Now()
			err := op()
			l.mu.Lock()
			if l.longest[what] = max(l.longest[what], time.Since(began).Round(time.Millisecond)); err == nil {
				done.Add(1)
			} else {
				l.errs = append(l.errs, err)
			}
			l.mu.Unlock()
			if errors.Is(err, syscall.EIO) {
				l.job.restart()
			}
			time.Sleep(rand.N(2 * pace))
		}
	})
}

// numbered gives each write a new number, and notes those that were acknowledged.
func (l *load) numbered(acked *[]int, write func(i int) error) func() error {
	return func() error {
		i := int(l.values.Add(1))
		if err := write(i); err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		*acked = append(*acked, i)
		return nil
	}
}

func (l *load) access(site int, r register, write bool) (err error) {
	path, a := filepath.Join(l.dirs[site], r.name), access{write: write}
	op := porcupine.Operation{ClientId: site, Call: int64(time.Since(l.began)), Return: unknown}
	if write {
		a.value = l.values.Add(1)
		err = r.write(path, a.value)
	} else if a.value, err = r.read(path); err != nil {
		return err
	}
	if op.Input = a; err == nil {
		op.Return = int64(time.Since(l.began))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history[r.name] = append(l.history[r.name], op)
	return err
}

// progress waits until every client of some sites has had several more operations succeed.
func (l *load) progress(sites ...int) {
	l.t.Helper()
	want := map[*atomic.Int64]int64{}
	for _, site := range sites {
		for _, done := range l.done[site] {
			want[done] = done.Load() + 5
		}
	}
	harness.Eventually(l.t, "all clients go on", func() error {
		for _, site := range sites {
			if i := slices.IndexFunc(l.done[site], func(n *atomic.Int64) bool { return n.Load() < want[n] }); i >= 0 {
				errs := l.failures()
				return fmt.Errorf("client %d of site %d does not; the last errors: %v", i, site, errs[max(0, len(errs)-3):])
			}
		}
		return nil
	})
}

func (l *load) failures() []error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.errs
}

// check ends the load. Every site must show all that was acknowledged, and all histories be linearizable.
func (l *load) check() {
	l.stopped.Store(true)
	l.clients.Wait()
	for site, dir := range l.dirs {
		for _, r := range registers {
			must(l.t, l.access(site, r, false))
		}
		var readers errgroup.Group
		readers.SetLimit(16)
		for _, i := range l.files {
			readers.Go(func() error { return intact(filepath.Join(dir, "files"), i) })
		}
		must(l.t, readers.Wait())
		l.checkLog(filepath.Join(dir, "log"))
	}
	accesses := 0
	for name, ops := range l.history {
		ops = judged(ops)
		if accesses += len(ops); !porcupine.CheckOperations(registerModel, ops) {
			l.t.Errorf("%s is not linearizable; since %v:\n%s", name, l.began, tell(ops))
		}
	}
	l.t.Logf("%d accesses, %d files, %d records; %d calls failed; the longest: %v", accesses, len(l.files), len(l.records), len(l.errs), l.longest)
}

func (l *load) checkLog(path string) {
	log, err := os.ReadFile(path)
	must(l.t, err)
	seen := map[string]bool{}
	for record := range strings.Lines(string(log)) {
		if seen[record] {
			l.t.Errorf("%s has the record %q twice", path, record)
		}
		seen[record] = true
	}
	for _, i := range l.records {
		if !seen[fmt.Sprintln(i)] {
			l.t.Errorf("%s lacks the record %d, which was acknowledged", path, i)
		}
	}
}

// judged leaves out a site's reads of its own failed writes, and those writes unless another site saw them. A site shows
// its own unsynced data until it has parked the data, also if the hub has applied the write and only the reply was lost.
func judged(ops []porcupine.Operation) []porcupine.Operation {
	failedAt := map[int64]int{} // value → site
	for _, op := range ops {
		if op.Return == unknown {
			failedAt[op.Input.(access).value] = op.ClientId
		}
	}
	seenElsewhere := map[int64]bool{}
	for _, op := range ops {
		if v := op.Input.(access).value; failedAt[v] != op.ClientId {
			seenElsewhere[v] = true
		}
	}
	return slices.DeleteFunc(ops, func(op porcupine.Operation) bool {
		a := op.Input.(access)
		site, failed := failedAt[a.value]
		return failed && site == op.ClientId && !(a.write && seenElsewhere[a.value])
	})
}

// tell shows a history up to the first read that fits nowhere.
func tell(ops []porcupine.Operation) string {
	end := 0
	for ; end < len(ops); end++ {
		later := slices.DeleteFunc(slices.Clone(ops[end:]), func(op porcupine.Operation) bool { return !op.Input.(access).write })
		if !porcupine.CheckOperations(registerModel, append(later, ops[:end]...)) {
			break
		}
	}
	var b strings.Builder
	for _, op := range ops[max(0, end-15):min(end+3, len(ops))] {
		fmt.Fprintf(&b, "%14v to %14v, site %d: %+v\n", time.Duration(op.Call), time.Duration(op.Return), op.ClientId, op.Input)
	}
	return b.String()
}

// The judge itself: a read of what was overwritten before it began is found, also if the write had failed.
func TestStaleReadIsFound(t *testing.T) {
	for _, end := range []int64{2, unknown} {
		ops := []porcupine.Operation{
			{ClientId: 0, Call: 1, Return: end, Input: access{true, 7}},
			{ClientId: 1, Call: 3, Return: 4, Input: access{false, 7}},
			{ClientId: 1, Call: 5, Return: 6, Input: access{false, 0}},
		}
		if !porcupine.CheckOperations(registerModel, judged(ops[:2])) || porcupine.CheckOperations(registerModel, judged(ops)) {
			t.Errorf("wrongly judged:\n%s", tell(ops))
		}
	}
}

// A write is applied, its reply is lost, and another site overwrites it. Only the writer's site may still show it.
func TestOnlyItsOwnSiteMayShowAFailedWrite(t *testing.T) {
	for reader, want := range []bool{true, false} {
		ops := []porcupine.Operation{
			{ClientId: 0, Call: 1, Return: unknown, Input: access{true, 7}},
			{ClientId: 1, Call: 2, Return: 3, Input: access{false, 7}},
			{ClientId: 1, Call: 4, Return: 5, Input: access{true, 8}},
			{ClientId: reader, Call: 6, Return: 7, Input: access{false, 7}},
		}
		if porcupine.CheckOperations(registerModel, judged(ops)) != want {
			t.Errorf("a late read at site %d is wrongly judged", reader)
		}
	}
}
