// Command spokefs is the one binary of spokefs: hub, spoke, mounts and admin commands.
// Each command has a file here with its flags, help and output. After changing them, run `make docs`.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"reflect"
	"runtime"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/cmd/spokefs/internal/completion"
	"github.com/spokefs/spokefs/internal/notice"
)

// cli is the grammar: a field per command.
type cli struct {
	ShowVersion kong.VersionFlag `name:"version" help:"Print the version."`

	Up        upCmd        `cmd:"" help:"Run a hub and a spoke in one process with default settings. Start here."`
	Demo      demoCmd      `cmd:"" help:"Load a real tree at a hub, read it at a spoke over a shaped link by FUSE, NFS and S3, and check every byte."`
	Bench     benchCmd     `cmd:"" help:"Run benchmarks."`
	Hub       hubCmd       `cmd:"" help:"Run and manage hub nodes."`
	Spoke     spokeCmd     `cmd:"" help:"Run, join and manage spokes."`
	Mount     mountCmd     `cmd:"" help:"Mount a portal on this machine through its spoke."`
	Umount    umountCmd    `cmd:"" aliases:"unmount" help:"Unmount a portal."`
	CSI       csiCmd       `cmd:"" name:"csi" help:"Run the CSI driver for Kubernetes."`
	Status    statusCmd    `cmd:"" help:"Show the state of a node or of the whole fabric, and what to do about each problem."`
	Top       topCmd       `cmd:"" help:"Show a live view of throughput, cache hits, WAN traffic, jobs and hot paths."`
	Console   consoleCmd   `cmd:"" help:"Print a one-time link that signs in to the web console."`
	Login     loginCmd     `cmd:"" help:"Log in to a hub's admin API, so that commands work from this machine."`
	Logout    logoutCmd    `cmd:"" help:"Forget a hub that you have logged in to."`
	Context   contextCmd   `cmd:"" help:"List and choose among the hubs that you have logged in to."`
	Whoami    whoamiCmd    `cmd:"" help:"Show your user and roles at the hub."`
	User      userCmd      `cmd:"" help:"Manage the users of the admin API."`
	Group     groupCmd     `cmd:"" help:"Manage groups of users."`
	Token     tokenCmd     `cmd:"" help:"Create, list and remove API tokens."`
	Tenant    tenantCmd    `cmd:"" help:"Manage tenants, which own namespaces, users and keys and see nothing of each other."`
	Residency residencyCmd `cmd:"" help:"Say where a namespace may be cached, and see where it has been (hub only)."`
	Audit     auditCmd     `cmd:"" help:"Show who changed what, and who was refused."`
	Accesses  accessesCmd  `cmd:"" help:"Show who used which path, through portals with --audit."`
	Namespace namespaceCmd `cmd:"" help:"Create, list and remove namespaces."`
	Portal    portalCmd    `cmd:"" help:"Create, list and remove portals: the subtrees that spokes export."`
	Key       keyCmd       `cmd:"" help:"Create, list and remove S3 keys."`
	Ls        lsCmd        `cmd:"" help:"List a directory of a portal."`
	Cat       catCmd       `cmd:"" help:"Print a file of a portal."`
	Rm        rmCmd        `cmd:"" help:"Remove a file or a large tree of a portal."`
	Cp        cpCmd        `cmd:"" help:"Copy files and trees into or out of a portal, with their modes."`
	Mkdir     mkdirCmd     `cmd:"" help:"Create a directory of a portal, and its missing parents."`
	SetAccess setAccessCmd `cmd:"" help:"Set the owner and the mode of a file or directory of a portal."`
	Warm      warmCmd      `cmd:"" help:"Fetch a subtree into a spoke's cache, and manage such jobs."`
	Pin       pinCmd       `cmd:"" help:"Fetch a subtree into a spoke's cache and keep it there."`
	Unpin     unpinCmd     `cmd:"" help:"Remove the pins at and below a path."`
	Evict     evictCmd     `cmd:"" help:"Drop a subtree from a spoke's cache."`
	Slurm     slurmCmd     `cmd:"" help:"Pin what a Slurm job names while it runs, from the node's prolog and epilog."`
	Import    importCmd    `cmd:"" help:"Show the files of a bucket or a directory, without copying them."`
	Imports   importsCmd   `cmd:"" help:"List a namespace's imports and their progress."`
	Export    exportCmd    `cmd:"" help:"Copy a directory to ordinary objects or files, once or on a schedule."`
	Exports   exportsCmd   `cmd:"" help:"List a namespace's exports and their progress."`
	Snapshot  snapshotCmd  `cmd:"" help:"Create, list, remove and schedule snapshots, and restore from them."`
	History   historyCmd   `cmd:"" help:"List the versions of a file in snapshots."`
	Quota     quotaCmd     `cmd:"" help:"Set, list and remove quotas on namespaces and directories."`
	Du        duCmd        `cmd:"" help:"Show the size of a directory, by subdirectory or by owner."`
	Parked    parkedCmd    `cmd:"" help:"List the files whose writes could not be published in their place."`
	Revoke    revokeCmd    `cmd:"" help:"Release files that are held for an unreachable spoke."`
	Outcome   outcomeCmd   `cmd:"" help:"Look up the result of an interrupted operation by its ID (hub only)."`
	NFS       nfsCmd       `cmd:"" name:"nfs" help:"List NFS clients, and end one."`
	Jobs      jobsCmd      `cmd:"" help:"Show the jobs that are reading through this node, and what prefetch does for them."`
	Run       runCmd       `cmd:"" help:"Run a Python program so that its PyTorch loaders tell the mount what they will read."`
	Explain   explainCmd   `cmd:"" help:"Explain why a file is or is not in the cache."`
	Trace     traceCmd     `cmd:"" help:"Record the reads of a namespace at this node, for 'bench prefetch --trace'."`
	Fsck      fsckCmd      `cmd:"" help:"Check the hub's metadata and pack index, and optionally repair them."`
	GC        gcCmd        `cmd:"" name:"gc" help:"Collect garbage, and account for every byte in the bucket."`
	Scrub     scrubCmd     `cmd:"" help:"Verify all packs of a namespace now, and repair the damaged ones."`
	Undelete  undeleteCmd  `cmd:"" name:"undelete-pack" help:"Recover condemned packs that have not been deleted yet."`
	Version   versionCmd   `cmd:"" help:"Print the version."`

	Doctor     doctorCmd     `cmd:"" help:"Check this machine, its config files, ports, disks, clock and bucket."`
	Config     configCmd     `cmd:"" help:"Check config files."`
	Support    supportCmd    `cmd:"" name:"support-bundle" help:"Collect what is needed to report a problem, without secrets."`
	Completion completionCmd `cmd:"" help:"Print a shell's completion script."`
	Man        manCmd        `cmd:"" help:"Write the manual pages."`
}

