package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/wire/congestion"
)

// Level says how serious a finding is.
type Level string

// The levels. An error keeps a node from working; a warning costs speed or safety.
const (
	OK      Level = "ok"
	Warning Level = "warning"
	Error   Level = "error"
)

// Finding is the result of one check.
type Finding struct {
	Check string `json:"check"`
	Level Level  `json:"level"`
	What  string `json:"what"`
	// Fix says what to do. Only an OK finding has none.
	Fix string `json:"fix,omitempty"`
}

// Thresholds of the checks.
const (
	minKernelMajor, minKernelMinor = 5, 15

	minOpenFiles = 16384
	// A connection's flow control window is 16 MiB. The kernel uses about half of a buffer for data.
	wantTCPBuffer = 32 << 20
	minFree       = 1 << 30
	slowFsync     = 20 * time.Millisecond
	slowWrites    = 200e6 // bytes per second: about what one accelerator reads
	slowBucket    = 200 * time.Millisecond
	skewWarning   = 30 * time.Second
	skewError     = 15 * time.Minute // S3 refuses requests beyond this
)

// report collects the findings of one check.
type report struct {
	check    string
	findings []Finding
}

func (r *report) add(level Level, fix, format string, args ...any) {
	r.findings = append(r.findings, Finding{r.check, level, fmt.Sprintf(format, args...), fix})
}

// orOK returns the findings, or else one that says what was found to be in order.
func (r *report) orOK(format string, args ...any) []Finding {
	if len(r.findings) == 0 {
		r.add(OK, "", format, args...)
	}
	return r.findings
}

// Check returns the findings for the machine, and then those for each node.
func Check(f Facts) []Finding {
	m := f.Machine
	all := slices.Concat(checkClock(m), checkKernel(m), checkFUSE(f), checkSocketBuffers(m), checkCongestion(m), checkReadAhead(m))
	for _, n := range f.Nodes {
		if n.ConfigError != "" {
			all = append(all, Finding{"config", Error, n.ConfigError, "correct the file; 'spokefs config check' repeats this check"})
			continue
		}
		all = append(all, Finding{"config", OK, n.File + " is valid", ""})
		all = slices.Concat(all, checkNode(n), checkPorts(n), checkDisks(n))
		if !n.IsHub {
			all = append(all, checkHubLink(n, m.Now)...)
		}
		if n.Bucket != nil {
			all = append(all, checkBucket(*n.Bucket)...)
		}
	}
	return all
}

const fixClock = "run a time service, for example with 'timedatectl set-ntp true'"

func checkClock(m Machine) []Finding {
	r := report{check: "clock"}
	if year := m.Now.Year(); year < 2025 || year >= 2100 {
		r.add(Error, fixClock, "the clock says %s, and a node would refuse to start", m.Now.UTC().Format(time.RFC3339))
	} else if m.ClockSynced == nil {
		return r.orOK("the date is plausible; the kernel does not say whether the clock is synchronized")
	} else if !*m.ClockSynced {
		r.add(Warning, fixClock, "the clock is not synchronized; file times and certificates depend on it")
	}
	return r.orOK("synchronized")
}

func checkKernel(m Machine) []Finding {
	r := report{check: "kernel"}
	var major, minor int
	if _, err := fmt.Sscanf(m.Kernel, "%d.%d",
		&major, &minor); err == nil && slices.Compare([]int{major, minor}, []int{minKernelMajor, minKernelMinor}) < 0 {
		r.add(Warning, "upgrade the kernel", "Linux %s is older than %d.%d, the oldest supported version",
			m.Kernel, minKernelMajor, minKernelMinor)
	}
	if m.Swap {
		r.add(Warning, "use encrypted swap, or turn it off with 'swapoff -a'", "swap is on, so keys in memory may be written to disk")
	}
	if m.OpenFiles < minOpenFiles {
		r.add(Warning, fmt.Sprintf("raise the hard limit to %d or more, with LimitNOFILE or in /etc/security/limits.conf", minOpenFiles),
			"a process may open only %d files", m.OpenFiles)
	}
	return r.orOK("Linux %s", m.Kernel)
}

func checkFUSE(f Facts) []Finding {
	r := report{check: "fuse"}
	const fix = "run 'modprobe fuse' and install fuse3; in a container, pass /dev/fuse and CAP_SYS_ADMIN. NFS and S3 work without it"
	switch m := f.Machine; {
	case m.FUSEError != "" && slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.WantsFUSE }):
		r.add(Error, fix, "%s", m.FUSEError)
	case m.FUSEError != "":
		r.add(Warning, fix, "%s", m.FUSEError)
	case !m.FUSEControl:
		r.add(Warning, "run 'mount -t fusectl none /sys/fs/fuse/connections'",
			"fusectl is not mounted, so only root can free a mount whose process was killed")
	}
	return r.orOK("mounts are possible")
}

