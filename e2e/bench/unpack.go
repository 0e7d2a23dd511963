package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/system"
)

// The tree of remote-unpack, at scale 1, and the links that it is unpacked behind.
const (
	treeFiles  = 5000
	treeFanOut = 50 // files in a directory
	nearRTT    = time.Millisecond
	farRTT     = 100 * time.Millisecond
)

// unpacker is a program that makes many small files.
type unpacker struct {
	what   string
	trips  int   // round trips that it may take beside 1.5 times its time nearby
	absent error // why it cannot run here
	// run makes dir/tree in the namespace through a spoke, and says how long that took.
	run func(ctx context.Context, spoke *harness.Node, dir string) (time.Duration, error)
}

// unpacking is the setup of remote-unpack. Its directory holds tree, a git repository, and tree.tar.
type unpacking struct {
	*harness.World
}

// unpack measures remote-unpack: real tar and git behind a short link and a long one.
func (b *bench) unpack(ctx context.Context) (err error) {
	w, err := harness.NewWorld(b.cfg.Binary, portal)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close(), os.RemoveAll(w.Dir)) }()
	u, files := unpacking{w}, max(1, int(treeFiles*b.cfg.Scale))
	if err := u.prepare(ctx, files); err != nil {
		return err
	}
	fig := figure{id: remoteUnpack, what: fmt.Sprintf("%d small files made at %v RTT, against the same at %v", files, farRTT, nearRTT)}
	t := &table{title: fmt.Sprintf("Unpacking %d small files", files),
		heads: []string{"what", "RTT", "seconds", "then until all is at the hub"}}
	b.report.tables = append(b.report.tables, t)
	for i, p := range []unpacker{
		{"tar x, FUSE", 20, nil, u.mounted("tar xf tree.tar -C $0")},
		{"git clone, FUSE", 40, nil, u.mounted("git clone -q --no-local tree $0/tree")},
		{"tar x, NFS with durable=spoke, from a kernel in user mode", 20, harness.Available(), u.overNFS},
	} {
		c := condition{what: fmt.Sprintf("%s: of 1.5 times that and %d RTT", p.what, p.trips), unit: "ratio", target: 1, most: true}
		if p.absent != nil {
			c.absent = p.absent.Error()
			fig.conditions = append(fig.conditions, c)
			continue
		}
		var took [2]time.Duration
		for j, rtt := range []time.Duration{nearRTT, farRTT} {
			b.say("%s, at %v", p.what, rtt)
			var behind time.Duration
			if took[j], behind, err = u.measure(ctx, p, fmt.Sprint("run", 2*i+j), fmt.Sprintf("%v,%dmbit", rtt, b.cfg.Mbit)); err != nil {
				return w.Explain(fmt.Errorf("%s: %w", p.what, err))
			}
			t.add(p.what, rtt.String(), number(took[j].Seconds()), number(behind.Seconds()))
		}
		c.value = float64(took[1]) / float64(took[0]*3/2+time.Duration(p.trips)*farRTT)
		fig.conditions = append(fig.conditions, c)
	}
	b.report.figure(fig)
	return nil
}

// sh runs a script in the world's folder, with $0, and without anybody's settings for git.
func (u unpacking) sh(ctx context.Context, script, arg string) error {
	cmd := exec.CommandContext(ctx, "sh", "-ec", script, arg)
	cmd.Dir, cmd.Env = u.Dir, []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1"}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return nil
}

// prepare makes the tree, of files up to 8 KiB, and starts the hub.
func (u unpacking) prepare(ctx context.Context, files int) error {
	random := rand.NewChaCha8([32]byte{11})
	for i := range files {
		dir := filepath.Join(u.Dir, "tree", fmt.Sprint("d", i/treeFanOut))
		data := make([]byte, random.Uint64()%(8<<10))
		random.Read(data)
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, fmt.Sprint("f", i)), data, 0o644)); err != nil {
			return err
		}
	}
	const pack = "tar cf tree.tar tree; cd tree; git init -q; git add .; " +
		"git -c user.name=$0 -c user.email=$0 -c gc.auto=0 -c maintenance.auto=0 commit -qm $0; git repack -qad"
	if err := u.sh(ctx, pack, "bench"); err != nil {
		return err
	}
	if err := u.StartHub(ctx, harness.Spec{}); err != nil {
		return err
	}
	if err := u.Hub.Mount(ctx, filepath.Join(u.Dir, "home-mnt")); err != nil {
		return err
	}
	return u.Hub.Admin.SetPortal(ctx, system.Portal{
		Name: "durable", Namespace: portal, Path: "/", NoRootSquash: true, DurableAtSpoke: true,
	})
}

// measure runs a program at a new spoke, waits until the hub has all, and compares that with the tree.
func (u unpacking) measure(ctx context.Context, p unpacker, name, wan string) (took, behind time.Duration, err error) {
	if err := u.Hub.Admin.MakeDir(ctx, portal, "/"+name); err != nil {
		return 0, 0, err
	}
	spoke, err := u.Join(ctx, name, harness.Spec{NFS: true, Wan: wan})
	if err != nil {
		return 0, 0, err
	}
	if took, err = p.run(ctx, spoke, name); err != nil {
		return 0, 0, err
	}
	ended := time.Now()
	if err := (&process{admin: spoke.Admin}).settled(ctx); err != nil {
		return 0, 0, err
	}
	behind = time.Since(ended)
	if err := spoke.Stop(); err != nil {
		return 0, 0, err
	}
	return took, behind, u.sh(ctx, "diff -r -x .git tree home-mnt/$0/tree", name)
}

// mounted runs a script on the spoke's FUSE mount; $0 is the directory there.
func (u unpacking) mounted(script string) func(context.Context, *harness.Node, string) (time.Duration, error) {
	return func(ctx context.Context, spoke *harness.Node, dir string) (time.Duration, error) {
		mount := filepath.Join(u.Dir, dir+"-mnt")
		if err := spoke.Mount(ctx, mount); err != nil {
			return 0, err
		}
		began := time.Now()
		err := u.sh(ctx, script, filepath.Join(mount, dir))
		return time.Since(began), err
	}
}

// overNFS runs tar on a mount of the Linux kernel's client.
func (u unpacking) overNFS(ctx context.Context, spoke *harness.Node, dir string) (time.Duration, error) {
	addr, err := netip.ParseAddrPort(spoke.Endpoint("nfs"))
	if err != nil {
		return 0, err
	}
	out, err := harness.KernelNFS{NFS: int(addr.Port()), Program: filepath.Join(u.Dir, "tree.tar")}.Run(ctx, `set -e
mount -t nfs -o vers=3,tcp,nolock,port=$PORT,mountport=$PORT $SERVER:/durable /mnt
began=$(date +%s%N)
tar xf /host/program -C /mnt/`+dir+`
echo took $(($(date +%s%N) - began))ns
umount /mnt`)
	if err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	_, took, _ := strings.Cut(out, "took ")
	return time.ParseDuration(strings.TrimSpace(took))
}
