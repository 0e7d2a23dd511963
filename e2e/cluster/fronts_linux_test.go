package cluster

import (
	"bytes"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fstest"
	"github.com/spokefs/spokefs/fabric/system"
)

// copyKey is the kind of an operation that copies one key to the other. It is not atomic, so the history has it as a
// read and an overwrite.
const copyKey = "copy"

// keyOp is an operation on one of two keys. A rename moves that key to the other. Values are known by their MD5.
type keyOp struct {
	kind  string
	key   int
	value string
	blind bool // a delete that succeeds whether or not the key exists, as S3's does
	// viaKernel marks a mount's call. The kernel looks up the two names of a rename one after the other. If another
	// site makes the same rename in between, it finds one file twice and reports success without asking us.
	viaKernel bool
}

// keyResult is what came of a keyOp.
type keyResult struct {
	value   string
	missing bool
}

// twoKeys is the sequential model. The empty value is a missing key.
var twoKeys = porcupine.Model{
	Init: func() any { return [2]string{} },
	Step: func(state, input, output any) (bool, any) {
		s, op, r := state.([2]string), input.(keyOp), output.(keyResult)
		old := s[op.key]
		switch op.kind {
		case harness.Overwrite:
			s[op.key] = op.value
			return !r.missing, s
		case harness.ReadFile:
			return r.value == old && r.missing == (old == ""), s
		case harness.Rename:
			if old != "" {
				s[1-op.key] = old
			} else if op.viaKernel && s[1-op.key] != "" {
				return true, s
			}
		}
		s[op.key] = ""
		return op.blind || r.missing == (old == ""), s
	},
}

func digest(p []byte) string { return fmt.Sprintf("%x", md5.Sum(p)) }

// frontClient works on the two keys of a directory through one front end.
type frontClient struct {
	protocol
	dir   string
	kinds []string
	// losesFiles marks a no-open or uncached NFS mount, where a read can fail if its file is replaced between the open and the read.
	losesFiles bool

	id      int
	random  *rand.Rand
	clock   *atomic.Int64
	steps   int
	history []porcupine.Operation
}

// step carries out one random operation and records it.
func (c *frontClient) step() error {
	c.steps++
	op := keyOp{kind: c.kinds[c.random.IntN(len(c.kinds))], key: c.random.IntN(2)}
	_, op.blind = c.protocol.(objects)
	switch c.protocol.(type) {
	case mounted, kernel:
		op.viaKernel = true
	}
	data := bytes.Repeat(fmt.Appendf(nil, "%02d-%08d;", c.id, c.steps), 1+c.random.IntN(40))
	began := c.clock.Add(1)
	value, r := c.perform(op, data)
	if c.losesFiles && r.Errno == syscall.ESTALE {
		return nil
	}
	if r.Errno != 0 && r.Errno != syscall.ENOENT {
		return fmt.Errorf("%T: %s: %s", c.protocol, op.kind, r.Error)
	}
	record := func(op keyOp, out keyResult) {
		c.history = append(c.history, porcupine.Operation{ClientId: c.id, Input: op, Output: out, Call: began, Return: c.clock.Add(1)})
	}
	switch missing := r.Errno != 0; {
	case op.kind == copyKey && missing:
		record(keyOp{kind: harness.ReadFile, key: op.key}, keyResult{missing: true})
	case op.kind == copyKey:
		record(keyOp{kind: harness.ReadFile, key: op.key}, keyResult{value: value})
		record(keyOp{kind: harness.Overwrite, key: 1 - op.key, value: value}, keyResult{})
	case op.kind == harness.ReadFile && missing:
		record(op, keyResult{missing: true})
	case op.kind == harness.ReadFile:
		record(op, keyResult{value: value})
	default:
		op.value = digest(data)
		record(op, keyResult{missing: missing})
	}
	return nil
}