func checkSocketBuffers(m Machine) []Finding {
	r := report{check: "sockets"}
	if m.TCPReceive == 0 || m.TCPSend == 0 {
		return nil
	}
	for _, b := range []struct {
		name    string
		largest int64
	}{{"tcp_rmem", m.TCPReceive}, {"tcp_wmem", m.TCPSend}} {
		if b.largest < wantTCPBuffer {
			r.add(Warning,
				fmt.Sprintf("run 'sysctl -w net.ipv4.%s=\"4096 131072 %d\"', and keep it in /etc/sysctl.d", b.name, 2*wantTCPBuffer),
				"net.ipv4.%s allows %s, so one connection carries at most %d Mbit/s at a round trip of 100 ms",
				b.name, size(b.largest), b.largest*8*10/1e6)
		}
	}
	return r.orOK("TCP buffers may grow to %s", size(min(m.TCPReceive, m.TCPSend)))
}

func checkCongestion(m Machine) []Finding {
	if !congestion.LossBased(m.Congestion) || len(m.CongestionLoaded) == 0 || slices.Contains(m.CongestionLoaded, congestion.Preferred) {
		return nil
	}
	return []Finding{{"sockets", Warning,
		fmt.Sprintf("the kernel has not loaded BBR, and %s is far slower on a long link that loses packets", m.Congestion),
		"run 'modprobe tcp_bbr', keep it in /etc/modules-load.d, and restart the node"}}
}

// checkReadAhead asks for no change, because the best value depends on how the mount is read.
func checkReadAhead(m Machine) []Finding {
	r := report{check: "nfs"}
	for _, mount := range m.NFSMounts {
		r.add(OK, "", "%s reads %d KiB ahead (/sys/class/bdi/%s/read_ahead_kb). More helps to stream large files, "+
			"but each page fault in a mapped file fetches that much", mount.Dir, mount.ReadAheadKiB, mount.Device)
	}
	return r.findings
}

func checkNode(n Node) []Finding {
	r := report{check: "node"}
	if !n.Running {
		return r.orOK("not running")
	}
	if n.StatusError != "" {
		r.add(Error, "read the node's log", "the node does not serve: %s", n.StatusError)
	}
	for _, problem := range n.Problems {
		r.add(Error, "see 'spokefs status'", "%s", problem)
	}
	if len(n.Problems) == 0 && len(n.Alerts) > 0 {
		r.add(Warning, "see 'spokefs status'", "running, and it reports %s", strings.Join(n.Alerts, ", "))
	}
	return r.orOK("running, and it reports no problem")
}

func checkPorts(n Node) []Finding {
	r := report{check: "ports"}
	var addresses []string
	for _, p := range n.Ports {
		switch addresses = append(addresses, p.Address); {
		case p.Error == "":
		case n.Running:
			r.add(Warning, "restart the node if the address was changed", "%s: the running node does not answer: %s", p.Key, p.Error)
		default:
			r.add(Error, "stop the program that 'ss -ltnp' shows there, or choose an address of this machine; "+
				"ports below 1024 need root", "%s: %s", p.Key, p.Error)
		}
	}
	switch {
	case len(addresses) == 0:
		return nil
	case n.Running:
		return r.orOK("listening on %s", strings.Join(addresses, ", "))
	}
	return r.orOK("free: %s", strings.Join(addresses, ", "))
}

func checkDisks(n Node) (all []Finding) {
	wanted := map[uint64]int64{} // directories on one file system share its space
	for _, d := range n.Disks {
		wanted[d.Device] += d.Wanted
	}
	for _, d := range n.Disks {
		r := report{check: "disk"}
		where := d.Key + " " + d.Path
		if d.Error != "" {
			r.add(Error, "run this command as the node's user, who must be able to write there", "%s: %s", where, d.Error)
			all = append(all, r.findings...)
			continue
		}
		if d.Mode&0o022 != 0 {
			r.add(Error, "run 'chmod 700' on it", "%s can be written by others, so the node refuses it", where)
		}
		if d.Unsuitable != "" {
			r.add(Warning, "move it to a local disk", "%s %s", where, d.Unsuitable)
		}
		if d.Free < minFree {
			r.add(Error, "free some space, or move it to a larger disk", "%s has only %s free", where, size(d.Free))
		} else if d.Wanted > 0 && d.Free < wanted[d.Device] {
			r.add(Warning, "lower cache or journal, or add a disk with cache_dirs", "%s has %s free, but the settings allow %s more",
				where, size(d.Free), size(wanted[d.Device]))
		}
		if d.Fsync > slowFsync {
			r.add(Warning, "move it to an SSD that is not busy", "%s takes %v for an fsync, and every durable change waits for one",
				where, d.Fsync.Round(time.Millisecond))
		}
		speed := ""
		if d.WriteRate > 0 {
			speed = fmt.Sprintf(", and writes %.0f MB/s", d.WriteRate/1e6)
		}
		if d.WriteRate > 0 && d.WriteRate < slowWrites {
			r.add(Warning, "move it to local NVMe, or provision more throughput for its volume",
				"%s writes only %.0f MB/s, which limits cold reads and checkpoints", where, d.WriteRate/1e6)
		}
		all = append(all, r.orOK("%s has %s free%s", where, size(d.Free), speed)...)
	}
	return all
}

