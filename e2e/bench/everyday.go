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

	"github.com/spokefs/spokefs/e2e/harness"
)

// everydayFiles is the size of the tree at scale 1.
const everydayFiles = 2000

// maxJuiceFSFiles bounds the tree for JuiceFS, which would take hours for the whole one over the link.
const maxJuiceFSFiles = 20

// everydayInputs adds to unpacking's tree a branch that changes three files in ten, and a conda package with the same files.
const everydayInputs = `mkdir -p package/info; tar xf tree.tar -C package; cd package; find tree -type f >info/files
echo '{"name":"tree","version":"1","build":"0","build_number":0,"depends":[]}' >info/index.json
! command -v bzip2 || tar cjf ../tree-1-0.tar.bz2 info tree
cd ../tree; git checkout -qb next; for f in d*/f*[036]; do echo more >>$f; done
git -c user.name=$0 -c user.email=$0 -c gc.auto=0 -c maintenance.auto=0 commit -qam $0; git checkout -q -`

// chore is a shell script that works in the directory $0. Its loops have $n rounds.
type chore struct {
	what   string
	needs  []string
	script string
}

// newFileChores make the files on which oldFileChores work.
var newFileChores = []chore{
	{"tar x", nil, "tar xf tree.tar -C $0"},
	{"git clone", nil, "git clone -q --no-local tree $0/git"},
	{"rsync -a", []string{"rsync"}, "rsync -a package/tree/ $0/rsync"},
	{"micromamba create, from a local package", []string{"micromamba", "bzip2"},
		"HOME=$PWD micromamba create -qy --no-rc --offline -r $0/mamba -p $0/env $PWD/tree-1-0.tar.bz2; test -e $0/env/tree/d0/f0"},
	{"write, fsync and rename, n times", nil,
		"mkdir $0/save; cd $0/save; for i in $(seq $n); do echo $i >temp; sync temp; mv temp state; done"},
	{"SQLite, n INSERTs", []string{"sqlite3"},
		"mkdir $0/sql; { echo 'create table t(x);'; seq -f 'insert into t values(%g);' $n; } | sqlite3 -bail $0/sql/db"},
}

var oldFileChores = []chore{
	{"git status", nil, "git -C $0/git status"},
	{"git checkout of 30 % of the files", nil, "git -C $0/git checkout -q next"},
	{"SQLite, 100 n SELECTs", []string{"sqlite3"}, "seq -f 'select %g, count(*) from t;' ${n}00 | sqlite3 -bail $0/sql/db"},
	{"flock, 10 n times", []string{"flock"}, "for i in $(seq ${n}0); do flock $0/lock true; done"},
	{"rm -r", nil, "rm -r $0/tree"},
}

// withTree calls f with a hub of its own, which has the newest cluster version, and with unpacking's tree.
func (b *bench) withTree(ctx context.Context, files int, f func(unpacking) error) (err error) {
	w, err := harness.NewWorld(b.cfg.Binary, portal)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close(), os.RemoveAll(w.Dir)) }()
	u := unpacking{w}
	if err := u.prepare(ctx, files); err != nil {
		return err
	}
	if err := f(u); err != nil {
		return w.Explain(err)
	}
	return nil
}

// everyday times real tools on the local disk, at a spoke beside the hub, at a far one, and on JuiceFS behind the same link.
func (b *bench) everyday(ctx context.Context) error {
	files := max(1, int(everydayFiles*b.cfg.Scale))
	juiceFS := b.cfg.Peers && hasJuiceFS() && os.Getenv("SPOKEFS_MINIO") != ""
	if juiceFS && files > maxJuiceFSFiles {
		if err := b.everydayTable(ctx, files, false); err != nil {
			return err
		}
		files = maxJuiceFSFiles
	}
	return b.everydayTable(ctx, files, juiceFS)
}

