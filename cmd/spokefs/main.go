// Command spokefs is the one binary of spokefs: hub, spoke, mounts and the operator's verbs.
// There is a file per command: flags and help here, the work in cmd/spokefs/node and below.
package main

import (
	"context"
	"os"
	"os/signal"
	"reflect"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/alecthomas/kong"
)

// cli is the grammar: a field per command.
type cli struct {
	Up        upCmd        `cmd:"" help:"Run a hub and a spoke in one process, with defaults: the first thing to try."`
	Demo      demoCmd      `cmd:"" help:"Load a real tree at a hub, read it at a spoke over a shaped link by FUSE, NFS and S3, and check every byte."`
	Bench     benchCmd     `cmd:"" help:"Run benchmarks."`
	Hub       hubCmd       `cmd:"" help:"Run a hub node from a config file."`
	Spoke     spokeCmd     `cmd:"" help:"Run a spoke node, or make this machine one."`
	Mount     mountCmd     `cmd:"" help:"Mount a portal on this machine through its spoke."`
	Status    statusCmd    `cmd:"" help:"Tell how a node is."`
	Namespace namespaceCmd `cmd:"" help:"Create and list namespaces."`
	Portal    portalCmd    `cmd:"" help:"Create, list and remove portals: the subtrees that spokes show."`
	Key       keyCmd       `cmd:"" help:"Create, list and remove S3 keys."`
	Ls        lsCmd        `cmd:"" help:"List a directory of a portal."`
	Cat       catCmd       `cmd:"" help:"Print a file of a portal."`
	Cp        cpCmd        `cmd:"" help:"Copy files and trees into or out of a portal."`
	Warm      warmCmd      `cmd:"" help:"Fetch a subtree into a spoke's cache, and manage such jobs."`
	Pin       pinCmd       `cmd:"" help:"Fetch a subtree into a spoke's cache and keep it there."`
	Unpin     unpinCmd     `cmd:"" help:"Remove the pins at and below a path."`
	Evict     evictCmd     `cmd:"" help:"Drop a subtree from a spoke's cache."`
	Import    importCmd    `cmd:"" help:"Make files of the objects in an S3 bucket, without copying them."`
	Imports   importsCmd   `cmd:"" help:"List the imports of a namespace, and how far they are."`
	Snapshot  snapshotCmd  `cmd:"" help:"Create, list, remove and schedule snapshots, and restore from them."`
	History   historyCmd   `cmd:"" help:"List the versions that snapshots have of a file."`
	Quota     quotaCmd     `cmd:"" help:"Limit namespaces and directories."`
	Revoke    revokeCmd    `cmd:"" help:"Release files that are held for a spoke that is cut off."`
	Outcome   outcomeCmd   `cmd:"" help:"At the hub: tell what became of a change whose outcome was unknown."`
	Jobs      jobsCmd      `cmd:"" help:"Show the jobs that are reading through this node, and what prefetch does for them."`
	Explain   explainCmd   `cmd:"" help:"Say why a file is or is not in the cache."`
	Trace     traceCmd     `cmd:"" help:"Record the reads of a namespace at this node, for 'bench prefetch --trace'."`
	Fsck      fsckCmd      `cmd:"" help:"Check the hub's metadata and its packs' index; prints each finding."`
	GC        gcCmd        `cmd:"" name:"gc" help:"Explain every byte in the bucket, and collect garbage."`
	Scrub     scrubCmd     `cmd:"" help:"Read and verify all packs of a namespace now, and heal the bad ones."`
	Undelete  undeleteCmd  `cmd:"" name:"undelete-pack" help:"Take back packs that are condemned and not deleted yet."`
	Version   versionCmd   `cmd:"" help:"Print the version."`
}

const about = `spokefs shows one set of files at many sites, coherent and at local speed.

A hub keeps namespaces: metadata in a replicated log, content as deduplicated chunks in a bucket.
Spokes elsewhere show portals of them as NFS, FUSE and S3.

Start with 'spokefs up', or 'spokefs demo' to see it work on a tree of yours.`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var c cli
	k := kong.Parse(&c, append(grammar(), kong.BindTo(ctx, (*context.Context)(nil)))...)
	if err := k.Run(); err != nil {
		printError(err)
		os.Exit(1)
	}
}

// grammar returns the options with which the command line is parsed.
func grammar() []kong.Option {
	return []kong.Option{
		kong.Name("spokefs"), kong.Description(about), kong.UsageOnError(),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoExpandSubcommands: true}),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(durationMapper)),
		kong.Vars{"version": version(), "data": defaultData()},
	}
}

// version is the module's version and revision, as the build recorded them.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	v := info.Main.Version
	if v == "" || v == "(devel)" {
		v = "v0.1-dev"
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 12 {
			v += " " + s.Value[:12]
		}
	}
	return v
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

type versionCmd struct{}

// Run implements the command.
func (versionCmd) Run() error {
	printLine("spokefs", version())
	return nil
}