func checkHubLink(n Node, now time.Time) []Finding {
	r := report{check: "hub"}
	switch {
	case n.JoinError != "":
		r.add(Error, "run 'spokefs spoke join TOKEN --data DIR' with the directory of spoke.data",
			"the node has no certificate: %s", n.JoinError)
		return r.findings
	case now.Before(n.CertFrom):
		r.add(Error, fixClock+", here and at the hub", "this clock is at least %v behind the hub's, "+
			"so the node's certificate is not valid yet", n.CertFrom.Sub(now).Round(time.Second))
	case now.After(n.CertUntil):
		r.add(Warning, "check the clock, and start the node, which renews it; after hub.absence (30 days) it must join again",
			"the node's certificate expired at %s", n.CertUntil.UTC().Format(time.RFC3339))
	}
	level := Error
	if slices.ContainsFunc(n.Hubs, func(p Port) bool { return p.Error == "" }) {
		level = Warning
	}
	for _, p := range n.Hubs {
		if p.Error != "" {
			r.add(level, "check that the hub node runs, and that firewalls allow TCP to it", "cannot reach the hub node at %s: %s",
				p.Address, p.Error)
		}
	}
	for _, p := range n.Content {
		if p.Error != "" {
			r.add(Error, "let every proxy, load balancer and firewall on the way pass TLS whatever its ALPN name",
				"the hub node at %s takes no connection for content: %s", p.Address, p.Error)
		}
	}
	return r.orOK("joined, and every known hub node accepts connections, also for content")
}

func checkBucket(b Bucket) []Finding {
	r := report{check: "bucket"}
	const otherStore = "use another object store"
	if b.ClockSkew != nil && b.ClockSkew.Abs() > skewWarning {
		level := Warning
		if b.ClockSkew.Abs() > skewError {
			level = Error
		}
		r.add(level, fixClock+", here and at the store", "this clock and the object store's differ by %v",
			b.ClockSkew.Abs().Round(time.Second))
	}
	if b.PlainHTTP {
		r.add(Warning, "use an https:// endpoint", "requests cross the network without TLS")
	}
	if b.Error != "" {
		r.add(Error, "check [hub.bucket]; the credentials must allow reading, writing, deleting and listing objects", "%s failed: %s",
			b.Failed, b.Error)
		return r.findings
	}
	if b.Overwrites && !b.AllowOverwrites {
		r.add(Error, otherStore+", or set hub.bucket.allow_overwrites", "the store ignores If-None-Match on PUT")
	}
	if b.WrongRange {
		r.add(Error, otherStore+", or remove a proxy that alters responses", "a ranged GET returned the wrong bytes")
	}
	if b.NotListed {
		r.add(Error, otherStore, "a new object was missing from a listing, so a restore could miss the newest backup")
	}
	if b.NotDeleted {
		r.add(Warning, "check the bucket's retention settings", "a deleted object could still be read, so garbage may never be freed")
	}
	if b.Latency > slowBucket {
		r.add(Warning, "run the hub in the bucket's region", "a GET takes %v, and every cold read waits for one",
			b.Latency.Round(time.Millisecond))
	}
	switch {
	case b.Owner == b.Cluster:
	case b.Cluster == "":
		r.add(Warning, "start this node with --join, run 'spokefs hub restore', or choose another prefix",
			"the bucket belongs to a hub, but this node's data directory is new")
	default:
		r.add(Error, "set [hub.bucket] to the bucket and prefix that this hub has used", "the bucket does not belong to this hub")
	}
	if b.KeyError != "" {
		r.add(Error, "make [hub.encryption] match the hub's first start", "%s", b.KeyError)
	}
	return r.orOK("writes, ranged reads, listings and deletions work; a GET takes %v", b.Latency.Round(100*time.Microsecond))
}

func size(n int64) string {
	if n >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}
