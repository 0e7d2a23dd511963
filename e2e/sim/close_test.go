package sim

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// sizeAtHub returns the published size of one of a job's files.
func (tr *training) sizeAtHub(j *job, name string) (size int64) {
	a, err := fsutil.Lookup(j.ctx, j.fs, "run/"+name)
	j.ok(err)
	tr.withState(0, func(s *replica) {
		a, _ = namespace.GetAttr(&s.kv, a.Ino)
	})
	return a.Size
}

func TestCloseWaitsForALargeFileHoweverLittleIsNew(t *testing.T) {
	const large = 64 << 20
	for _, c := range []struct {
		seed       uint64
		size, want int64
	}{{defaultPortal, large, large}, {defaultPortal, large - 1, large - 2}, {durablePortal, large, large - 1}} {
		withJob(t, c.seed, 0, func(tr *training, j *job) {
			j.put("sparse", nil)
			a, _ := fsutil.Lookup(j.ctx, j.fs, "run/sparse")
			_, err := j.fs.SetAttr(j.ctx, a.Ino, fabric.SetAttr{Set: fabric.SetSize, Size: c.size - 1})
			j.ok(err)
			tr.flush(0)
			j.append("sparse", []byte{1})
			if got := tr.sizeAtHub(j, "sparse"); got != c.want || !j.ok(nil) {
				t.Errorf("seed %d: the hub has %d of %d bytes after the close, want %d", c.seed, got, c.size, c.want)
			}
		})
	}
}

func TestAnInheritedCloseWaitsOnlyAfterLargeWrites(t *testing.T) {
	const large = 64 << 20
	withJob(t, defaultPortal, 0, func(tr *training, j *job) {
		tr.nodes[0].link.rate = 0
		j.put("log", nil)
		a, _ := fsutil.Lookup(j.ctx, j.fs, "run/log")
		_, err := j.fs.SetAttr(j.ctx, a.Ino, fabric.SetAttr{Set: fabric.SetSize, Size: large})
		tr.must(err)
		tr.flush(0)
		log, err := j.fs.Open(j.ctx, a.Ino, fabric.OpenWrite)
		tr.must(err)
		defer log.Close(j.ctx)
		child := context.WithValue(j.ctx, caller.InheritedKey{}, true)
		for _, c := range []struct{ writes, size, want int64 }{{1, 1, large}, {large >> 20, 1 << 20, 2*large + 1}, {1, 1, 2*large + 1}} {
			for range c.writes {
				_, _, err := log.Append(child, make([]byte, c.size))
				tr.must(err)
			}
			tr.must(log.(awaitedFile).AwaitClose(child))
			if got := tr.sizeAtHub(j, "log"); got != c.want {
				t.Errorf("after %d writes of %d bytes, the hub has %d bytes, want %d", c.writes, c.size, got, c.want)
			}
		}
	})
}

func TestCloseWaitsSoThatNoChangeOfNamesWaitsLong(t *testing.T) {
	withJob(t, defaultPortal, 300<<10, func(tr *training, j *job) {
		for i := range 20 { // 24 s of the link
			j.write(fmt.Sprint(i))
		}
		tr.within(6*time.Second, j, func() { // the least window takes 4 s
			j.put("done", nil)
			tr.flush(0)
		})
	})
}

func TestARenameFollowsAnotherUsersFilesThatItMoves(t *testing.T) {
	withJob(t, defaultPortal, 500<<10, func(tr *training, j *job) {
		j.mkdir("tmp")
		tmp, _ := fsutil.Lookup(j.ctx, j.fs, "run/tmp")
		_, err := j.fs.SetAttr(j.ctx, tmp.Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o777})
		j.ok(err)
		rank := tr.jobAt(0, 1001)
		defer rank.stop(nil)
		rank.write("tmp/shard")
		j.rename("tmp", "1")
		if got := tr.sizeAtHub(j, "1/shard"); got != 500<<10 || !j.ok(nil) || !rank.ok(nil) {
			t.Errorf("the hub has %d bytes of the shard after the rename", got)
		}
	})
}

func TestReplacingASmallFileWaitsForNoRoundTrips(t *testing.T) {
	withJob(t, defaultPortal, 20<<10, func(tr *training, j *job) {
		replace := func() {
			for range 20 {
				j.write("state.tmp")
				j.rename("state.tmp", "state")
			}
		}
		replace() // until the node has taken the directory
		tr.flush(0)
		tr.within(20*tr.nodes[0].running(tr.ctx).spoke.Counts().RoundTrip/4, j, replace)
	})
}
