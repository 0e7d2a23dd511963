package cluster

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/wire"
)

// twoRegions is a hub and its standby, each on a MinIO of its own, and a spoke with a FUSE mount.
type twoRegions struct {
	*harness.World
	t              *testing.T
	store          *harness.MinIO // the hub's
	standby, spoke *harness.Node
	mount          string
}

// distantEndpoint returns a URL at which a store is 80 ms away.
func distantEndpoint(t *testing.T, store *harness.MinIO) string {
	shape, err := wire.ParseShape("80ms,1gbit")
	must(t, err)
	dial := shape.Dialer(wire.Config{}.WithDefaults().Dialer)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	relay := func(near net.Conn) {
		defer near.Close()
		if far, err := dial(t.Context(), strings.TrimPrefix(store.Endpoint, "http://")); err == nil {
			go func() {
				io.Copy(far, near)
				far.Close()
			}()
			io.Copy(near, far)
		}
	}
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			go relay(near)
		}
	}()
	return "http://" + l.Addr().String()
}

// startRegions calls before, if not nil, while the hub has no standby yet.
func startRegions(t *testing.T, link string, before func(*twoRegions)) *twoRegions {
	needsFUSE(t)
	r := &twoRegions{t: t, store: harness.OpenMinIO(t)}
	far := harness.OpenMinIO(t)
	r.World = harness.Open(t, harness.Spec{Store: r.store})
	r.mount = filepath.Join(r.Dir, "mnt")
	var err error
	r.spoke, err = r.Join(t.Context(), "far", harness.Spec{Wan: link, NFS: true, S3: true})
	must(t, err)
	must(t, errors.Join(r.spoke.Mount(t.Context(), r.mount), os.Mkdir(filepath.Join(r.mount, "d"), 0o755)))
	if before != nil {
		before(r)
	}
	r.standby, err = r.AddStandby(t.Context(), nil, far, distantEndpoint(t, far))
	must(t, err)
	harness.Eventually(t, "the standby has a whole copy", func() error {
		status, err := r.standby.Admin.Status(t.Context())
		if err == nil && status.Standby.Incomplete {
			err = fmt.Errorf("it has %+v", status.Standby)
		}
		return err
	})
	harness.Eventually(t, "the standby has the recovery key, and no other problem", func() error {
		_, err := r.Spokefs("status", "--check", "--socket", r.standby.Socket())
		return err
	})
	harness.Eventually(t, "the spoke knows the standby", func() error {
		_, err := os.Stat(filepath.Join(r.spoke.Data(), "standby"))
		return err
	})
	return r
}

func (r *twoRegions) awaitOutput(want string, args ...string) {
	r.t.Helper()
	harness.Eventually(r.t, want, func() error {
		if out, _ := r.Spokefs(args...); !strings.Contains(string(out), want) {
			return fmt.Errorf("%s printed: %s", args, out)
		}
		return nil
	})
}

func (r *twoRegions) run(want string, args ...string) {
	r.t.Helper()
	if out, err := r.Spokefs(args...); err != nil || !strings.Contains(string(out), want) {
		r.t.Fatalf("%s: want %q, got %v: %s", args, want, err, out)
	}
}

func (r *twoRegions) save(name string, data []byte) error {
	return harness.FileOp{Kind: harness.Overwrite, Path: name, Data: data, Sync: true}.Do(r.mount).Err()
}

func randomBytes(n int) []byte {
	p := make([]byte, n)
	rand.Read(p)
	return p
}

// keepWriting saves one file after the other until it is stopped or fails. It gives the time at which each was acknowledged.
func (r *twoRegions) keepWriting(size int, rest time.Duration) (stop func() ([]time.Time, error)) {
	var stopped atomic.Bool
	var acknowledged []time.Time
	ended := make(chan error, 1)
	go func() {
		var err error
		for i := 0; err == nil && !stopped.Load(); i++ {
			if err = r.save("d/"+name(i), randomBytes(size)); err == nil {
				acknowledged = append(acknowledged, time.Now())
			}
			time.Sleep(rest)
		}
		ended <- err
	}()
	return func() ([]time.Time, error) {
		stopped.Store(true)
		err := <-ended
		return acknowledged, err
	}
}