// perform carries out an operation, and returns the value that it read or copied. A mount replaces a file as careful
// programs do, by a rename.
func (c *frontClient) perform(op keyOp, data []byte) (value string, r harness.FileResult) {
	key, other := fmt.Sprint(c.dir, "key", op.key), fmt.Sprint(c.dir, "key", 1-op.key)
	tmp := fmt.Sprint(c.dir, "tmp", c.id)
	switch p := c.protocol.(type) {
	case objects:
		if op.kind == copyKey {
			out, err := p.c.CopyObject(p.ctx, &s3.CopyObjectInput{Bucket: bucket, Key: &other, CopySource: new(*bucket + "/" + key)})
			if err == nil {
				value = strings.Trim(*out.CopyObjectResult.ETag, `"`)
			} else if strings.Contains(err.Error(), "NoSuchKey") { // the SDK has no type for it in this call
				err = os.ErrNotExist
			}
			return value, result(r, err)
		}
	case mounted:
		switch op.kind {
		case copyKey:
			copied, err := copyFile(filepath.Join(string(p), key), filepath.Join(string(p), tmp))
			if err != nil {
				return "", result(r, err)
			}
			return digest(copied), c.do(harness.FileOp{Kind: harness.Rename, Path: tmp, To: other})
		case harness.Overwrite:
			if r = c.do(harness.FileOp{Kind: harness.Create, Path: tmp, Data: data}); r.Errno != 0 {
				return "", r
			}
			return "", c.do(harness.FileOp{Kind: harness.Rename, Path: tmp, To: key})
		}
	}
	r = c.do(harness.FileOp{Kind: op.kind, Path: key, To: other, Data: data})
	return digest(r.Data), r
}

// copyFile copies by copy_file_range, and returns what the copy has.
func copyFile(from, to string) ([]byte, error) {
	src, err := os.Open(from)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	dst, err := os.Create(to)
	if err != nil {
		return nil, err
	}
	_, err = io.Copy(dst, src)
	if err = errors.Join(err, dst.Close()); err != nil {
		return nil, err
	}
	return os.ReadFile(to)
}

// distinct returns the history without reads that only repeat the client's previous result for their key, which
// would swamp the checker. Leaving reads out of a linearizable history keeps it so.
func (c *frontClient) distinct() (out []porcupine.Operation) {
	var last [2]any
	for _, o := range c.history {
		op := o.Input.(keyOp)
		if op.kind != harness.ReadFile {
			last = [2]any{}
		} else if last[op.key] == o.Output {
			continue
		} else {
			last[op.key] = o.Output
		}
		out = append(out, o)
	}
	return out
}

// pester sends the calling goroutine's thread a handled signal all the time, until stop is called.
func pester() (stop func()) {
	runtime.LockOSThread()
	thread, done := syscall.Gettid(), make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(50 * time.Millisecond):
				syscall.Tgkill(os.Getpid(), thread, syscall.SIGURG)
			}
		}
	}()
	return func() { close(done); runtime.UnlockOSThread() }
}

// runRound has each worker take a number of steps, all at once, while the readers read without a pause. The number
// bounds the work, however unevenly a loaded machine runs the clients.
func runRound(t *testing.T, steps int, workers, readers []func() error) {
	var working, reading sync.WaitGroup
	var over atomic.Bool
	repeat := func(step func() error, more func(i int) bool) {
		defer pester()()
		for i := 0; more(i) && !t.Failed(); i++ {
			if err := step(); err != nil {
				t.Error(err)
			}
		}
	}
	for _, step := range workers {
		working.Go(func() { repeat(step, func(i int) bool { return i < steps }) })
	}
	for _, step := range readers {
		reading.Go(func() { repeat(step, func(i int) bool { return i < 200*steps && !over.Load() }) })
	}
	working.Wait()
	over.Store(true)
	reading.Wait()
}

// S3, NFS and FUSE clients at two spokes overwrite, read, copy, rename and delete the same keys, and append to a file
// that the other site extends. Read-only mounts in each mode read along. Meanwhile the hub is paused for longer than a call's deadline, and signals arrive. No
// call may fail, and the history must be linearizable.
func TestFrontEndsAreLinearizable(t *testing.T) {
	needsFUSE(t)
	fstest.Seeds(t, 1, frontEnds)
}

