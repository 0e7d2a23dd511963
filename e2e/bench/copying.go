package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
	"github.com/spokefs/spokefs/e2e/harness"
)

// The job of the step "copying", at scale 1. Two cores sustain its rate even in user-mode Linux.
const (
	copyingFiles      = 6600
	copyingFileSize   = 125_000
	copyingShare      = 0.3 // of the files, which one run reads
	copyingMbit       = 100 // per second, at which the job reads
	copyingEpochs     = 2
	copyingCheckpoint = 10e6 // bytes
	copyingRTT        = 60   // ms
)

// copyingLinks are in Mbit/s. The targets apply to the link that is as fast as the job.
var copyingLinks = []int{copyingMbit / 2, copyingMbit, 4 * copyingMbit}

// besideHub stands for the link of a spoke that is next to the hub.
const besideHub = 0

// client is a way to mount a spoke.
type client struct {
	name, title string
	options     string // of the kernel's NFS client; empty: FUSE
}

var clients = []client{{"fuse", "FUSE", ""}, {"nfs3", "NFS 3", "vers=3,proto=tcp,nolock,mountport=$PORT"}, {"nfs4", "NFS 4.2", "vers=4.2"}}

func (c client) inGuest() bool { return c.options != "" }

func (c client) protocol() string {
	if c.inGuest() {
		return "nfs"
	}
	return "fuse"
}

// The two ways of copying.
const (
	wholeCopy = "rclone, whole set"
	exactCopy = "rclone, missing files"
)

// outcome is what the two runs have cost.
type outcome struct {
	seconds [2]float64 // until the checkpoint was safe
	wan     int64      // bytes, both ways
}

func (o outcome) String() string {
	return fmt.Sprintf("%.1f s, %.0f MB", o.seconds, float64(o.wan)/1e6)
}

// variant is a way for the job to get its data, over a link.
type variant struct {
	way     string
	mbit    int
	inGuest bool // the job runs in user-mode Linux
}

func (c client) over(mbit int) variant { return variant{"spokefs, " + c.title, mbit, c.inGuest()} }

// copying is one run of the step "copying". It times two runs of a PyTorch job on overlapping parts of a distant data set.
type copying struct {
	*torchBench
	parts     [2][]string // the files of each run, relative to torchFolder
	links     []int
	clients   []client
	onDisk    map[bool][2]float64 // the seconds of the job alone on a local copy, by variant.inGuest
	outcomes  map[variant]outcome
	unchanged []unchangedRow
}

func (b *bench) copying(ctx context.Context) (err error) {
	c := &copying{links: copyingLinks, onDisk: map[bool][2]float64{}, outcomes: map[variant]outcome{}}
	if len(b.cfg.links) > 0 {
		c.links = b.cfg.links
	}
	if c.clients, err = chooseClients(b.cfg.Paths); err != nil {
		return err
	}
	if _, err := exec.LookPath("rclone"); err != nil {
		return fmt.Errorf("the step copying: %w", err)
	}
	files := max(20, int(copyingFiles*b.cfg.Scale))
	return b.withTorchFiles(ctx, files, copyingFileSize, func(t *torchBench) error {
		c.torchBench = t
		stages := []func(context.Context) error{c.chooseParts, t.loadBucket, t.loadHub, c.onLocalDisk, c.measureAll, c.measureUnchanged}
		for _, stage := range stages {
			if err := stage(ctx); err != nil {
				return err
			}
		}
		return c.present()
	})
}

