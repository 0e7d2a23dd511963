package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/cmd/spokefs/control/ops"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// pathUse is what a command does with its path.
type pathUse int

const (
	readsPath        pathUse = iota // changes nothing at the hub
	changesPath                     // must not follow a last link
	coversNamespace                 // must say that it is not limited to a directory
	changesNamespace                // must refuse a directory
)

// pathCommands has a line for each argument that names files at a hub. @ stands for that argument.
var pathCommands = map[string]pathUse{
	"ls @": readsPath, "cat @": readsPath, "du @": readsPath, "cp -r @ out": readsPath, "history @": readsPath,
	"warm start @": readsPath, "pin @": readsPath, "unpin @": readsPath, "evict @": readsPath, "explain @": readsPath,
	"accesses --path @": readsPath,

	"rm -r @": changesPath, "cp -r in @": changesPath, "mkdir @": changesPath, "set-access @ --owner 7 --mode 700": changesPath,
	"snapshot create @ new": changesPath, "snapshot remove @ own": changesPath,
	"snapshot restore @ old": changesPath, "snapshot restore data:/other old --to @": changesPath,
	"quota set @ --files 99": changesPath, "quota remove @": changesPath, "revoke @ --accept-loss": changesPath,
	"parked @ --put-back": changesPath,
	"import ~/in @":       changesPath, "export @ ~/exported": changesPath, "hub export hub.toml @ out": readsPath,
	"portal create new --path @": changesPath, "portal create newer --namespace data --path @": changesPath,
	"portal update spare --path @": changesPath, "user create new --uid 8 --home @": changesPath, "user update ann --home @": changesPath,

	"snapshot list @": coversNamespace, "snapshot schedule @": coversNamespace, "quota list @": coversNamespace,
	"imports @": coversNamespace, "exports @": coversNamespace, "parked @": coversNamespace, "residency show @": coversNamespace,
	"fsck @": coversNamespace, "gc @": coversNamespace, "scrub @": coversNamespace, "undelete-pack @": coversNamespace,
	"trace @ --for 1ms -o -": coversNamespace,

	"snapshot schedule @ --keep 1m=1": changesNamespace, "snapshot schedule @ --never": changesNamespace,
	"residency set @ --hub-only": changesNamespace, "residency remove @": changesNamespace,
	"residency discard @ west --accept-loss": changesNamespace, "residency write-off @ west": changesNamespace,
	"fsck @ --repair": changesNamespace,
	"hub rotate @":    changesNamespace, "spoke grant west @": changesNamespace, "spoke withdraw west @": changesNamespace,
}

func TestEveryCommandWithAPathIsInTheTable(t *testing.T) {
	app, err := kong.New(&cli{}, grammar()...)
	must(t, err)
	mentionsPath := regexp.MustCompile(`(?i):/(PATH|DIR)|on a mount|path in `)
	for _, cmd := range app.Model.Leaves(true) {
		values := slices.Clone(cmd.Positional)
		for _, f := range cmd.Flags {
			values = append(values, f.Value)
		}
		takesPath := slices.ContainsFunc(values, func(v *kong.Value) bool {
			return v.Name == "path" || mentionsPath.MatchString(v.Help+v.Tag.PlaceHolder)
		})
		name := strings.TrimPrefix(cmd.FullPath(), "spokefs ")
		name, _, _ = strings.Cut(name, " (") // its aliases
		listed := false
		for line := range pathCommands {
			listed = listed || strings.HasPrefix(line, name+" ")
		}
		if takesPath && !listed {
			t.Errorf("%q takes a path: add it to pathCommands", name)
		}
	}
}

// withPath returns a line of pathCommands with its argument.
func (s shell) withPath(line, path string) string {
	return strings.NewReplacer("@", path, "~", s.dir).Replace(line)
}

func TestNoCommandDropsAPartOfItsPath(t *testing.T) {
	sh := newShellAtHub(t)
	sh.run("mkdir data:/dir")
	for line, use := range pathCommands {
		switch use {
		case coversNamespace:
			sh.says(sh.withPath(line, "data:/dir"), "all of the namespace, not only data:/dir")
		case changesNamespace:
			sh.fails(sh.withPath(line, "data:/dir"), "cannot be limited to /dir")
		}
	}
	sh.run("snapshot create data all")
	sh.fails("snapshot remove data:/dir all", "is of /, not of /dir")
	sh.run("portal create dir --path data:/dir")
	sh.fails("set-access dir:/.. --owner 7 --mode 700", "leads above the root")
	sh.fails("snapshot restore data:/file all --to data:/../copy", "leads above the root")
}

func TestDotDotDropsOnlyADirectory(t *testing.T) {
	sh := newShellAtHub(t)
	must(t, os.MkdirAll(sh.dir+"/tree/a/b", 0o755))
	must(t, os.Symlink("a/b", sh.dir+"/tree/deep"))
	sh.run("cp -r tree data:/")
	sh.run("snapshot create data old")
	for _, line := range []string{
		"set-access data:/deep/.. --owner 7 --mode 700", "quota set /deep/.. --bytes 1MiB", "snapshot restore data:/a/tpyo/.. old",
		"snapshot restore data:/a old --to data:/deep/..", "cp file data:/deep/../file",
	} {
		sh.fails(line, "name the path without '..'")
	}
	sh.run("cp file data:/a/b/../../a/copy")
	sh.says("cat data:/a/copy", "content")
}

