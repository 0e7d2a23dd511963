package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric/system"
)

// cloudStore is a kind of bucket, and how many bytes a job moves at scale 1.
type cloudStore struct {
	name   string
	slower float64 // than S3; 0: MinIO itself, with TLS
	bytes  int64
}

// At a twelfth of S3's rates, the number of requests in flight limits a system. On MinIO itself, the CPU does.
var cloudStores = []cloudStore{{"a twelfth of S3's rates", 12, 512 << 20}, {"MinIO with TLS", 0, 1 << 30}}

// cloudJob saves files, or reads them at a cold mount.
type cloudJob struct {
	name   string
	files  int
	reader func(dir string) reader // nil if it saves
}

func plainReader(dir string) reader { return mounted{dir: dir, size: 1 << 20} }

var cloudJobs = []cloudJob{
	{"save: four writers with fsync", checkpointWriters, nil},
	{"stream: one cold file", 1, plainReader},
	{"streams: eight cold files", 8, plainReader},
	{"map: one cold file, mapped", 1, func(dir string) reader { return mapped{mounted{dir: dir}} }},
}

// coldMount calls use with a new mount of a file system, whose cache is empty.
type coldMount func(ctx context.Context, use func(dir string) error) error

// cloud measures cloud-bucket and tree-copy, beside the hub.
func (b *bench) cloud(ctx context.Context) error {
	defer func(was bool) { b.cfg.plainStore = was }(b.cfg.plainStore)
	b.cfg.plainStore = false
	const title = "Large files beside the bucket, in MB/s"
	return b.withTransfers(ctx, title, []string{cloudBucket, treeCopy}, func(t *transfers, ctx context.Context) error {
		t.unlimited = true
		t.table.heads = []string{"what", "spokefs, direct", "spokefs, through the hub", "JuiceFS"}
		if err := t.compareTreeCopies(ctx); err != nil {
			return err
		}
		return t.compareLargeFiles(ctx)
	})
}

// compareLargeFiles gives each job a bucket of its own, so that the disk never holds more than one job's files.
func (t *transfers) compareLargeFiles(ctx context.Context) error {
	result := figure{id: cloudBucket, what: "large files beside the bucket, with direct reads and writes"}
	for _, store := range cloudStores {
		t.cfg.plainStore, t.cfg.tls = store.slower == 0, store.slower == 0
		for _, job := range cloudJobs {
			var rates cloudRates
			err := t.withHubOnMinIO(ctx, t.table, func(own *transfers, ctx context.Context) (err error) {
				own.unlimited = true
				rates, err = own.takeTurns(ctx, job, store)
				return err
			})
			if err != nil {
				return fmt.Errorf("%s: %w", job.name, err)
			}
			what := job.name + ", on " + store.name
			t.table.add(what, number(rates.direct), number(rates.throughHub), number(rates.juiceFS))
			result.conditions = append(result.conditions, versus("JuiceFS, "+what, rates.direct, rates.juiceFS, 1))
		}
	}
	t.report.figure(result)
	return nil
}

// cloudRates is the median MB/s of a job on each system, or 0 for one that is not installed.
type cloudRates struct{ direct, throughHub, juiceFS float64 }

func (t *transfers) takeTurns(ctx context.Context, job cloudJob, store cloudStore) (cloudRates, error) {
	systems := []coldMount{t.coldSpoke(directGrant), t.coldSpoke(throughHubGrant)}
	if t.cfg.Peers && hasJuiceFS() {
		redis, addr, err := t.formatJuiceFS(ctx, t.store, t.dir)
		if err != nil {
			return cloudRates{}, err
		}
		defer redis.Kill()
		systems = append(systems, func(ctx context.Context, use func(string) error) error { return t.withColdJuiceFS(ctx, addr, use) })
	}
	var turns [3][rounds]float64
	for round := range rounds {
		for i, mount := range systems {
			p, err := t.runCloudJob(ctx, mount, job, store)
			if err != nil {
				return cloudRates{}, err
			}
			turns[i][round] = p.mb()
		}
	}
	t.say("%s, on %s: %.0f MB/s", job.name, store.name, turns)
	return cloudRates{middleOf(turns[0]), middleOf(turns[1]), middleOf(turns[2])}, nil
}

func middleOf(turns [rounds]float64) float64 {
	slices.Sort(turns[:])
	return turns[rounds/2]
}

