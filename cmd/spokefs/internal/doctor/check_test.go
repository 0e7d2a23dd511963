package doctor

import (
	"context"
	"iter"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/folder"
)

var now = time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)

func healthy() Facts {
	disks := func() []Disk {
		return []Disk{{Key: "data", Device: 1, Mode: 0o700, Free: 100 << 30, Wanted: 60 << 30}, {Key: "cache", Device: 2, Free: 100 << 30, Wanted: 60 << 30}}
	}
	return Facts{
		Machine: Machine{Now: now, ClockSynced: new(true), Kernel: "6.1.0-18-amd64", FUSEControl: true, OpenFiles: 1 << 20,
			Congestion: "cubic", CongestionLoaded: []string{"reno", "cubic", "bbr"},
			TCPReceive: 64 << 20, TCPSend: 64 << 20, NFSMounts: []NFSMount{{"/mnt", "0:55", 16384}}},
		Nodes: []Node{
			{IsHub: true, Running: true, Ports: []Port{{Key: "hub.listen"}}, Disks: disks(), Bucket: &Bucket{Owner: "a", Cluster: "a", ClockSkew: new(time.Second)}},
			{Ports: []Port{{Key: "spoke.nfs.listen"}}, Disks: disks(), CertFrom: now.Add(-time.Hour), CertUntil: now.Add(time.Hour), Hubs: make([]Port, 2)},
		},
	}
}

func TestEachFaultHasOneFindingThatSaysWhatToDo(t *testing.T) {
	type facts struct {
		*Machine
		hub, spoke *Node
		*Bucket
	}
	for _, c := range []struct {
		want  string // the level, the check, and a part of the text or the fix; empty for no finding
		plant func(f facts)
	}{
		{"", func(facts) {}},
		{"error clock 1970", func(f facts) { f.Now, f.spoke.CertFrom = time.Unix(0, 0), time.Time{} }},
		{"warning clock set-ntp", func(f facts) { f.ClockSynced = new(false) }},
		{"", func(f facts) { f.ClockSynced = nil }},
		{"warning kernel 5.4.0", func(f facts) { f.Kernel = "5.4.0-generic" }},
		{"", func(f facts) { f.Kernel = "7.0.1" }},
		{"warning kernel swapoff", func(f facts) { f.Swap = true }},
		{"warning kernel 4096 files", func(f facts) { f.OpenFiles = 4096 }},
		{"warning fuse modprobe", func(f facts) { f.FUSEError = "no device" }},
		{"error fuse modprobe", func(f facts) { f.FUSEError, f.spoke.WantsFUSE = "no device", true }},
		{"warning fuse fusectl", func(f facts) { f.FUSEControl = false }},
		{"warning sockets at most 335 Mbit/s", func(f facts) { f.TCPSend = 4 << 20 }},
		{"warning sockets tcp_rmem=", func(f facts) { f.TCPReceive = 6 << 20 }},
		{"warning sockets modprobe tcp_bbr", func(f facts) { f.CongestionLoaded = []string{"reno", "cubic"} }},
		{"", func(f facts) { f.NFSMounts[0].ReadAheadKiB = 128 }},
		{"error config x.toml:3", func(f facts) { *f.hub = Node{ConfigError: "x.toml:3: unknown key"} }},
		{"error node still starting", func(f facts) { f.hub.StatusError = "still starting" }},
		{"error node no leader", func(f facts) { f.hub.Problems = []string{"no leader"} }},
		{"warning ports restart", func(f facts) { f.hub.Ports[0].Error = "refused" }},
		{"error ports spoke.nfs.listen: in use", func(f facts) { f.spoke.Ports[0].Error = "in use" }},
		{"error disk read-only", func(f facts) { f.hub.Disks[0].Error = "read-only" }},
		{"error disk chmod 700", func(f facts) { f.hub.Disks[0].Mode = 0o775 }},
		{"warning disk tmpfs", func(f facts) { f.hub.Disks[0].Unsuitable = "is on tmpfs" }},
		{"error disk 1.0 MiB", func(f facts) { f.hub.Disks[0].Free = 1 << 20 }},
		{"warning disk allow 120.0 GiB", func(f facts) { f.hub.Disks[1].Device, f.hub.Disks[1].Free = 1, 200<<30 }},
		{"warning disk 131", func(f facts) { f.hub.Disks[0].WriteRate = 125 << 20 }},
		{"warning disk 50ms", func(f facts) { f.hub.Disks[0].Fsync = 50 * time.Millisecond }},
		{"error hub spoke join", func(f facts) { f.spoke.JoinError = "missing" }},
		{"error hub 3h0m0s behind", func(f facts) { f.spoke.CertFrom = now.Add(3 * time.Hour) }},
		{"warning hub expired", func(f facts) { f.spoke.CertUntil = now.Add(-time.Second) }},
		{"warning hub firewalls", func(f facts) { f.spoke.Hubs[0].Error = "refused" }},
		{"error hub firewalls", func(f facts) { f.spoke.Hubs = []Port{{Error: "refused"}} }},
		{"warning bucket 2m0s", func(f facts) { f.ClockSkew = new(-2 * time.Minute) }},
		{"error bucket 1h0m0s", func(f facts) { f.ClockSkew = new(time.Hour) }},
		{"warning bucket https", func(f facts) { f.PlainHTTP = true }},
		{"error bucket LIST failed", func(f facts) { f.Failed, f.Error, f.Owner = "LIST", "denied", "" }},
		{"error bucket If-None-Match", func(f facts) { f.Overwrites = true }},
		{"", func(f facts) { f.Overwrites, f.AllowOverwrites = true, true }},
		{"error bucket ranged GET", func(f facts) { f.WrongRange = true }},
		{"error bucket listing", func(f facts) { f.NotListed = true }},
		{"warning bucket retention", func(f facts) { f.NotDeleted = true }},
		{"warning bucket region", func(f facts) { f.Latency = time.Second }},
		{"", func(f facts) { f.Owner, f.Cluster = "", "" }},
		{"warning bucket hub restore", func(f facts) { f.Cluster = "" }},
		{"error bucket does not belong", func(f facts) { f.Owner = "b" }},
		{"error bucket [hub.encryption]", func(f facts) { f.KeyError = "wrong key" }},
	} {
		f := healthy()
		c.plant(facts{&f.Machine, &f.Nodes[0], &f.Nodes[1], f.Nodes[0].Bucket})
		found := slices.DeleteFunc(Check(f), func(f Finding) bool { return f.Level == OK })
		if c.want == "" && len(found) == 0 {
			continue
		}
		want := strings.SplitN(c.want, " ", 3)
		if len(found) != 1 || string(found[0].Level) != want[0] || found[0].Check != want[1] || found[0].Fix == "" ||
			!strings.Contains(found[0].What+found[0].Fix, want[2]) {
			t.Errorf("want %q, got %+v", c.want, found)
		}
	}
}