// chooseClients returns the clients with some names, or all.
func chooseClients(names []string) (chosen []client, _ error) {
	if len(names) == 0 {
		chosen = clients
	}
	for _, name := range names {
		i := slices.IndexFunc(clients, func(c client) bool { return c.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown path %q: want fuse, nfs3 or nfs4", name)
		}
		chosen = append(chosen, clients[i])
	}
	if slices.ContainsFunc(chosen, client.inGuest) {
		return chosen, harness.Available()
	}
	return chosen, nil
}

func (c *copying) manifest(run int) string { return filepath.Join(c.dir, fmt.Sprint("manifest", run)) }

func checkpointOf(run int) string { return fmt.Sprintf("run%d.pt", run) }

// chooseParts gives each run a random part of the files. The second half of the first part is the first half of the second.
func (c *copying) chooseParts(context.Context) error {
	var names []string
	for _, f := range shuffled(c.files, 0) {
		names = append(names, strings.TrimPrefix(f.path, torchFolder+"/"))
	}
	n := int(copyingShare * float64(len(names)))
	c.parts = [2][]string{names[:n], names[n/2:][:n]}
	return errors.Join(writeLines(c.manifest(0), c.parts[0]), writeLines(c.manifest(1), c.parts[1]))
}

func writeLines(name string, lines []string) error {
	return os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// onLocalDisk times the job on a copy, here and in the guest. That does not depend on the link, so all copies share these times.
func (c *copying) onLocalDisk(ctx context.Context) (err error) {
	if c.onDisk[false], err = c.runHere(ctx, c.bothRuns(c.local, c.local, false)); err != nil {
		return err
	}
	c.say("on the local disk: %.1f s", c.onDisk[false])
	if slices.ContainsFunc(c.clients, client.inGuest) {
		c.onDisk[true], err = c.runInGuest(ctx, 0, c.bothRuns(c.local, "/tmp", false))
		c.say("on the local disk, in user-mode Linux: %.1f s", c.onDisk[true])
	}
	return err
}

// includes reports whether a variant is measured. The guest takes long, so it gets the other links only if they are named.
func (c *copying) includes(v variant) bool {
	return !v.inGuest || v.mbit == besideHub || v.mbit == copyingMbit || len(c.cfg.links) > 0
}

func (c *copying) measureAll(ctx context.Context) error {
	for _, mbit := range c.links {
		for _, way := range []string{wholeCopy, exactCopy} {
			o, err := c.copyFirst(ctx, way, mbit)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", way, linkName(mbit), err)
			}
			c.say("%s, %s, without the job: %v", way, linkName(mbit), o)
			for inGuest, job := range c.onDisk {
				if v := (variant{way, mbit, inGuest}); c.includes(v) {
					c.outcomes[v] = outcome{[2]float64{o.seconds[0] + job[0], o.seconds[1] + job[1]}, o.wan}
				}
			}
		}
	}
	for _, mbit := range append([]int{besideHub}, c.links...) {
		for _, client := range c.clients {
			if !c.includes(client.over(mbit)) {
				continue
			}
			if err := c.bed.RestartCold(ctx, 0); err != nil {
				return err
			}
			o, err := c.onSpoke(ctx, client, mbit, c.wholeSet(), func(dir string) job { return c.bothRuns(dir, dir, true) })
			if err != nil {
				return fmt.Errorf("%s, %s: %w", client.title, linkName(mbit), err)
			}
			c.say("%s, %s: %v", client.title, linkName(mbit), o)
			c.outcomes[client.over(mbit)] = o
		}
	}
	return nil
}

func linkName(mbit int) string {
	if mbit == besideHub {
		return "at the hub"
	}
	return fmt.Sprint(mbit, " Mbit/s")
}

func linkShape(mbit int) string {
	if mbit == besideHub {
		return ""
	}
	return fmt.Sprintf("%dms,%dmbit", copyingRTT, mbit)
}

func (c *copying) wholeSet() int64 { return int64(len(c.files)) * copyingFileSize }

// onSpoke runs a job on a mount of a new spoke.
func (c *copying) onSpoke(ctx context.Context, client client, mbit int, cache int64, jobOn func(dir string) job) (o outcome, err error) {
	cfg := testbed.SpokeConfig{Link: linkShape(mbit), Protocol: client.protocol(), Cache: max(trainbench.MinCache, cache)}
	n, err := c.bed.StartSpoke(ctx, cfg)
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, n.Stop()) }()
	if o.seconds, err = c.runOnMount(ctx, n, client, testbed.Portal, jobOn); err != nil {
		return o, err
	}
	o.wan, err = (&process{admin: n.Admin}).wan(ctx)
	return o, errors.Join(err, c.logJobs(ctx, n))
}

// rcloneTuning keeps enough objects in flight to fill each link, and leaves out every request that a first copy can do without.
var rcloneTuning = []string{
	"--transfers", "64", "--checkers", "64", "--no-check-dest", "--use-server-modtime",
	"--s3-no-check-bucket", "--s3-no-head", "--s3-no-head-object",
}

// copyFirst times the copy before each run and the upload of its checkpoint.
func (c *copying) copyFirst(ctx context.Context, way string, mbit int) (o outcome, err error) {
	link, err := newRelays(linkShape(mbit))
	if err != nil {
		return o, err
	}
	defer link.close()
	objects, err := link.to(ctx, c.store.addr())
	if err != nil {
		return o, err
	}
	disk, list := filepath.Join(c.dir, "copy"), filepath.Join(c.dir, "missing")
	defer func() { err = errors.Join(err, os.RemoveAll(disk)) }()
	for run, part := range c.parts {
		missing := slices.DeleteFunc(slices.Clone(part), func(name string) bool { return isCopied(disk, name) })
		if err := writeLines(list, missing); err != nil {
			return o, err
		}
		download := []string{"copy", ":s3:plain/" + torchFolder + "/", disk, "--fast-list"}
		if way == exactCopy {
			download = append(download, "--files-from-raw", list, "--no-traverse")
		}
		commands := [][]string{{"copyto", filepath.Join(c.local, checkpointOf(run)), ":s3:plain/" + checkpointOf(run)}}
		if len(missing) > 0 {
			commands = slices.Insert(commands, 0, download)
		}
		unix.Sync()
		began := time.Now()
		for _, args := range commands {
			if err := c.runRclone(ctx, objects, append(args, rcloneTuning...)...); err != nil {
				return o, err
			}
		}
		o.seconds[run] = time.Since(began).Seconds()
		if i := slices.IndexFunc(part, func(name string) bool { return !isCopied(disk, name) }); i >= 0 {
			return o, fmt.Errorf("rclone has not copied %s", part[i])
		}
	}
	o.wan = link.carried.Load()
	return o, nil
}

func isCopied(disk, name string) bool {
	info, err := os.Stat(filepath.Join(disk, name))
	return err == nil && info.Size() == copyingFileSize
}