// runCloudJob uses files that no system has seen. Those that the job reads are first saved without the relay's limits.
func (t *transfers) runCloudJob(ctx context.Context, mount coldMount, job cloudJob, store cloudStore) (p pass, err error) {
	files := t.payloads(image, job.files, store.bytes/int64(job.files))
	measure := func(dir string) (err error) {
		p, err = save(ctx, dir, files)
		return err
	}
	if job.reader != nil {
		t.store.front.Set(local.Cloud{})
		filler := t.payloads(image, 1, 256<<20) // displaces the files from the packs that the hub has in memory
		err := mount(ctx, func(dir string) error {
			_, filesErr := save(ctx, dir, files)
			_, fillerErr := save(ctx, dir, filler)
			return errors.Join(filesErr, fillerErr)
		})
		if err != nil {
			return p, err
		}
		measure = func(dir string) (err error) {
			p, err = readAll(ctx, job.reader(dir), filesOf(files), job.files)
			return err
		}
	}
	unix.Sync() // or the disk would write what earlier jobs have left during this one
	if store.slower > 0 {
		slow := local.S3.Slower(store.slower)
		slow.SlowEvery = 0 // one such request would take most of a job's time, and decide the result
		t.store.front.Set(slow)
	}
	err = mount(ctx, measure)
	return p, err
}

// The chart and Terraform give a spoke beside its hub direct reads and writes.
var (
	directGrant     = system.Grant{Namespace: portal, DirectReads: true, DirectWrites: true}
	throughHubGrant = system.Grant{Namespace: portal}
)

// coldSpoke returns the coldMount of a new spoke with a grant.
func (t *transfers) coldSpoke(grant system.Grant) coldMount {
	return func(ctx context.Context, use func(dir string) error) error {
		spoke, err := t.spokeWithGrant(ctx, nil, grant)
		if err != nil {
			return err
		}
		err = use(t.mount(spoke))
		return errors.Join(err, t.retire(spoke))
	}
}

func (t *transfers) withColdJuiceFS(ctx context.Context, redis string, use func(dir string) error) error {
	dir, cache := filepath.Join(t.dir, "juicefs-mnt"), filepath.Join(t.dir, "juicefs")
	err := t.withMount(ctx, "juicefs", dir, ".stats", func() error { return use(dir) },
		"juicefs", "mount", "--no-usage-report", "--no-bgjob", "--backup-meta", "0",
		"--cache-dir", cache, "--free-space-ratio", "0.01", "redis://"+redis+"/1", dir)
	return errors.Join(err, os.RemoveAll(cache))
}

// mapped reads through a memory map.
type mapped struct{ mounted }

func (m mapped) read(_ context.Context, f *file, buf []byte) (n int, err error) {
	fd, err := open(m.at(f))
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	pages, err := unix.Mmap(fd, 0, int(f.size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return 0, fmt.Errorf("map: %w", err)
	}
	defer unix.Munmap(pages)
	for part := range slices.Chunk(pages, 1<<20) {
		// The faults happen in a system call. One in Go code would hold up the collector, and so the relay that must answer it.
		if _, err := again(func() (int, error) { return 0, unix.Madvise(part, unix.MADV_POPULATE_READ) }); err != nil {
			return n, fmt.Errorf("touch the mapped pages: %w", err)
		}
		n += copy(buf[n:], part)
	}
	return n, nil
}

// compareTreeCopies measures tree-copy. Each round has new content, since the hub would not store known content again.
func (t *transfers) compareTreeCopies(ctx context.Context) error {
	t.store.front.Set(local.S3)
	_, noRclone := exec.LookPath("rclone")
	var ours, theirs [rounds]float64 // files per second
	for round := range rounds {
		name := fmt.Sprint("tree", round)
		dir, files := filepath.Join(t.dir, name), newData(t.cfg.Scale, uint64(100+round)).quarter()
		if err := write(dir, files); err != nil {
			return err
		}
		rate := func(copy func() error) (float64, error) {
			unix.Sync()
			began := time.Now()
			err := copy()
			return float64(len(files)) / time.Since(began).Seconds(), err
		}
		var err error
		ours[round], err = rate(func() error {
			return t.runTool(ctx, t.cfg.Binary, "cp", "-r", dir, portal+":/"+name, "--socket", filepath.Join(t.hub.data, "admin.sock"))
		})
		if err == nil {
			err = t.coldSpoke(throughHubGrant)(ctx, func(mount string) error {
				_, err := readAll(ctx, plainReader(filepath.Join(mount, name)), files, readers)
				return err
			})
		}
		if err == nil && t.cfg.Peers && noRclone == nil {
			theirs[round], err = rate(func() error {
				return t.runRclone(ctx, t.store.addr(), "copy", "--transfers", "64", dir, ":s3:plain/"+name)
			})
		}
		if err != nil {
			return err
		}
	}
	rates := &table{title: "Copying a tree of small files to a bucket with S3's rates", heads: []string{"what", "files/s"}}
	rates.add("spokefs cp -r", number(middleOf(ours)))
	rates.add("rclone copy, 64 transfers", number(middleOf(theirs)))
	t.report.tables = append(t.report.tables, rates)
	t.report.figure(figure{id: treeCopy, what: "spokefs cp -r of small files", conditions: []condition{
		versus("rclone copy with 64 transfers", middleOf(ours), middleOf(theirs), 1),
	}})
	return nil
}
