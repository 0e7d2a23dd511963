package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
)

// keyOp is an operation on one of two keys. A rename moves that key to the other.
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

// frontClient works on the keys of one directory through one front end.
type frontClient struct {
	protocol
	dir   string
	kinds []string
}

// perform carries out an operation. A mount replaces a file as careful programs do, by a rename.
func (c frontClient) perform(op keyOp) harness.FileResult {
	name := func(key int) string { return fmt.Sprint(c.dir, "key", key) }
	f := harness.FileOp{Kind: op.kind, Path: name(op.key), To: name(1 - op.key), Data: []byte(op.value)}
	if _, ok := c.protocol.(mounted); ok && op.kind == harness.Overwrite {
		tmp := fmt.Sprintf("%stmp-%.12s", c.dir, op.value)
		if r := c.do(harness.FileOp{Kind: harness.Create, Path: tmp, Data: f.Data}); r.Errno != 0 {
			return r
		}
		f = harness.FileOp{Kind: harness.Rename, Path: tmp, To: f.Path}
	}
	return c.do(f)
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

// S3, NFS and FUSE clients at two spokes overwrite, read, rename and delete the same keys, and append to a file that
// the other site extends. Meanwhile the hub is paused for longer than a call's deadline, and signals arrive. No call
// may fail, and the history must be linearizable.
func TestFrontEndsAreLinearizable(t *testing.T) {
	needsFUSE(t)
	w := harness.Open(t, harness.Spec{Lease: time.Minute}) // no pause ends a lease, so every outcome is known
	get, put, remove, rename := harness.ReadFile, harness.Overwrite, harness.Remove, harness.Rename
	var clients []frontClient
	var mounts []string
	for _, site := range []string{"east", "west"} {
		n, err := w.Join(t.Context(), site, harness.Spec{NFS: true, S3: true, Wan: wan})
		must(t, err)
		dir := filepath.Join(w.Dir, site+"-mnt")
		must(t, n.Mount(t.Context(), dir))
		mounts = append(mounts, dir)
		clients = append(clients,
			frontClient{dialS3(t, w, n), "", []string{put, put, remove}},
			frontClient{dialS3(t, w, n), "", []string{get}},
			frontClient{dialNFS(t, n), "", []string{rename, rename, rename, remove}},
			frontClient{mounted(dir), "", []string{put, get, rename, remove}},
			frontClient{dialS3(t, w, n), "comes/and/goes/", []string{put, get, remove, remove}})
	}
	must(t, os.WriteFile(filepath.Join(mounts[0], "log"), nil, 0o644))

	var stopped atomic.Bool
	var clock, appended atomic.Int64
	var wg sync.WaitGroup
	histories := make([][]porcupine.Operation, len(clients))
	done := make([]atomic.Int64, len(clients))
	repeat := func(step func(i int) error) {
		wg.Go(func() {
			defer pester()()
			for i := 0; !stopped.Load(); i++ {
				if err := step(i); err != nil {
					t.Error(err)
					stopped.Store(true)
				}
			}
		})
	}
	for id, c := range clients {
		random := rand.New(rand.NewPCG(1, uint64(id)))
		_, isS3 := c.protocol.(objects)
		_, isMount := c.protocol.(mounted)
		repeat(func(i int) error {
			op := keyOp{viaKernel: isMount, kind: c.kinds[random.IntN(len(c.kinds))], key: random.IntN(2)}
			op.blind, op.value = isS3, string(bytes.Repeat(fmt.Appendf(nil, "%02d-%08d;", id, i), 1+random.IntN(40)))
			began := clock.Add(1)
			r := c.perform(op)
			if r.Errno != 0 && r.Errno != syscall.ENOENT {
				return fmt.Errorf("%T: %s: %s", c.protocol, op.kind, r.Error)
			}
			out := keyResult{string(r.Data), r.Errno == syscall.ENOENT}
			histories[id] = append(histories[id], porcupine.Operation{ClientId: id, Input: op, Output: out, Call: began, Return: clock.Add(1)})
			done[id].Add(1)
			time.Sleep(time.Millisecond) // cached reads would swamp the history
			return nil
		})
	}
	record := func(i int) []byte { return fmt.Appendf(nil, "<%08d>", i) }
	repeat(func(i int) error {
		defer appended.Add(1)
		return harness.FileOp{Kind: harness.Append, Path: "log", Data: record(i), Sync: true}.Do(mounts[0]).Err()
	})
	repeat(func(int) error { return growByOne(filepath.Join(mounts[1], "log")) })

	progress := func(ops int64) {
		for i := range done {
			for goal := done[i].Load() + ops; done[i].Load() < goal && !stopped.Load(); {
				time.Sleep(10 * time.Millisecond)
			}
		}
	}
	for end := time.Now().Add(duration(t, "SPOKEFS_FRONTS", 0)); ; {
		progress(5)
		must(t, w.Hub.Signal(syscall.SIGSTOP))
		time.Sleep(fabric.Stuck + 2*time.Second)
		must(t, w.Hub.Signal(syscall.SIGCONT))
		progress(5)
		if stopped.Load() || time.Now().After(end) {
			break
		}
	}
	stopped.Store(true)
	wg.Wait()

	byDir := map[string][]porcupine.Operation{}
	for id, h := range histories {
		byDir[clients[id].dir] = append(byDir[clients[id].dir], h...)
	}
	for dir, history := range byDir {
		t.Logf("%d operations in %q", len(history), dir)
		if !porcupine.CheckOperations(twoKeys, history) {
			t.Errorf("the history of %q is not linearizable", dir)
		}
	}
	log, err := os.ReadFile(filepath.Join(mounts[1], "log"))
	must(t, err)
	for i := range int(appended.Load()) {
		if !t.Failed() && !bytes.Contains(log, record(i)) {
			t.Errorf("synced record %d of %d is lost", i, appended.Load())
		}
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