func TestReadAheadIsExplainedAndNotPrescribed(t *testing.T) {
	for _, kib := range []int64{128, 16384} {
		found := checkReadAhead(Machine{NFSMounts: []NFSMount{{"/mnt", "0:55", kib}}})
		if len(found) != 1 || found[0].Level != OK || found[0].Fix != "" ||
			!strings.Contains(found[0].What, "0:55/read_ahead_kb") || !strings.Contains(found[0].What, "mapped file") {
			t.Errorf("%d KiB: got %+v", kib, found)
		}
	}
}

// sloppyBucket accepts every request, and gets each of them wrong.
type sloppyBucket struct{}

func (sloppyBucket) Put(context.Context, string, []byte) error        { return nil }
func (sloppyBucket) Get(context.Context, string, int64, []byte) error { return nil }
func (sloppyBucket) Size(context.Context, string) (int64, error)      { return 1, nil }
func (sloppyBucket) Delete(context.Context, string) error             { return nil }
func (sloppyBucket) List(context.Context, string, string) iter.Seq2[storage.Object, error] {
	return func(func(storage.Object, error) bool) {}
}

func TestTheProbeNoticesASloppyStore(t *testing.T) {
	dir, err := disk.OS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	good, err := folder.New(dir)
	if err != nil {
		t.Fatal(err)
	}
	for store, sloppy := range map[storage.Bucket]bool{good: false, sloppyBucket{}: true} {
		var b Bucket
		if _, err := b.probe(t.Context(), store, "key"); err != nil || slices.Contains([]bool{b.Overwrites, b.WrongRange, b.NotListed, b.NotDeleted}, !sloppy) {
			t.Errorf("%T: %+v, %v", store, b, err)
		}
	}
}

func TestClockSkewComesFromTheDateHeader(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", now.Add(time.Hour).Format(http.TimeFormat))
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	if skew := clockSkew(t.Context(), server.URL, host.Host{Now: func() time.Time { return now }}); skew == nil || *skew != -time.Hour {
		t.Errorf("got %v", skew)
	}
}

func TestReadAheadOfNFSMounts(t *testing.T) {
	bdi := t.TempDir()
	if err := os.Mkdir(filepath.Join(bdi, "0:55"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(bdi, "0:55/read_ahead_kb"), []byte("128\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	table := mounts.Parse("1 0 0:55 / /mnt/a rw - nfs 10.0.0.1:/main rw,vers=3\n2 0 0:55 / /mnt/b rw - nfs4 other:/ rw\n")
	if got := nfsMounts(table, bdi); !slices.Equal(got, []NFSMount{{"/mnt/a", "0:55", 128}, {"/mnt/b", "0:55", 128}}) {
		t.Errorf("%+v", got)
	}
}
