package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// program is a job whose files depend on each other. On a local disk, its invariant holds after each of its calls.
type program struct {
	name string
	// step saves once. Each id sorts after all earlier ones.
	step func(j *job, id string)
	// holds reports whether the invariant is true.
	holds func(r runDir) bool
}

// queued is how many tasks the programs with a queue start with.
const queued = 40

var programs = []program{
	{"replace a file", func(j *job, _ string) {
		j.write("tmp")
		j.rename("tmp", "last")
	}, func(r runDir) bool { return r.whole("last") }},

	{"rotate files", func(j *job, id string) {
		j.removeAllBut("*.tmp", "none")
		j.write(id + ".tmp")
		j.rename(id+".tmp", id+".pt")
		j.removeAllBut("*.pt", id)
	}, func(r runDir) bool { return r.whole(r.match("*.pt")...) }},

	{"rename a directory", func(j *job, id string) {
		j.removeAllBut("*.tmp", "none")
		j.mkdir(id + ".tmp")
		j.write(id+".tmp/rank0", id+".tmp/rank1")
		j.rename(id+".tmp", id+".dir")
		j.removeAllBut("*.dir", id)
	}, func(r runDir) bool {
		dirs := r.match("*.dir") // the older ones may be half removed
		return len(dirs) > 0 && r.whole(slices.Max(dirs)+"/rank0", slices.Max(dirs)+"/rank1")
	}},

	{"create a marker", func(j *job, id string) {
		j.write(id+".rank0", id+".rank1")
		j.put(id+".done", nil)
		j.removeAllBut("*.done", id)
		j.removeAllBut("*", id)
	}, func(r runDir) bool {
		var shards []string
		for _, marker := range r.match("*.done") {
			id := strings.TrimSuffix(marker, ".done")
			shards = append(shards, id+".rank0", id+".rank1")
		}
		return r.whole(shards...)
	}},

	{"overwrite a marker", func(j *job, id string) {
		j.write(id + ".pt")
		j.put("latest", []byte(id+".pt"))
		j.removeAllBut("*.pt", id)
	}, func(r runDir) bool {
		if latest := r.inode("latest").Content.Inline; len(latest) > 0 {
			return r.whole(string(latest))
		}
		return slices.ContainsFunc(r.match("*.pt"), func(name string) bool { return r.whole(name) })
	}},

	{"merge and delete", func(j *job, id string) {
		j.write(id+".part0", id+".part1", id+".part2")
		j.removeAllBut("*", id)
		j.write(id + ".merged")
		j.removeAllBut("*.part?", "none")
	}, func(r runDir) bool {
		return slices.ContainsFunc(r.match("*"), func(name string) bool {
			id, _, _ := strings.Cut(name, ".")
			return r.whole(id+".merged") || r.whole(id+".part0", id+".part1", id+".part2")
		})
	}},

	{"append to a log", func(j *job, _ string) {
		if task, ok := j.nextTask(); ok {
			j.append("log", []byte(task+"\n"))
			j.remove(task)
		}
	}, func(r runDir) bool {
		log := string(r.inode("log").Content.Inline)
		return everyTask(func(task string) bool { return r.inode(task).Ino != 0 || strings.Contains(log, task) })
	}},

	{"work through a queue", func(j *job, id string) {
		if task, ok := j.nextTask(); ok {
			j.rename(task, task+".taken")
			j.write(task + ".result" + id)
			j.remove(task + ".taken")
		}
	}, func(r runDir) bool {
		return everyTask(func(task string) bool {
			return r.inode(task).Ino != 0 || r.inode(task+".taken").Ino != 0 ||
				slices.ContainsFunc(r.match(task+".result*"), func(name string) bool { return r.whole(name) })
		})
	}},
}

func everyTask(holds func(task string) bool) bool {
	for i := range queued {
		if !holds(fmt.Sprintf("task%02d", i)) {
			return false
		}
	}
	return true
}

// job is one process of a program, in the directory "run". After its first error it does nothing.
type job struct {
	ctx    context.Context
	stop   context.CancelCauseFunc
	fs     fabric.FS
	rng    *rand.Rand
	size   int  // of a whole file
	sync   bool // it calls fsync before it closes a file
	commit fabric.Commit
	// unflushed means that its closes do not wait, as when a file is still mapped.
	unflushed bool
	// first means that the job starts from nothing.
	first bool
	// thinks is a pause after each call. Without one, the scheduler decides how many of its changes go into one batch.
	thinks time.Duration
}

func (j *job) ok(err error) bool {
	time.Sleep(j.thinks)
	if err != nil {
		j.stop(err)
	}
	return j.ctx.Err() == nil
}

// find returns the directory and the last name of a path.
func (j *job) find(name string) (dir fabric.Ino, last string, ok bool) {
	a, err := fsutil.Lookup(j.ctx, j.fs, path.Dir("run/"+name))
	return a.Ino, path.Base(name), j.ok(err)
}

// write writes whole files, each from a rank of its own.
func (j *job) write(names ...string) {
	var ranks sync.WaitGroup
	for _, name := range names {
		data := make([]byte, j.size)
		newStream(j.rng.Uint64(), 0).Read(data)
		ranks.Go(func() { j.put(name, data) })
	}
	ranks.Wait()
}

