package main

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestTheOnlyNamespaceMayBeLeftOut(t *testing.T) {
	sh := newShellAtHub(t)
	for _, line := range []string{"ls", "ls data", "ls /", "ls :/", "ls data:/file"} {
		sh.says(line, "file")
	}
	sh.run("snapshot create v1")
	sh.fails("snapshot create data", "give the snapshot's name")
	sh.says("snapshot list", "v1")
	sh.run("snapshot restore :/file v1 --to data:/copy")
	sh.fails("snapshot restore :/file v1 --to other:/copy", "stays within its own")
	sh.fails("snapshot restore :/file v2", "'spokefs history' shows")
	sh.fails("snapshot restore :/flie v1", `/flie: not exist: snapshot "v1" has no such path`)
	sh.fails("snapshot restore :/file v1 --to /gone/file", "/gone: not exist: the destination's directory must exist")
	sh.says("cat :/copy", "content")
	sh.run("cp file :/second")
	sh.says("du", "21 B")
	sh.says("imports", "SOURCE")
	sh.fails("hub rotate", "not encrypted")
	sh.run("portal create view")
	sh.says("portal update view --path data:/later", `has the directory "/later"`)
	sh.fails("portal update view --path other:/", "the portal exports data")
	sh.run("snapshot remove v1")
	sh.run("residency set --allow country=de")
	sh.says("residency show data:/file", "de")
	sh.fails("residency write-off data", "give the spoke or node")
	sh.fails("residency write-off gone/node", "gone")
	sh.fails("residency discard gone --accept-loss", "gone")
	sh.run("residency remove")
	sh.says("undelete-pack", "0 packs")
	sh.says("undelete-pack data:/file", "0 packs")
	sh.fails("spoke grant west data:/file", "a whole namespace")
	sh.says("fsck data:/file", "clean")
	sh.run("hub backup")
	sh.says("hub export hub.toml :/ out", "3 files")
	sh.fails("rm "+sh.dir+"/file", "not on a mount")
	sh.fails("cat data:/", "read data:/")

	sh.run("namespace create other")
	sh.fails("snapshot list", "there are 2 namespaces")
	sh.fails("residency remove", "there are 2 namespaces")
	sh.run("hub backup")
	sh.fails("hub export hub.toml / out", "NAMESPACE:/PATH")
	sh.fails("rm :/file", "as in data:/file")
}

func TestCommandsTakePathsOnAMount(t *testing.T) {
	testenv.Long(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShellAtHub(t)
	sh.run("namespace create other")
	sh.run("mkdir data:/team")
	sh.run("portal create team --namespace data --path /team")
	sh.run("mount team mnt --data hub")
	sh.run("mkdir mnt/a/b")
	sh.run("cp file mnt/a/f")
	sh.run("portal create moved --namespace data --path mnt/a/b")
	sh.says("portal update moved --path "+sh.dir+"/mnt/a", "data:/team/a")
	sh.says("cat moved:/f", "content")
	sh.run("portal remove moved")
	sh.run("user create ann --uid 1001 --home " + sh.dir + "/mnt/a/b")
	sh.says("user show ann", "/team/a/b")
	must(t, os.Symlink("f", sh.dir+"/mnt/a/link"))
	sh.says("cat mnt/a/link", "content")
	sh.fails("cat team:/a/link", `symbolic link to "f"`)
	sh.run("rm mnt/a/link")
	sh.says("du mnt/a", "7 B")
	sh.run("trace mnt/a --for 1ms -o trace.csv")
	sh.fails("mkdir mnt/a/f", "f: not ")
	sh.run("portal create view --path mnt/a")
	sh.says("cat view:/f", "content")
	sh.run("quota set mnt/a/b --files 10")
	sh.says("quota list mnt/", "/team/a/b")
	sh.run("snapshot create mnt/a v1")
	sh.says("snapshot list data", "/team/a")
	sh.says("history "+sh.dir+"/mnt/a/f", "v1")
	sh.run("portal create frozen --namespace data --path /team/a --snapshot v1")
	sh.run("mount frozen frozen --data hub --read-only --no-open")
	sh.says("cat frozen/f", "content")
	sh.run("snapshot restore mnt/a/f v1 --to mnt/a/g")
	sh.says("cat data:/team/a/g", "content")
	sh.fails("residency set mnt/ --allow country=de", "cannot be limited to /team")
	sh.run("residency set data --allow country=de")
	sh.says("residency show mnt/a", "de")
	sh.run("residency remove data")
	sh.says("undelete-pack mnt/a", "0 packs")
	sh.run("hub backup")
	sh.says("hub export hub.toml mnt/a out", "2 files")
	sh.fails("rm -r mnt/a/..", "without '.' and '..'")
	sh.fails("rm -r mnt/", "the root of a portal")
}

func TestCommandsTakePathsOnAnNFSMount(t *testing.T) {
	testenv.Long(t)
	if err := harness.Available(); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShell(t)
	sh.startHub()
	nfs := netip.MustParseAddrPort(sh.addr())
	sh.startSpoke(fmt.Sprintf("[spoke.nfs]\nlisten = '%s'\n", nfs))
	sh.run("mkdir data:/team/a --socket hub")
	self, err := os.Executable()
	must(t, err)
	// The guest has no node, so the commands get only as far as naming the portal.
	script := fmt.Sprintf(`export %s=1 HOME=/tmp
mkdir /tmp/v3 /tmp/v4 /tmp/all
mount.nfs $SERVER:/data/team /tmp/v3 -o vers=3,nolock,retry=0,proto=tcp,port=%[2]d,mountport=%[2]d,mountproto=tcp
mount.nfs $SERVER:/data/team /tmp/v4 -o vers=4.2,retry=0,port=%[2]d
mount.nfs $SERVER:/ /tmp/all -o vers=4.2,retry=0,port=%[2]d
for dir in v3 v4 all/data/team; do /host/program snapshot restore other:/x s --to /tmp/$dir/a 2>&1 || true; done
mkdir /tmp/whole
mount.nfs $SERVER:/data /tmp/whole -o ro,vers=3,nolock,retry=0,proto=tcp,port=%[2]d,mountport=%[2]d,mountproto=tcp
for dir in whole all/data; do echo "inode $(stat -c %%i /tmp/$dir) $(cat /tmp/$dir/.spokefs-origin-%032[3]d)"; done
`, asProgram, nfs.Port(), 0)
	out, err := harness.KernelNFS{NFS: int(nfs.Port()), Program: self}.Run(t.Context(), script)
	origins := regexp.MustCompile(`inode 1 {"namespace":"\w{16}","root":"0+1"`).FindAllString(out, -1)
	if err != nil || strings.Count(out, "--to is in the portal data") != 3 || len(origins) != 2 {
		t.Errorf("%v\n%s", err, out)
	}
}