const about = `spokefs shows one set of files at many sites, coherent and at local speed.

A hub stores namespaces: metadata in a replicated log, content as deduplicated chunks in a bucket.
Spokes at other sites cache them, and export portals over NFS, FUSE and S3.

Start with 'spokefs up', or 'spokefs demo' to see it work on a tree of yours. To set up a real hub,
see 'spokefs hub init --help'.`

func main() {
	hideTokens()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	switch filepath.Base(os.Args[0]) {
	case helperName:
		os.Exit(mountHelper(ctx, os.Args[1:]))
	case umountHelperName:
		os.Exit(umountHelper(ctx, os.Args[1:]))
	}
	if len(os.Args) > 1 && os.Args[1] == completion.Verb {
		fmt.Println(completion.Complete(documentedGrammar(), os.Args[2:]))
		return
	}
	var c cli
	ctx = notice.To(ctx, func(text string) { notef("warning: %s", text) })
	k := kong.Parse(&c, append(grammar(), kong.BindTo(ctx, (*context.Context)(nil)))...)
	err := refuseEmpty(k)
	if err == nil {
		err = k.Run()
	}
	if err != nil {
		printError(withRemedy(err, k.Selected().Path()))
		os.Exit(1)
	}
}

// grammar returns the options with which the command line is parsed.
func grammar() []kong.Option {
	return []kong.Option{
		kong.Name("spokefs"), kong.Description(about), kong.UsageOnError(),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoExpandSubcommands: true}),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(durationMapper)),
		kong.NamedMapper("path", kong.MapperFunc(pathMapper)),
		kong.Vars{"version": "spokefs " + version(), "data": defaultData()},
	}
}

// defaultData is where `up` keeps its state.
func defaultData() string {
	if d := os.Getenv("XDG_DATA_HOME"); d != "" {
		return d + "/spokefs"
	}
	if home, err := os.UserHomeDir(); err == nil {
		return home + "/.local/share/spokefs"
	}
	return "/var/lib/spokefs"
}

type versionCmd struct{ output }

// Run implements the command.
func (c *versionCmd) Run() error {
	build := object{"version": version(), "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH}
	return c.show(build, func() { printLine("spokefs", version()) })
}