// loseRegion freezes the hub and its store, so that nothing there answers or refuses.
func (r *twoRegions) loseRegion() {
	must(r.t, errors.Join(r.Hub.Signal(syscall.SIGSTOP), r.store.Signal(syscall.SIGSTOP)))
	r.t.Cleanup(r.regainRegion)
}

func (r *twoRegions) regainRegion() {
	r.store.Signal(syscall.SIGCONT)
	r.Hub.Signal(syscall.SIGCONT)
}

func (r *twoRegions) awaitOldHubsEnd() {
	harness.Eventually(r.t, "the old hub stops", func() error {
		if r.Hub.Running() {
			return errors.New("it runs")
		}
		return nil
	})
}

func TestPlannedSwitchUnderAWriter(t *testing.T) {
	t.Parallel()
	r := startRegions(t, wan, nil)
	open, err := os.Create(filepath.Join(r.mount, "open"))
	must(t, err)
	defer open.Close()
	stop := r.keepWriting(50_000, 100*time.Millisecond)
	r.awaitOutput("it reported", "status", "--socket", r.Hub.Socket())
	r.run("copy of the hub: lag", "status", "--check", "--socket", r.standby.Socket())
	r.run("the copy can be promoted", "hub", "standby", r.standby.ConfigFile(), "--verify")
	if out, err := r.Spokefs("hub", "promote", r.standby.ConfigFile()); err == nil || !strings.Contains(string(out), "pass --yes") {
		t.Fatalf("without --yes: %v: %s", err, out)
	}
	r.run("Nothing would be lost", "hub", "promote", r.standby.ConfigFile(), "--yes")
	_, err = open.WriteString("still open")
	must(t, errors.Join(err, open.Sync()))
	acknowledged, err := stop()
	must(t, err)
	r.awaitOldHubsEnd()
	r.awaitOutput("clean", "fsck", "--socket", r.standby.Socket())
	home := filepath.Join(r.Dir, "standby-mnt")
	must(t, r.standby.Mount(t.Context(), home))
	var longest time.Duration
	for i, at := range acknowledged {
		if p, err := os.ReadFile(filepath.Join(home, "d", name(i))); err != nil || len(p) != 50_000 {
			t.Errorf("file %d has %d bytes: %v", i, len(p), err)
		}
		longest = max(longest, at.Sub(acknowledged[max(i-1, 0)]))
	}
	t.Logf("the writer paused for %v", longest.Round(100*time.Millisecond))
	r.run("namespace.create", "audit", "--socket", r.standby.Socket())
}