func TestAFileNeverReplacesADestinationThatEndsInASlash(t *testing.T) {
	sh := newShellAtHub(t)
	must(t, os.MkdirAll(sh.dir+"/tree/run7", 0o755))
	must(t, os.Symlink("run7", sh.dir+"/tree/latest"))
	sh.run("cp -r tree data:/")
	sh.write("other", "other")
	sh.fails("cp other data:/latest/", "not a directory")
	sh.fails("cp other data:/file/", "not a directory")
	sh.says("cat data:/file", "content")
	sh.fails("cp other data:/missing/", "not exist")
	sh.run("cp other data:/run7/")
	sh.says("cat data:/run7/other", "other")
}

func needsFUSE(t *testing.T) {
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
}

// mountedShell is newShellAtHub with data on the mount "mnt". Its directory "target" has changed since the snapshot "old".
func mountedShell(t *testing.T) shell {
	needsFUSE(t)
	sh := newShell(t)
	sh.write("hub.toml", "[hub]\ndata = '~/hub'\nlisten = '%s'\nimport_dirs = ['%s/in']\n[[hub.export]]\nto = '%[2]s/exported'\n", sh.addr(), sh.dir)
	must(t, os.Mkdir(sh.dir+"/in", 0o755))
	must(t, os.Mkdir(sh.dir+"/exported", 0o755))
	sh.write("in/f", "imported")
	sh.start("hub hub.toml").await("ready\n")
	sh.env = append(sh.env, "SPOKEFS_SOCKET=hub")
	for _, line := range []string{
		"namespace create data", "snapshot schedule --never",
		"mount data mnt --data hub", "cp -r in data:/target", "cp -r in data:/other", "snapshot create data old",
		"snapshot create data:/target own", "quota set data:/target --files 50", "portal create spare", "user create ann --uid 7",
	} {
		sh.run(line)
	}
	sh.write("mnt/target/f", "newest")
	return sh
}

// stateOf describes all that commands can change about the directory data:/target.
func (s shell) stateOf() (state []string) {
	state = []string{s.run("cat data:/target/f"), s.run("ls -l data:/target")}
	for _, line := range []string{"ls -l data", "snapshot list", "quota list", "imports", "exports", "portal list", "user show ann", "user show new"} {
		out, _ := s.try(line) // the user may not exist
		for row := range strings.Lines(out) {
			if strings.Contains(row, "target") && !strings.Contains(row, "link") {
				state = append(state, strings.Join(strings.Fields(row), " "))
			}
		}
	}
	return state
}

func TestNoChangeFollowsALastLink(t *testing.T) {
	testenv.Long(t)
	sh := mountedShell(t)
	before := sh.stateOf()
	must(t, os.Symlink("mnt/target", sh.dir+"/outside"))
	for line, use := range pathCommands {
		if use != changesPath {
			continue
		}
		for _, path := range []string{sh.dir + "/mnt/link", "mnt/link/", "data:/link", "./outside"} {
			must(t, os.RemoveAll(sh.dir+"/mnt/link"))
			must(t, os.Symlink("target", sh.dir+"/mnt/link"))
			sh.try(sh.withPath(line, path)) // it may refuse, or change the link
		}
		if after := sh.stateOf(); !slices.Equal(before, after) {
			t.Fatalf("%s has changed the link's target from\n%q to\n%q", line, before, after)
		}
	}
}

func TestARestoreOfALinkRestoresTheLink(t *testing.T) {
	testenv.Long(t)
	sh := mountedShell(t)
	link := sh.dir + "/mnt/latest"
	must(t, os.Symlink("other", link))
	sh.run("snapshot create data monday")
	must(t, os.Remove(link))
	must(t, os.Symlink("target", link))
	sh.says("cat mnt/latest/f", "newest")
	sh.run("snapshot restore mnt/latest monday")
	sh.says("cat mnt/latest/f", "imported")
	sh.says("cat data:/target/f", "newest")

	sh.run("mkdir data:/target/sub")
	must(t, os.Symlink("target/sub", sh.dir+"/mnt/deep"))
	sh.says("cat mnt/deep/../f", "newest")
	sh.fails("snapshot restore mnt/tpyo/.. old", "no such file")
	sh.fails("snapshot restore mnt/target old --to .", "is not on the mount")
}

