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

// cli is the grammar: a field per command, in the order of the help.
type cli struct {
	ShowVersion kong.VersionFlag `name:"version" help:"Print the version."`

	Up      upCmd      `cmd:"" group:"start" help:"Run a hub and a spoke in one process with default settings. Start here."`
	Demo    demoCmd    `cmd:"" group:"start" help:"Load a real tree at a hub, read it at a spoke over a shaped link by FUSE, NFS and S3, and check every byte."`
	Console consoleCmd `cmd:"" group:"start" help:"Print a one-time link that signs in to the web console."`

	Run     runCmd     `cmd:"" group:"train" help:"Run a Python program so that its PyTorch loaders tell the mount what they will read."`
	Jobs    jobsCmd    `cmd:"" group:"train" help:"Show the jobs that are reading through this node, and what prefetch does for them."`
	Explain explainCmd `cmd:"" group:"train" help:"Explain why a file is or is not in the cache."`
	Warm    warmCmd    `cmd:"" group:"train" help:"Fetch a subtree into a spoke's cache, and manage such jobs."`
	Pin     pinCmd     `cmd:"" group:"train" help:"Fetch a subtree into a spoke's cache and keep it there."`
	Unpin   unpinCmd   `cmd:"" group:"train" help:"Remove the pins at and below a path."`
	Evict   evictCmd   `cmd:"" group:"train" help:"Drop a subtree from a spoke's cache."`
	Slurm   slurmCmd   `cmd:"" group:"train" help:"Pin what a Slurm job names while it runs, from the node's prolog and epilog."`

	Mount     mountCmd     `cmd:"" group:"files" help:"Mount a portal on this machine through its spoke."`
	Umount    umountCmd    `cmd:"" group:"files" aliases:"unmount" help:"Unmount a portal."`
	Ls        lsCmd        `cmd:"" group:"files" help:"List a directory of a portal."`
	Cat       catCmd       `cmd:"" group:"files" help:"Print a file of a portal."`
	Cp        cpCmd        `cmd:"" group:"files" help:"Copy files and trees into or out of a portal, with their modes."`
	Rm        rmCmd        `cmd:"" group:"files" help:"Remove a file or a large tree of a portal."`
	Mkdir     mkdirCmd     `cmd:"" group:"files" help:"Create a directory of a portal, and its missing parents."`
	SetAccess setAccessCmd `cmd:"" group:"files" help:"Set the owner and the mode of a file or directory of a portal."`
	Du        duCmd        `cmd:"" group:"files" help:"Show the size of a directory, by subdirectory or by owner."`

	Snapshot snapshotCmd `cmd:"" group:"recover" help:"Create, list, remove and schedule snapshots, and restore from them."`
	History  historyCmd  `cmd:"" group:"recover" help:"List the versions of a file in snapshots."`
	Parked   parkedCmd   `cmd:"" group:"recover" help:"List the files whose writes could not be published in their place."`
	Revoke   revokeCmd   `cmd:"" group:"recover" help:"Release files that are held for an unreachable spoke."`
	Outcome  outcomeCmd  `cmd:"" group:"recover" help:"Look up the result of an interrupted operation by its ID (hub only)."`

	Import  importCmd  `cmd:"" group:"move" help:"Show the files of a bucket or a directory, without copying them."`
	Imports importsCmd `cmd:"" group:"move" help:"List a namespace's imports and their progress."`
	Export  exportCmd  `cmd:"" group:"move" help:"Copy a directory to ordinary objects or files, once or on a schedule."`
	Exports exportsCmd `cmd:"" group:"move" help:"List a namespace's exports and their progress."`

	Hub       hubCmd       `cmd:"" group:"setup" help:"Run and manage hub nodes."`
	Spoke     spokeCmd     `cmd:"" group:"setup" help:"Run, join and manage spokes."`
	Namespace namespaceCmd `cmd:"" group:"setup" help:"Create, list and remove namespaces."`
	Portal    portalCmd    `cmd:"" group:"setup" help:"Create, list and remove portals: the subtrees that spokes export."`
	Quota     quotaCmd     `cmd:"" group:"setup" help:"Set, list and remove quotas on namespaces and directories."`
	CSI       csiCmd       `cmd:"" group:"setup" name:"csi" help:"Run the CSI driver for Kubernetes."`

	User      userCmd      `cmd:"" group:"access" help:"Manage the users of the admin API."`
	Group     groupCmd     `cmd:"" group:"access" help:"Manage groups of users."`
	Key       keyCmd       `cmd:"" group:"access" help:"Create, list and remove S3 keys."`
	Token     tokenCmd     `cmd:"" group:"access" help:"Create, list and remove API tokens."`
	Tenant    tenantCmd    `cmd:"" group:"access" help:"Manage tenants, which own namespaces, users and keys and see nothing of each other."`
	Residency residencyCmd `cmd:"" group:"access" help:"Say where a namespace may be cached, and see where it has been (hub only)."`
	Audit     auditCmd     `cmd:"" group:"access" help:"Show who changed what, and who was refused."`
	Accesses  accessesCmd  `cmd:"" group:"access" help:"Show who used which path, through portals with --audit."`

	Login   loginCmd   `cmd:"" group:"login" help:"Log in to a hub's admin API, so that commands work from this machine."`
	Logout  logoutCmd  `cmd:"" group:"login" help:"Forget a hub that you have logged in to."`
	Context contextCmd `cmd:"" group:"login" help:"List and choose among the hubs that you have logged in to."`
	Whoami  whoamiCmd  `cmd:"" group:"login" help:"Show your user and roles at the hub."`

	Status  statusCmd  `cmd:"" group:"watch" help:"Show the state of a node or of the whole fabric, and what to do about each problem."`
	Top     topCmd     `cmd:"" group:"watch" help:"Show a live view of throughput, cache hits, WAN traffic, jobs and hot paths."`
	Doctor  doctorCmd  `cmd:"" group:"watch" help:"Check this machine, its config files, ports, disks, clock and bucket."`
	Config  configCmd  `cmd:"" group:"watch" help:"Check config files."`
	NFS     nfsCmd     `cmd:"" group:"watch" name:"nfs" help:"List NFS clients, and end one."`
	Trace   traceCmd   `cmd:"" group:"watch" help:"Record the reads of a namespace at this node, for 'bench prefetch --trace'."`
	Bench   benchCmd   `cmd:"" group:"watch" help:"Run benchmarks."`
	Support supportCmd `cmd:"" group:"watch" name:"support-bundle" help:"Collect what is needed to report a problem, without secrets."`

	Fsck     fsckCmd     `cmd:"" group:"repair" help:"Check the hub's metadata and pack index, and optionally repair them."`
	Scrub    scrubCmd    `cmd:"" group:"repair" help:"Verify all packs of a namespace now, and repair the damaged ones."`
	GC       gcCmd       `cmd:"" group:"repair" name:"gc" help:"Collect garbage, and account for every byte in the bucket."`
	Undelete undeleteCmd `cmd:"" group:"repair" name:"undelete-pack" help:"Recover condemned packs that have not been deleted yet."`

	Version    versionCmd    `cmd:"" group:"program" help:"Print the version."`
	Completion completionCmd `cmd:"" group:"program" help:"Print a shell's completion script."`
	Man        manCmd        `cmd:"" group:"program" help:"Write the manual pages."`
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
		kong.ExplicitGroups(tasks), kong.PostBuild(ungroupSubcommands),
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
