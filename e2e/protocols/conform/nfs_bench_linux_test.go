package conform

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
	"github.com/spokefs/spokefs/fabric/system"
)

// nfsBench is a machine that has mounted one spoke at /tmp/v3 and /tmp/v4. The portal has delegations.
type nfsBench struct {
	*testing.B
	*harness.Machine
	lan   *harness.Net
	spoke *harness.Host
	files string // a FUSE mount of the same spoke
}

func (n *nfsBench) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func openNFSBench(b *testing.B, options string) *nfsBench {
	lan := harness.OpenNet(b)
	w := harness.Open(b, harness.Spec{Net: lan})
	n := &nfsBench{B: b, Machine: lan.Machine(b), lan: lan, files: filepath.Join(w.Dir, "mnt")}
	clients := []netip.Prefix{netip.MustParsePrefix(n.Addr + "/24").Masked()}
	n.must(w.Hub.Admin.SetPortal(b.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/", Clients: clients, Delegations: true}))
	config := "[spoke.nfs]\nlisten = ':2049'\nunprivileged_clients = ['" + lan.Switch.Addr + "/32']\n" // for mountIdle's proxy
	spoke, err := w.Join(b.Context(), "east", harness.Spec{Net: lan, Config: config})
	n.must(err)
	n.must(spoke.Mount(b.Context(), n.files))
	n.must(n.Boot())
	n.spoke = spoke.Host()
	n.mount("v3", spoke.Host(), options+",vers=3,proto=tcp,nolock,port=2049,mountport=2049")
	n.mount("v4", spoke.Host(), options+",vers=4.1")
	return n
}

func (n *nfsBench) mount(name string, server *harness.Host, options string) {
	n.Machine.Run(fmt.Sprintf("mkdir /tmp/%[1]s && mount.nfs %s:/main /tmp/%[1]s -o %[3]s", name, server.Addr, options))
}

// number runs commands that print one.
func (n *nfsBench) number(commands string) float64 {
	v, err := strconv.ParseFloat(n.Machine.Run(commands), 64)
	n.must(err)
	return v
}

const ganeshaConfig = `NFS_CORE_PARAM { Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false; Enable_UDP = false; }
NFSv4 { Graceless = true; RecoveryRoot = /run/ganesha; Only_Numeric_Owners = true; }
EXPORT { Export_Id = 1; Path = %s; Pseudo = /main; Protocols = 4; Access_Type = RO; Squash = None; SecType = sys; FSAL { Name = VFS; } }
`

// mountGanesha serves a local directory with nfs-ganesha, mounts it at /tmp/ganesha, and returns it.
func (n *nfsBench) mountGanesha() string {
	if _, err := exec.LookPath("ganesha.nfsd"); err != nil {
		harness.Lacking(n.B, err)
	}
	dir, conf := n.TempDir(), filepath.Join(n.TempDir(), "conf")
	n.must(os.WriteFile(conf, fmt.Appendf(nil, ganeshaConfig, dir), 0o600))
	const script = `mount -t tmpfs t /run && mkdir /run/ganesha && exec ganesha.nfsd -F -f "$0" -L "$0.log" -p /run/ganesha/pid`
	cmd := exec.Command("unshare", "-m", "sh", "-c", script, conf)
	n.must(n.lan.Switch.Do(cmd.Start))
	n.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	n.mount("ganesha", n.lan.Switch, "ro,vers=4.1") // it tries until the server is up
	return dir
}

// serveShard gives the spoke and nfs-ganesha the same file, and returns its content.
func (n *nfsBench) serveShard() []byte {
	shard := nfsNoise(1, 64<<20)
	for _, dir := range []string{n.files, n.mountGanesha()} {
		n.must(harness.FileOp{Kind: harness.Create, Path: "shard", Data: shard, Sync: true}.Do(dir).Err())
	}
	return shard
}

// BenchmarkNFSWarmReads reports the medians of direct reads by the kernel's client. The servers take turns.
func BenchmarkNFSWarmReads(b *testing.B) {
	n := openNFSBench(b, "ro")
	n.serveShard()
	n.mountIdle(n.spoke)
	rates := map[string][]float64{}
	for b.Loop() {
		for size, count := range map[int]int{1 << 20: 64, 4 << 10: 1000} {
			for _, server := range []string{"v3", "v4", "ganesha", "idle"} {
				began := time.Now()
				n.Machine.Run(fmt.Sprintf("dd if=/tmp/%s/shard of=/dev/null iflag=direct bs=%d count=%d", server, size, count))
				unit := fmt.Sprintf("%dKiB-%s-reads/s", size>>10, server)
				rates[unit] = append(rates[unit], float64(count)/time.Since(began).Seconds())
			}
		}
	}
	reportMedians(b, rates)
}

// BenchmarkNFSSmallReads reads 4 KiB at a time by version 4.1, with clients that take far less time than user-mode Linux.
func BenchmarkNFSSmallReads(b *testing.B) {
	const mostClients = 8
	n := openNFSBench(b, "ro")
	shard := n.serveShard()
	files := map[string][]*nfs4client.File{}
	for range mostClients {
		files["v4"] = append(files["v4"], n.openShard(n.spoke))
		files["ganesha"] = append(files["ganesha"], n.openShard(n.lan.Switch))
	}
	rates := map[string][]float64{}
	for b.Loop() {
		for _, clients := range []int{1, mostClients} {
			for server, open := range files {
				unit := fmt.Sprintf("%d-clients-%s-reads/s", clients, server)
				rates[unit] = append(rates[unit], n.readPages(open[:clients], shard))
			}
		}
	}
	reportMedians(b, rates)
}

func (n *nfsBench) openShard(server *harness.Host) *nfs4client.File {
	var client *nfs4client.Client
	n.must(n.lan.Switch.Do(func() (err error) {
		client, err = nfs4client.Dial(server.Addr+":2049", "/main", 0, 0)
		return err
	}))
	n.Cleanup(client.Close)
	f, err := client.Open("shard", nfs4client.Read, 0)
	n.must(err)
	return f
}

// readPages lets each client read and check a part of the shard, and returns their reads per second.
func (n *nfsBench) readPages(files []*nfs4client.File, shard []byte) float64 {
	const reads, size = 2000, 4 << 10
	each := reads / len(files) * size
	var readers sync.WaitGroup
	began := time.Now()
	for i, f := range files {
		readers.Go(func() {
			page := make([]byte, size)
			for off := i * each; off < (i+1)*each; off += size {
				if _, err := f.ReadAt(page, int64(off)); err != nil || !bytes.Equal(page, shard[off:off+size]) {
					n.Errorf("wrong bytes at %d: %v", off, err)
					return
				}
			}
		})
	}
	readers.Wait()
	return reads / time.Since(began).Seconds()
}

func reportMedians(b *testing.B, rates map[string][]float64) {
	for unit, all := range rates {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2], unit)
	}
}