// FUSE, NFS and S3 clients go on without mounting again, with a warm cache.
func TestTheHubsRegionIsLost(t *testing.T) {
	t.Parallel()
	data := randomBytes(4 << 20)
	r := startRegions(t, wan, func(r *twoRegions) { must(t, r.save("d/data", data)) })
	port := int(netip.MustParseAddrPort(r.spoke.Endpoint("nfs")).Port())
	nfs3 := harness.OpenGuest(t, "hard", port)
	nfs4 := harness.OpenGuest(t, "hard,vers=4.2", port)
	client := harness.S3(r.spoke.Endpoint("s3"), r.Key.Access, r.Key.Secret)
	readAll := func() {
		t.Helper()
		object, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new("main"), Key: new("d/data")})
		must(t, err)
		defer object.Body.Close()
		viaS3, _ := io.ReadAll(object.Body)
		read := harness.FileOp{Kind: harness.ReadFile, Path: "d/data"}
		for protocol, got := range map[string]harness.FileResult{
			"FUSE": read.Do(r.mount), "NFS 3": nfs3.Do(0, read), "NFS 4": nfs4.Do(0, read), "S3": {Data: viaS3},
		} {
			if !bytes.Equal(got.Data, data) {
				t.Errorf("%s reads %d bytes: %v", protocol, len(got.Data), got.Err())
			}
		}
	}
	readAll()
	open, err := os.OpenFile(filepath.Join(r.mount, "d/data"), os.O_WRONLY, 0)
	must(t, err)
	defer open.Close()
	before, err := r.spoke.Admin.Status(t.Context())
	must(t, err)

	// The standby has no time to get all of these. They go through S3, because their loss would stop this process on the mount.
	lastFiles := []string{"d/last-1", "d/last-2", "d/last-3"}
	for _, path := range lastFiles {
		_, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("main"), Key: &path, Body: bytes.NewReader(data[:100_000])})
		must(t, err)
	}
	r.loseRegion()
	r.run("The hub does not answer", "hub", "promote", r.standby.ConfigFile(), "--yes")
	harness.Eventually(t, "FUSE writes again", func() error { return r.save("d/by-fuse", []byte("fuse")) })
	for path, guest := range map[string]*harness.Guest{"d/by-nfs3": nfs3, "d/by-nfs4": nfs4} {
		must(t, guest.Do(0, harness.FileOp{Kind: harness.Create, Path: path, Data: []byte("nfs"), Sync: true}).Err())
	}
	readAll()
	if _, err := open.WriteString("x"); err == nil {
		t.Error("a file that was open in the lost history takes writes")
	}
	after, err := r.spoke.Admin.Status(t.Context())
	if fetched := after.Wan.Received - before.Wan.Received; err != nil || fetched > 1<<20 {
		t.Errorf("the spoke has fetched %d bytes: %v", fetched, err)
	}
	r.regainRegion()
	r.awaitOldHubsEnd()
	if !r.Hub.Logged("has replaced this hub") {
		t.Error("the old hub does not say why it has stopped")
	}
	r.Spokefs("parked", "main:/d", "--put-back", "--socket", r.standby.Socket()) // it fails if the standby had all files
	for _, path := range lastFiles {
		if got, err := os.ReadFile(filepath.Join(r.mount, path)); !bytes.Equal(got, data[:100_000]) {
			t.Errorf("%s was synced at the old hub, and has %d bytes: %v", path, len(got), err)
		}
	}
	r.awaitOutput("clean", "fsck", "--socket", r.standby.Socket())
	r.run("", "hub", "confirm", "--socket", r.standby.Socket())
}

// TestStandbyFigures measures what docs/benchmarks/features.md reports.
func TestStandbyFigures(t *testing.T) {
	harness.OnlyByTarget(t, "bench-standby", "it measures times")
	const size = 64 << 20
	speed := func(r *twoRegions) float64 {
		var rates []float64
		for range 5 {
			data := randomBytes(size)
			began := time.Now()
			must(t, r.save("large", data))
			rates = append(rates, size/1e6/time.Since(began).Seconds())
		}
		slices.Sort(rates)
		return rates[len(rates)/2]
	}
	var alone float64
	r := startRegions(t, "20ms,256mbit", func(r *twoRegions) { alone = speed(r) })
	with := speed(r)
	t.Logf("a writer has %.1f MB/s without a standby and %.1f with one: %.2f (target 0.90)", alone, with, with/alone)

	stop := r.keepWriting(4<<20, 0)
	time.Sleep(20 * time.Second)
	r.loseRegion()
	lost := time.Now()
	r.run("The hub does not answer", "hub", "promote", r.standby.ConfigFile(), "--yes")
	harness.Eventually(t, "the mount works again", func() error { return r.save("again", []byte("again")) })
	t.Logf("clients work %v after the command began (target 60 s)", time.Since(lost).Round(100*time.Millisecond))
	acknowledged, _ := stop() // the write in progress may fail
	for i, at := range acknowledged {
		if info, err := os.Stat(filepath.Join(r.mount, "d", name(i))); err != nil || info.Size() != 4<<20 {
			t.Logf("the last %v of acknowledged changes are lost: %d files of %d (target 10 s)",
				lost.Sub(at).Round(100*time.Millisecond), len(acknowledged)-i, len(acknowledged))
			return
		}
	}
	t.Log("no acknowledged change is lost")
}