func (b *bench) everydayTable(ctx context.Context, files int, juiceFS bool) error {
	return b.withTree(ctx, files, func(u unpacking) error {
		e := &everydayRun{bench: b, u: u, rounds: max(1, files/100), cells: map[string][]string{}}
		t := &table{title: fmt.Sprintf("Everyday work with %d files and n = %d, in seconds", files, e.rounds),
			heads: []string{"what", "local disk", "spoke beside the hub", "spoke at " + trainLink}}
		if err := u.sh(ctx, everydayInputs, "bench"); err != nil {
			return err
		}
		if err := e.measure(ctx, filepath.Join(u.Dir, "disk")); err != nil {
			return err
		}
		for i, wan := range []string{"", trainLink} {
			if err := e.atSpoke(ctx, fmt.Sprint("site", i), wan); err != nil {
				return err
			}
		}
		if juiceFS {
			t.heads = append(t.heads, "JuiceFS at "+trainLink)
			if err := e.onJuiceFS(ctx); err != nil {
				return err
			}
		}
		for _, c := range slices.Concat(newFileChores, oldFileChores) {
			t.add(c.what, e.cells[c.what]...)
		}
		b.report.tables = append(b.report.tables, t)
		return nil
	})
}

// everydayRun collects one column for each file system.
type everydayRun struct {
	*bench
	u      unpacking
	rounds int
	spoke  *process            // nil unless the chores run at one
	cells  map[string][]string // by chore
}

// measure does all chores in a new directory.
func (e *everydayRun) measure(ctx context.Context, dir string) error {
	e.say("everyday work in %s", dir)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	if err := e.do(ctx, newFileChores, dir); err != nil {
		return err
	}
	time.Sleep(3 * e.cfg.Least) // by default, longer than a spoke keeps the directories that it has filled
	return e.do(ctx, oldFileChores, dir)
}

func (e *everydayRun) do(ctx context.Context, chores []chore, dir string) error {
	missing := func(program string) bool {
		_, err := exec.LookPath(program)
		return err != nil
	}
	for _, c := range chores {
		cell := "not installed"
		if !slices.ContainsFunc(c.needs, missing) {
			began := time.Now()
			if err := e.u.sh(ctx, fmt.Sprintf("n=%d; %s", e.rounds, c.script), dir); err != nil {
				return err
			}
			cell = number(time.Since(began).Seconds())
			if e.spoke != nil { // the next chore must not wait for this one's uploads
				if err := e.spoke.settled(ctx); err != nil {
					return err
				}
			}
		}
		e.cells[c.what] = append(e.cells[c.what], cell)
	}
	return nil
}

func (e *everydayRun) atSpoke(ctx context.Context, name, wan string) error {
	spoke, err := e.u.Join(ctx, name, harness.Spec{Wan: wan})
	if err != nil {
		return err
	}
	mount := filepath.Join(e.u.Dir, name+"-mnt")
	if err := spoke.Mount(ctx, mount); err != nil {
		return err
	}
	e.spoke = &process{admin: spoke.Admin}
	defer func() { e.spoke = nil }()
	return errors.Join(e.measure(ctx, filepath.Join(mount, name)), spoke.Stop())
}

// onJuiceFS measures JuiceFS in its default settings, with its Redis and its MinIO behind the link.
func (e *everydayRun) onJuiceFS(ctx context.Context) (err error) {
	e.cfg.plainStore = true // like the directory that is the hub's bucket in this step
	store, err := e.startMinIO(ctx, os.Getenv("SPOKEFS_MINIO"), e.u.Dir)
	if err != nil {
		return err
	}
	defer store.stop()
	redis, addr, err := e.formatJuiceFS(ctx, store, e.u.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, redis.kill()) }()
	link, err := newRelays(trainLink)
	if err != nil {
		return err
	}
	defer link.close()
	meta, metaErr := link.to(ctx, addr)
	objects, objectsErr := link.to(ctx, store.addr())
	if err := errors.Join(metaErr, objectsErr); err != nil {
		return err
	}
	dir := filepath.Join(e.u.Dir, "juicefs-mnt")
	return e.withMount(ctx, "everyday-juicefs", dir, ".stats", func() error { return e.measure(ctx, filepath.Join(dir, "work")) },
		"juicefs", "mount", "--no-usage-report", "--no-bgjob", "--backup-meta", "0", "--bucket", "http://"+objects+"/juicefs",
		"--cache-dir", filepath.Join(e.u.Dir, "juicefs"), "redis://"+meta+"/1", dir)
}