// BenchmarkNFSImports counts the calls that Python needs to import much of its library again, while the client still
// trusts the attributes of directories. Without noatime, Linux asks for a file's access time once after it has read the file.
func BenchmarkNFSImports(b *testing.B) {
	for _, atime := range []string{"noatime", "relatime"} {
		b.Run(atime, func(b *testing.B) { countImports(b, "ro,actimeo=600,"+atime) })
	}
}

func countImports(b *testing.B, options string) {
	n := openNFSBench(b, options)
	library, err := exec.Command("/usr/bin/python3", "-c", "import os; print(os.path.dirname(os.__file__))").Output()
	n.must(err)
	n.must(os.Mkdir(n.files+"/lib", 0o755))
	n.must(exec.Command("cp", "-a", string(bytes.TrimSpace(library)), n.files+"/lib").Run())
	const imports = "asyncio, argparse, csv, decimal, email.mime.multipart, http.server, json, logging.handlers, multiprocessing.pool, " +
		"pdb, sqlite3, statistics, tarfile, unittest.mock, urllib.request, uuid, xml.dom.minidom, zipfile"
	calls := func(version string) float64 {
		const count = `awk '$1 == "rpc" { print $2 }' /proc/net/rpc/nfs`
		before := n.number(count)
		return n.number(fmt.Sprintf("PYTHONHOME=/tmp/%s /usr/bin/python3 -B -S -c 'import %s' && %s", version, imports, count)) - before
	}
	first3, first4 := calls("v3"), calls("v4")
	second3, second4 := calls("v3"), calls("v4")
	for b.Loop() {
		b.ReportMetric(calls("v3"), "later-v3-calls")
		b.ReportMetric(calls("v4"), "later-v4-calls")
	}
	b.ReportMetric(first3, "first-v3-calls")
	b.ReportMetric(first4, "first-v4-calls")
	b.ReportMetric(second3, "second-v3-calls")
	b.ReportMetric(second4, "second-v4-calls")
}
