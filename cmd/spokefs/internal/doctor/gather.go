package doctor

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/machine"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/host/diskcache"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
	"github.com/spokefs/spokefs/storage/disk"
)

// probeTimeout bounds each connection and each question to a node.
const probeTimeout = 10 * time.Second

// Gather collects the facts about this machine and the given config files. It is safe beside running nodes: it writes
// only a temporary file in each data or cache directory and a temporary object in each bucket.
func Gather(ctx context.Context, files []string, h host.Host) Facts {
	f := Facts{Machine: gatherMachine(h)}
	for _, file := range files {
		f.Nodes = append(f.Nodes, gatherNode(ctx, file, h))
	}
	return f
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// readText returns the trimmed content of a file, or "" if it cannot be read.
func readText(path ...string) string {
	content, _ := os.ReadFile(filepath.Join(path...))
	return strings.TrimSpace(string(content))
}

// lastNumber returns the last of the numbers in a file of /proc or /sys, or 0.
func lastNumber(path ...string) int64 {
	words := strings.Fields("0 " + readText(path...))
	n, _ := strconv.ParseInt(words[len(words)-1], 10, 64)
	return n
}

func gatherMachine(h host.Host) Machine {
	m := Machine{
		Now: h.Now(), Kernel: readText("/proc/sys/kernel/osrelease"), FUSEError: text(fuse.Available()),
		Swap:       strings.Contains(readText("/proc/swaps"), "\n"), // the first line is a header
		TCPReceive: lastNumber("/proc/sys/net/ipv4/tcp_rmem"), TCPSend: lastNumber("/proc/sys/net/ipv4/tcp_wmem"),
		Congestion:       readText("/proc/sys/net/ipv4/tcp_congestion_control"),
		CongestionLoaded: strings.Fields(readText("/proc/sys/net/ipv4/tcp_available_congestion_control")),
	}
	if state, err := unix.Adjtimex(&unix.Timex{}); err == nil {
		m.ClockSynced = new(state != unix.TIME_ERROR)
	}
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) == nil {
		m.OpenFiles = limit.Max
	}
	table, _ := mounts.Read() // without /proc there is nothing to report
	m.FUSEControl = slices.ContainsFunc(table, func(e mounts.Entry) bool { return e.Type == "fusectl" })
	m.NFSMounts = nfsMounts(table, "/sys/class/bdi")
	return m
}

// nfsMounts returns the mounts that could be of a spoke.
func nfsMounts(table mounts.Table, bdiDir string) (all []NFSMount) {
	for _, e := range table {
		if (e.Type == "nfs" || e.Type == "nfs4") && readText(bdiDir, e.Device, "read_ahead_kb") != "" {
			all = append(all, NFSMount{e.Dir, e.Device, lastNumber(bdiDir, e.Device, "read_ahead_kb")})
		}
	}
	return all
}

func gatherNode(ctx context.Context, file string, h host.Host) Node {
	cfg, err := config.LoadNode(file)
	if err != nil {
		return Node{File: file, ConfigError: err.Error()}
	}
	n := Node{File: file, IsHub: cfg.Hub != nil, WantsFUSE: cfg.Spoke != nil && len(cfg.Spoke.FUSE) > 0}
	n.askNode(ctx, filepath.Join(cfg.DataDir(), "admin.sock"))
	n.Ports = gatherPorts(ctx, cfg.Listeners(), n.Running, h)
	if hub := cfg.Hub; hub != nil {
		n.Disks = gatherDisks("hub", hub.Data, 0, hub.DiskCache())
		if hub.Bucket.Remote() {
			n.Bucket = gatherBucket(ctx, *hub, h)
		} else {
			n.Disks = append(n.Disks, gatherDisk("hub.bucket.path", hub.Bucket.Path, 0))
		}
	}
	if spoke := cfg.Spoke; spoke != nil {
		spoke.Cache = diskcache.SpokeSize(*spoke, func(path string) (disk.Dir, error) { return h.OpenDir(nearestExisting(path)) })
		n.Disks = append(n.Disks, gatherDisks("spoke", spoke.Data, spoke.JournalQuota(), spoke.DiskCache())...)
		if !n.IsHub {
			n.gatherHubLink(ctx, *spoke, h)
		}
	}
	return n
}

func (n *Node) askNode(ctx context.Context, socket string) {
	conn, err := net.DialTimeout("unix", socket, probeTimeout)
	if err != nil {
		return
	}
	conn.Close()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	s, err := admin.Dial(socket).Status(ctx)
	n.Running, n.StatusError, n.Problems = true, text(err), s.Problems
	n.Level = s.Level
	for _, f := range s.Findings {
		if !slices.Contains(n.Alerts, f.Code) {
			n.Alerts = append(n.Alerts, f.Code)
		}
	}
}

func gatherPorts(ctx context.Context, all []config.Listener, running bool, h host.Host) (ports []Port) {
	for _, l := range all {
		p := Port{Key: l.Key, Address: l.Address}
		if !running {
			listener, err := h.Listen(l.Address)
			if p.Error = text(err); err == nil {
				defer listener.Close() // held until the end, so that two keys with one address are noticed
			}
		} else if !strings.HasSuffix(l.Address, ":0") {
			p.Error = tryDial(ctx, l.Address, h.Dial)
		}
		ports = append(ports, p)
	}
	return ports
}