func frontEnds(t *testing.T, seed uint64) {
	t.Log("seed", seed)
	w := harness.Open(t, harness.Spec{Lease: time.Minute}) // no pause ends a lease, so every outcome is known
	get, put, remove, rename := harness.ReadFile, harness.Overwrite, harness.Remove, harness.Rename
	var clock atomic.Int64
	var clients []*frontClient
	add := func(p protocol, dir string, kinds ...string) func() error {
		id := len(clients)
		clients = append(clients, &frontClient{protocol: p, dir: dir, kinds: kinds, id: id, random: rand.New(rand.NewPCG(seed, uint64(id))), clock: &clock})
		return clients[id].step
	}
	must(t, w.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: "fixed", Namespace: "main", Path: "/", ReadOnly: true}))
	modes := map[string][]admin.Mount{"east": {{}, {Passthrough: 64 << 20}}, "west": {{NoOpen: true}}}
	var workers, readers []func() error
	var mounts []string
	for _, site := range []string{"east", "west"} {
		n, err := w.Join(t.Context(), site, harness.Spec{NFS: true, S3: true, Wan: wan})
		must(t, err)
		dir := filepath.Join(w.Dir, site+"-mnt")
		must(t, n.Mount(t.Context(), dir))
		mounts = append(mounts, dir)
		must(t, os.MkdirAll(filepath.Join(dir, site, "four"), 0o755))
		workers = append(workers,
			add(dialS3(t, w, n), "", put, put, copyKey, remove),
			add(dialNFS(t, n), "", rename, rename, rename, remove),
			add(mounted(dir), "", put, get, copyKey, rename, remove),
			add(dialS3(t, w, n), "comes/and/goes/", put, get, remove, remove),
			add(dialS3(t, w, n), site+"-hot/", put),
			renameToAndFro(t, dialNFS(t, n), site))
		// A guest either reads or changes the keys, since its kernel takes two steps to replace a file that it still has open.
		guest := harness.OpenGuest(t, "vers=4.2,hard,actimeo=0,lookupcache=none", port(t, n))
		kinds := map[string][]string{"east": {get}, "west": {rename, rename, remove}}[site]
		workers = append(workers, add(kernel{guest, 0}, "", kinds...), renameToAndFro(t, kernel{guest, 0}, site+"/four"))
		clients[len(clients)-1].losesFiles = site == "east"
		readers = append(readers, add(dialS3(t, w, n), "", get), add(dialS3(t, w, n), site+"-hot/", get))
		for i, mode := range modes[site] { // the kernel caches names there
			mode.Portal, mode.Dir = "fixed", fmt.Sprint(dir, "-fixed", i)
			must(t, n.Admin.Mount(t.Context(), mode))
			workers = append(workers, add(mounted(mode.Dir), "", get))
			clients[len(clients)-1].losesFiles = mode.NoOpen
		}
	}
	must(t, os.WriteFile(filepath.Join(mounts[0], "log"), nil, 0o644))
	appended, record := 0, func(i int) []byte { return fmt.Appendf(nil, "<%08d>", i) }
	workers = append(workers,
		func() error { return growByOne(filepath.Join(mounts[1], "log")) },
		func() error {
			appended++
			return harness.FileOp{Kind: harness.Append, Path: "log", Data: record(appended), Sync: true}.Do(mounts[0]).Err()
		})

	for end := time.Now().Add(duration(t, "SPOKEFS_FRONTS", 0)); !t.Failed(); {
		runRound(t, 40, workers, readers)
		must(t, w.Hub.Signal(syscall.SIGSTOP))
		time.AfterFunc(fabric.Stuck+2*time.Second, func() { w.Hub.Signal(syscall.SIGCONT) })
		runRound(t, 10, workers, readers)
		if time.Now().After(end) {
			break
		}
	}
	if t.Failed() {
		return
	}

	byDir := map[string][]porcupine.Operation{}
	for _, c := range clients {
		byDir[c.dir] = append(byDir[c.dir], c.distinct()...)
	}
	for dir, history := range byDir {
		t.Logf("%d operations in %q", len(history), dir)
		if !porcupine.CheckOperations(twoKeys, history) {
			t.Errorf("the history of %q is not linearizable", dir)
		}
	}
	log, err := os.ReadFile(filepath.Join(mounts[1], "log"))
	must(t, err)
	for i := 1; i <= appended && !t.Failed(); i++ {
		if !bytes.Contains(log, record(i)) {
			t.Errorf("synced record %d of %d is lost", i, appended)
		}
	}
}

// renameToAndFro returns a step that renames a file in a directory which nobody else uses. So no rename may fail, and
// each is sent to the hub at once, even if that is paused.
func renameToAndFro(t *testing.T, p protocol, dir string) func() error {
	from, to := dir+"/a", dir+"/b"
	must(t, p.do(harness.FileOp{Kind: harness.Overwrite, Path: from}).Err())
	return func() error {
		defer func() { from, to = to, from }()
		return p.do(harness.FileOp{Kind: harness.Rename, Path: from, To: to}).Err()
	}
}

// growByOne asks fallocate for one byte more than a file has.
func growByOne(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		err = syscall.Fallocate(int(f.Fd()), 0, 0, info.Size()+1)
	}
	return errors.Join(err, f.Close())
}