func (j *job) put(name string, data []byte)    { j.store(name, data, true) }
func (j *job) append(name string, data []byte) { j.store(name, data, false) }

func (j *job) store(name string, data []byte, truncate bool) {
	dir, last, ok := j.find(name)
	if !ok {
		return
	}
	a, err := j.fs.Lookup(j.ctx, dir, last)
	if code(err) == fabric.NotExist {
		a, _, err = j.fs.Make(j.ctx, dir, last, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	} else if j.ok(err) && truncate {
		_, err = j.fs.SetAttr(j.ctx, a.Ino, fabric.SetAttr{Set: fabric.SetSize})
	}
	if !j.ok(err) {
		return
	}
	f, err := j.fs.Open(j.ctx, a.Ino, fabric.OpenWrite)
	if err != nil {
		j.stop(err)
		return
	}
	defer f.Close(j.ctx)
	for part := range slices.Chunk(data, 128<<10) {
		if _, _, err := f.Append(j.ctx, part); !j.ok(err) {
			return
		}
	}
	if j.sync {
		j.ok(f.Sync(j.ctx))
	}
	if j.commit == fabric.CommitSync && !j.unflushed && j.ok(nil) {
		j.ok(f.(awaitedFile).AwaitClose(j.ctx))
	}
}

// awaitedFile is what a mount uses at each close.
type awaitedFile interface{ AwaitClose(context.Context) error }

// processGroup implements caller.Job. It runs until its context ends.
type processGroup struct {
	id        uint32
	ctx       context.Context
	began     time.Time
	ancestors []uint32
}

func (g processGroup) ID() uint32         { return g.id }
func (g processGroup) Runs() bool         { return g.ctx.Err() == nil }
func (g processGroup) Age() time.Duration { return time.Since(g.began) }

func (g processGroup) Ancestors() ([]uint32, bool) { return g.ancestors, true }

var processGroups atomic.Uint32

// start makes the job a process group of its own, which a mount can tell from others.
func (j *job) start(ctx context.Context) {
	j.ctx, j.stop = context.WithCancelCause(ctx)
	if j.commit == fabric.CommitSync {
		group := processGroup{id: processGroups.Add(1), ctx: j.ctx, began: time.Now()}
		if parent, ok := caller.JobOf(ctx).(processGroup); ok {
			group.ancestors = append([]uint32{parent.id}, parent.ancestors...)
		}
		j.ctx = context.WithValue(j.ctx, caller.JobKey{}, group)
	}
}

func (j *job) mkdir(name string) {
	if dir, last, ok := j.find(name); ok {
		_, _, err := j.fs.Make(j.ctx, dir, last, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		j.ok(err)
	}
}

func (j *job) rename(from, to string) {
	if dir, old, ok := j.find(from); ok {
		_, _, err := j.fs.Rename(j.ctx, dir, old, dir, path.Base(to), fabric.RenameReplace)
		j.ok(err)
	}
}

func (j *job) remove(name string) {
	if j.ok(nil) {
		j.ok(fsutil.RemoveAll(j.ctx, j.fs, "run/"+name))
	}
}

// removeAllBut removes the names that match a pattern, unless they start with keep.
func (j *job) removeAllBut(pattern, keep string) {
	for _, name := range j.match(pattern) {
		if !strings.HasPrefix(name, keep) {
			j.remove(name)
		}
	}
}

func (j *job) match(pattern string) (names []string) {
	dir, _, ok := j.find("any")
	if !ok {
		return nil
	}
	for e, err := range j.fs.ReadDir(j.ctx, dir, fabric.Pos{}) {
		if match, _ := path.Match(pattern, e.Name); j.ok(err) && match {
			names = append(names, strings.Clone(e.Name))
		}
	}
	return names
}

// nextTask returns a task that nobody has taken. The first job fills the queue.
func (j *job) nextTask() (string, bool) {
	if j.first {
		everyTask(func(task string) bool {
			j.put(task, nil)
			return true
		})
	}
	tasks := j.match("task??")
	if len(tasks) == 0 {
		return "", false
	}
	return tasks[0], true
}

// runDir is the directory "run" in a state of the hub.
type runDir struct {
	v    kv.View
	dir  fabric.Ino
	size int // of a whole file
}

func (r runDir) inode(name string) namespace.Inode {
	ino := r.dir
	for _, part := range fsutil.Split(name) {
		ino, _, _ = namespace.GetDentry(r.v, ino, part)
	}
	inode, _ := namespace.GetInode(r.v, ino)
	return inode
}

// whole reports whether there is at least one name, and all are whole files.
func (r runDir) whole(names ...string) bool {
	return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return r.inode(name).Size != int64(r.size) })
}

func (r runDir) match(pattern string) (names []string) {
	entries, _ := namespace.ListByName(r.v, r.dir, "", 1000)
	for _, e := range entries {
		if match, _ := path.Match(pattern, e.Name); match {
			names = append(names, e.Name)
		}
	}
	return names
}

func (r runDir) String() string {
	var files []string
	for _, name := range r.match("*") {
		files = append(files, fmt.Sprintf("%s (%d bytes)", name, r.inode(name).Size))
	}
	return strings.Join(files, ", ")
}