func TestNoCommandActsOnAnotherHubThanThePathShows(t *testing.T) {
	testenv.Long(t)
	test := mountedShell(t)
	prod := shell{t: t, dir: testenv.SocketDir(t), env: test.env}
	prod.startHub()
	prod.run("portal create spare")
	prod.run("user create ann --uid 7")
	for line := range pathCommands {
		prod.fails(prod.withPath(line, test.dir+"/mnt/target"), "the mount is of another hub")
	}

	test.run("portal create team --path data:/target")
	test.run("mount team team --data hub")
	must(t, os.Rename(test.dir+"/mnt/target", test.dir+"/mnt/renamed"))
	test.prints("history team/f", "no longer exports")
	test.run("cp -r in data:/target")
	test.fails("snapshot restore team/ old", "no longer exports")
}

func TestASpokesMountIsNotWarmedAtTheHub(t *testing.T) {
	needsFUSE(t)
	sh := newShellAtHub(t)
	sh.startSpoke("")
	sh.run("mount data mnt --data spoke")
	for _, command := range []string{"warm", "pin", "unpin", "evict", "explain"} {
		sh.fails(command+" mnt/file", "choose the spoke")
		sh.run(command + " mnt/file --socket spoke")
	}
	sh.run("warm data:/file")
}

// historyDeleters has the operations that can delete earlier versions of files, each with the test that shows what it says first.
var historyDeleters = map[string]func(*testing.T){
	"snapshot.remove":  TestCommandsNameTheSnapshotsThatTheyRemove,
	"namespace.remove": TestCommandsNameTheSnapshotsThatTheyRemove,
	"schedule.set":     TestCommandsNameTheSnapshotsThatTheyRemove,
	"hub.confirm":      TestConfirmSaysWhatItDeletes,
}

// historyKeepers are the other operations that change something. gc.collect and backup.create only do early what the hub would do
// by itself, and those that discard unpublished writes need --accept-loss.
const historyKeepers = `user.set user.remove user.password user.smb-password group.set group.remove ssh-key.add ssh-key.remove
	token.create token.remove session.link key.set key.remove tenant.set tenant.remove price.set
	warm.start warm.cancel warm.resume warm.unpin warm.evict mount unmount nfs.end
	file.write file.mkdir file.remove file.access snapshot.create snapshot.restore import.start export.start export.pause export.remove
	hub.remove hub.token hub.raise hub.hold backup.create encryption.rotate encryption.rewrap fsck gc.collect gc.undelete scrub.heal held.release
	parked.put-back file.rename
	namespace.create quota.set quota.remove portal.set portal.remove residency.set residency.discard residency.write-off
	spoke.attach spoke.detach spoke.label spoke.revoke-node spoke.grant spoke.token spoke.remove spoke.revoke spoke.drain`

func TestEveryOperationSaysWhetherItDeletesHistory(t *testing.T) {
	for _, op := range ops.All() {
		action := op.Rule.Action
		known := historyDeleters[action] != nil || slices.Contains(strings.Fields(historyKeepers), action)
		if op.Rule.Audit != "" && !strings.HasPrefix(op.Rule.Route, "GET ") && !known {
			t.Errorf("add %s to historyKeepers, or make its command say what it deletes and add it to historyDeleters", action)
		}
	}
}

func TestCommandsNameTheSnapshotsThatTheyRemove(t *testing.T) {
	sh := newShellAtHub(t)
	sh.run("snapshot create data:/ first")
	sh.run("snapshot create data:/ second")
	sh.says("snapshot remove first", "removing snapshot first of data:/, taken 2")
	sh.says("snapshot schedule --keep 1000d=5", "")
	sh.prints("snapshot list", "schedule")
	sh.says("snapshot schedule --keep 1000d=4", "")

	// A period that begins now, so that the next snapshot is due and displaces the first.
	shorten := fmt.Sprintf("snapshot schedule --keep %dns=1", time.Now().UnixNano())
	terminal := harness.NewTerminal(t)
	terminal.Start(t, sh.command(shorten))
	terminal.Await(t, "remove 1 snapshot for good? [y/N]")
	terminal.Type(t, "\n")
	terminal.Await(t, "nothing was changed")
	sh.says("snapshot schedule", "24000h")
	sh.says(shorten, `the new schedule removes these snapshots: "2`)
	sh.says("snapshot schedule --never", "until you remove them")
	sh.says("namespace remove data --force --with-files", `removes these snapshots: "second" "2`)
}

func TestConfirmSaysWhatItDeletes(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	sh.env = append(sh.env, "SPOKEFS_SOCKET=hub")
	must(t, os.Mkdir(sh.dir+"/bucket", 0o700))
	sh.write("hub.toml", "[hub]\ndata = '~/hub'\nlisten = '%s'\n[hub.bucket]\nkind = 'folder'\npath = '~/bucket'\n", sh.addr())
	hub := sh.start("hub hub.toml")
	hub.await("ready\n")
	sh.run("namespace create data")
	sh.says("hub confirm", "nothing to confirm")
	sh.run("hub backup")
	must(t, hub.stop(syscall.SIGTERM))
	must(t, os.RemoveAll(sh.dir+"/hub"))
	sh.run("hub restore hub.toml")
	sh.start("hub hub.toml").await("ready\n")
	sh.says("hub confirm", "will now delete the backups beyond")
}