func tryDial(ctx context.Context, address string, dial host.Dialer) string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := dial(ctx, address)
	if err == nil {
		conn.Close()
	}
	return text(err)
}

func (n *Node) gatherHubLink(ctx context.Context, cfg config.Spoke, h host.Host) {
	id, err := loadIdentity(cfg.Data, h)
	if n.JoinError = text(err); err != nil {
		return
	}
	n.CertFrom, n.CertUntil = id.Cert.NotBefore, id.Cert.NotAfter
	hubs := cfg.Hubs()
	if len(hubs) == 0 {
		hubs = strings.Split(readText(cfg.Data, "hub"), ",")
	}
	for _, address := range hubs {
		hub := Port{Address: address, Error: tryDial(ctx, address, h.HubDialer())}
		n.Hubs = append(n.Hubs, hub)
		if hub.Error == "" {
			n.Content = append(n.Content, Port{Address: address, Error: text(tryContent(ctx, address, id, h.HubDialer()))})
		}
	}
}

func tryContent(ctx context.Context, address string, id *identity.Identity, dial host.Dialer) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := dial(ctx, address)
	if err != nil {
		return err
	}
	return wire.ProbeContent(ctx, conn, identity.ClientTLS(id))
}

func loadIdentity(data string, h host.Host) (*identity.Identity, error) {
	if _, err := os.Stat(data); err != nil { // opening it would create it
		return nil, err
	}
	dir, err := h.OpenDir(data)
	if err != nil {
		return nil, err
	}
	return identity.Load(dir)
}

// gatherDisks examines a data directory and the directories of its cache.
func gatherDisks(table, data string, journal int64, cache config.Cache) []Disk {
	if len(cache.Dirs) == 0 {
		journal += cache.Size.Bytes
	}
	disks := []Disk{gatherDisk(table+".data", data, journal)}
	if d := &disks[0]; d.Error == "" {
		var err error
		d.Fsync, err = measureFsync(nearestExisting(data))
		d.Error = text(err)
	}
	for _, dir := range cache.Dirs {
		disks = append(disks, gatherDisk(table+".cache_dirs", dir, cache.Size.Bytes/int64(len(cache.Dirs))))
	}
	for i := range disks {
		if d := &disks[i]; d.Error == "" && d.Free >= minFree {
			var err error
			d.WriteRate, err = measureWrites(nearestExisting(d.Path))
			d.Error = text(err)
		}
	}
	return disks
}

func nearestExisting(path string) string {
	for {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			return path
		}
		path = filepath.Dir(path)
	}
}

// gatherDisk examines a directory that may grow to budget bytes.
func gatherDisk(key, path string, budget int64) Disk {
	d := Disk{Key: key, Path: path, Wanted: budget}
	existing := nearestExisting(path)
	var st unix.Stat_t
	var fsys unix.Statfs_t
	for _, err := range []error{unix.Stat(existing, &st), unix.Statfs(existing, &fsys), unix.Access(existing+"/.", unix.W_OK)} {
		if err != nil {
			d.Error = err.Error()
			return d
		}
	}
	d.Device, d.Free, d.Unsuitable = uint64(st.Dev), int64(fsys.Bavail)*int64(fsys.Bsize), machine.Unsuitable(int64(fsys.Type))
	if existing == path && budget > 0 {
		d.Wanted = max(0, budget-usedBytes(path))
	}
	if existing == path && !strings.HasSuffix(key, "bucket.path") { // nodes of one hub may share that
		d.Mode = st.Mode & 0o7777
	}
	return d
}

// usedBytes returns the size of the files in a tree, as far as they can be read.
func usedBytes(root string) (total int64) {
	filepath.WalkDir(root, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			if info, err := e.Info(); err == nil {
				total += info.Size()
			}
		}
		return nil
	})
	return total
}

// unnamedFile creates a file that is gone once it is closed.
func unnamedFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, ".doctor-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// timeSyncedWrite returns how long a write and its fsync take. It leaves out the growth of cpuWait, the thread's waits for a
// core, which would make any disk of a busy machine seem slow.
func timeSyncedWrite(f *os.File, p []byte, cpuWait func() time.Duration) (time.Duration, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	start, before := time.Now(), cpuWait()
	if _, err := f.Write(p); err != nil {
		return 0, err
	}
	err := f.Sync()
	waited := cpuWait() - before
	return max(time.Since(start)-waited, time.Microsecond), err
}

// measureWrites returns the bytes per second of large, synced writes. It stops after 256 MiB or about half a second.
func measureWrites(dir string) (float64, error) {
	f, err := unnamedFile(dir)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	piece := make([]byte, 32<<20)
	rand.NewChaCha8([32]byte{}).Read(piece) // the file system may compress
	written, total := 0, time.Duration(0)
	for ; written < 256<<20 && total < time.Second/2; written += len(piece) {
		took, err := timeSyncedWrite(f, piece, machine.ThreadCPUWait)
		if err != nil {
			return 0, err
		}
		total += took
	}
	return float64(written) / total.Seconds(), nil
}

// measureFsync returns the median time of a few small, synced writes.
func measureFsync(dir string) (time.Duration, error) {
	f, err := unnamedFile(dir)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var times [5]time.Duration
	for i := range times {
		if times[i], err = timeSyncedWrite(f, make([]byte, 4096), machine.ThreadCPUWait); err != nil {
			return 0, err
		}
	}
	slices.Sort(times[:])
	return times[len(times)/2], nil
}
