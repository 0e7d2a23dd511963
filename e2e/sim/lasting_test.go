package sim

import (
	"cmp"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
)

// The faults of TestSim seldom trouble a client for a minute. These last long enough, one at a time, so that the findings
// must name that one.

const lastingFor = 150 * time.Second

// lastingFault begins a fault, at the first spoke if it needs one, and returns what ends it.
type lastingFault struct {
	name   string
	causes []cause // of which a finding must name one
	begin  func(w *world, n *node) (end func())
}

// A cut shows as a lapsed lease at the node itself. The hub may know the node only as absent.
var cutCauses = []cause{{"LeaseLapsed", "spoke0"}, {"NodeUnreachable", "spoke0"}}

var lastingFaults = []lastingFault{
	{"cut", cutCauses, cutLink(true, true)},
	{"cut towards the hub", cutCauses, cutLink(true, false)},
	{"cut from the hub", cutCauses, cutLink(false, true)},
	{"dead spoke", []cause{{"NodeUnreachable", "spoke0"}, {"FilesHeld", ""}}, killSpoke},
	{"slow uplink", []cause{{"RequestsStalled", "spoke0/1 to publish"}, {"RequestsStalled", "the hub to store an upload"}}, slowUplink},
	{"no uploads", []cause{{"RequestsStalled", "the hub to store an upload"}}, refuseCalls("put")},
	{"no downloads", []cause{{"RequestsStalled", "content"}}, refuseCalls("fetch", "fetch range")},
	{"no recalls", []cause{{"RequestsStalled", "spoke0"}, {"LeaseLapsed", "spoke0"}}, refuseCalls("events")},
	{"no acks", []cause{{"RequestsStalled", "spoke0"}, {"LeaseLapsed", "spoke0"}}, refuseCalls("ack")},
	{"no commands", []cause{{"RequestsStalled", "the hub to commit"}}, refuseCalls("apply")},
	{"no renewals", []cause{{"LeaseLapsed", "spoke0"}}, refuseCalls("renew")},
	{"frozen kernel", []cause{{"RequestsStalled", "kernel"}}, freezeKernel},
	{"failing journal", []cause{{"JournalDiskFailing", "spoke0"}}, failJournal},
	{"withdrawn grant", []cause{{"GrantWithdrawn", "spoke0"}}, withdrawGrant},
	{"no leader", []cause{{"NoLeader", ""}}, depose},
	{"failing bucket", []cause{{"BucketFailing", ""}}, failBucket(storage.ErrUnavailable, storage.ErrUnavailable)},
	{"forbidden bucket", []cause{{"BucketFailing", ""}}, failBucket(storage.ErrDenied, storage.ErrDenied)},
	{"full bucket", []cause{{"BucketFailing", ""}}, failBucket(storage.ErrNoSpace, nil)},
	{"emptied bucket", []cause{{"BucketFailing", ""}, {"DataLost", ""}}, failBucket(nil, storage.ErrNotExist)},
	{"frozen bucket", []cause{{"RequestsStalled", "the bucket"}}, freezeBucket},
	{"full quota", []cause{{"QuotaFull", ""}}, fillQuota},
}

// mildFaults seldom trouble a client for a minute, because a timeout or a new session ends each wait sooner.
var mildFaults = []string{"no recalls", "no acks", "frozen kernel"}

// TestFindingsNameTheCause runs each lasting fault with a seed of its own, or with SPOKEFS_SEEDS of them from SPOKEFS_FIRST on.
func TestFindingsNameTheCause(t *testing.T) {
	testenv.Long(t)
	first, _ := number("SPOKEFS_FIRST")
	seeds, _ := number("SPOKEFS_SEEDS")
	for i, fault := range lastingFaults {
		t.Run(fault.name, func(t *testing.T) {
			explained := 0
			for j := range cmp.Or(seeds, 1) {
				synctest.Test(t, func(t *testing.T) { explained += fault.run(t, cmp.Or(first, uint64(i))+j) })
			}
			t.Logf("%d looks found a client in trouble, and the cause", explained)
			if explained == 0 && !slices.Contains(mildFaults, fault.name) {
				t.Error("no client was in trouble for a minute")
			}
		})
	}
}

func (f lastingFault) run(t *testing.T, seed uint64) (explained int) {
	ctx, stop := context.WithCancel(context.Background())
	w := &world{t: t, ctx: ctx, seed: seed, start: time.Now(), rng: rand.New(rand.NewPCG(seed, 11)), chance: newChance(seed), healed: true,
		lasting: true, writeBack: writeBack(seed % uint64(writeBacks))}
	w.config = spoke.Config{Page: 8, Idle: 2 * time.Second, Shared: time.Second, UploadBatch: 4 << 10, UploadWindow: 8 << 10}
	w.chance.start = w.start
	w.faults.far = drawFaults(w.rng).far
	w.hubs = newHubs(w)
	defer w.bg.Wait()
	defer stop()
	for _, h := range w.hubs.nodes {
		h.begin()
	}
	for i := range 3 {
		n := newNode(w, i)
		if err := n.begin(); err != nil {
			t.Fatal(err)
		}
		defer n.halt()
		w.nodes = append(w.nodes, n)
	}
	if err := w.furnish(); err != nil {
		t.Fatal(err)
	}
	archive, err := w.furnishArchive()
	if err != nil {
		t.Fatal(err)
	}
	calm := between(w.rng, 5*time.Second, 15*time.Second)
	var clients sync.WaitGroup
	w.startClients(&clients, time.Now().Add(calm+lastingFor))
	pause(ctx, calm)

	end := f.begin(w, w.nodes[0])
	lasting, cancel := context.WithTimeout(ctx, lastingFor)
	defer cancel()
	reader, writer := newClient(w, 2*len(w.nodes)), newClient(w, 3*len(w.nodes)) // both at the first node
	clients.Go(func() {
		reader.repeat(lasting, func(p *process, fs fabric.FS) { _, _ = reader.content(p, fs, archive, fabric.OpenRead) })
	})
	clients.Go(func() {
		writer.repeat(lasting, func(p *process, fs fabric.FS) { writer.write(p, fs, w.files[2], true) })
	})
	explained = w.watchFindings(lasting, f.causes)
	end()

	w.bg.Go(clients.Wait)
	pause(ctx, 2*noticeTime)
	for n, trouble := range w.complaints.olderThan(0) {
		w.fail("after the fault, at %s %s", n.name, trouble)
	}
	for _, found := range w.findingsFor(w.nodes[0]) {
		if slices.ContainsFunc(f.causes, func(c cause) bool { return c.isNamedBy(found) }) {
			w.fail("a finding outlasts its cause: %s", found.Summary)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, wrong := range w.wrong {
		t.Errorf("seed %d: %s", seed, wrong)
	}
	return explained
}

// furnishArchive makes a file that no running node has cached.
func (w *world) furnishArchive() (fabric.Ino, error) {
	n := newNode(w, len(w.nodes))
	if err := n.begin(); err != nil {
		return 0, err
	}
	p := n.running(w.ctx)
	defer p.die()
	fs := p.portal.As(fabric.Root())
	err := new(client).put(w.ctx, fs, "archive", 1, sizes[2])
	a, _ := fs.Lookup(w.ctx, fabric.RootIno, "archive")
	return a.Ino, cmp.Or(err, p.server.Close(w.ctx))
}

// repeat does one thing every few seconds until ctx ends. complaints has the outcomes.
func (c *client) repeat(ctx context.Context, do func(*process, fabric.FS)) {
	for pause(ctx, between(c.rng, time.Second, 3*time.Second)) {
		if p, fs := c.at(); p != nil {
			do(p, fs)
		}
	}
}

func cutLink(out, back bool) func(*world, *node) func() {
	return func(_ *world, n *node) func() {
		n.link.cut(out, back)
		return func() { n.link.cut(false, false) }
	}
}

// slowUplink lets each batch through soon enough for a recall to count that as progress.
func slowUplink(_ *world, n *node) func() {
	n.link.setRate(512)
	return func() { n.link.setRate(0) }
}

func (l *wan) setRate(bytesPerSecond int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rate = bytesPerSecond
}

func killSpoke(w *world, n *node) func() {
	n.crash(w.rng, false)
	return func() { n.restart(w.rng) }
}

// refuseCalls plays a proxy that passes only some kinds of calls. It first breaks the streams that are open.
func refuseCalls(kinds ...string) func(*world, *node) func() {
	return func(w *world, n *node) func() {
		n.link.refused.Store(&kinds)
		if slices.Contains(kinds, "events") {
			n.link.cut(true, true)
			pause(w.ctx, keepalive)
			n.link.cut(false, false)
		}
		return func() { n.link.refused.Store(nil) }
	}
}

// frozenObserver is a mount whose kernel takes no invalidations until the channel is closed.
type frozenObserver chan struct{}

func (o frozenObserver) Invalidate(ctx context.Context, _ []fabric.Key) error {
	return o.InvalidateAll(ctx)
}

func (o frozenObserver) InvalidateAll(ctx context.Context) error {
	select {
	case <-o:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func freezeKernel(w *world, n *node) func() {
	thawed := make(frozenObserver)
	n.running(w.ctx).portal.Watch(thawed)
	return func() { close(thawed) }
}

func failJournal(_ *world, n *node) func() {
	n.diskFull.Set(true)
	return func() { n.diskFull.Set(false) }
}

func withdrawGrant(w *world, n *node) func() {
	grant := admin.Grant{Spoke: n.name, Grant: system.Grant{Namespace: w.hubs.info.Name}}
	refresh := func() { _ = n.refresh(w.ctx) } // it fails for the missing namespace too
	w.must(w.hubs.admin().SetGrant(w.ctx, admin.Grant{Spoke: n.name, Grant: grant.Grant, Withdraw: true}))
	refresh()
	return func() {
		w.must(w.hubs.admin().SetGrant(w.ctx, grant))
		refresh()
	}
}

func depose(w *world, _ *node) func() {
	w.hubs.group.StepDown(w.hubs.leader())
	w.hubs.leaderless.Store(true)
	return func() {
		w.hubs.leaderless.Store(false)
		w.hubs.group.Elect(1)
	}
}

// failBucket also elects a leader that has no pack in its memory.
func failBucket(puts, gets error) func(*world, *node) func() {
	return func(w *world, _ *node) func() {
		w.hubs.bucket.lasting.Store(&bucketFault{puts: puts, gets: gets})
		w.hubs.group.Elect(1)
		return func() { w.hubs.bucket.lasting.Store(nil) }
	}
}

func freezeBucket(w *world, _ *node) func() {
	thawed := make(chan struct{})
	w.hubs.bucket.lasting.Store(&bucketFault{frozenUntil: thawed})
	return func() { close(thawed) }
}

func fillQuota(w *world, _ *node) func() {
	quota := admin.Quota{Namespace: w.hubs.info.Name, Path: "/", Inodes: 1}
	w.must(w.hubs.admin().SetQuota(w.ctx, quota))
	return func() { w.must(w.hubs.admin().RemoveQuota(w.ctx, quota)) }
}

func (w *world) must(err error) {
	if err != nil {
		w.fail("%v", err)
	}
}

// bucketFault is how a bucket answers while a lasting fault is on.
type bucketFault struct {
	puts, gets  error
	frozenUntil chan struct{} // or nil
}

// answer returns the error of a PUT or a GET. f may be nil.
func (f *bucketFault) answer(ctx context.Context, put bool) error {
	switch {
	case f == nil:
		return nil
	case f.frozenUntil != nil:
		return frozenObserver(f.frozenUntil).InvalidateAll(ctx)
	case put:
		return f.puts
	}
	return f.gets
}

// A site that waits for a file cannot tell who keeps it. The hub can.
func TestTheHubNamesTheNodeThatKeepsAFile(t *testing.T) {
	calm(t, 2, spoke.Config{UploadBatch: 4 << 10, UploadWindow: 8 << 10}, func(t *testing.T, w *world, sites []fabric.FS) {
		a, _, err := sites[0].Make(w.ctx, fabric.RootIno, "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
		if err != nil {
			t.Fatal(err)
		}
		w.nodes[0].link.setRate(16 << 10)
		f, err := sites[0].Open(w.ctx, a.Ino, fabric.OpenWrite)
		if err != nil {
			t.Fatal(err)
		}
		data := make([]byte, 1<<20)
		newStream(0, 0).Read(data)
		if _, _, err := f.WriteAt(w.ctx, data, 0); err != nil {
			t.Fatal(err)
		}
		var reader sync.WaitGroup
		reader.Go(func() { w.must(fsutil.ReadFile(w.ctx, sites[1], "f", io.Discard)) })
		named := cause{"RequestsStalled", "node spoke0/1 to publish"}.isNamedBy
		pause(w.ctx, 40*time.Second)
		if found := w.findingsFor(w.nodes[1]); !slices.ContainsFunc(found, named) {
			t.Errorf("during the upload: %v", summaries(found))
		}
		reader.Wait()
		if found := w.findingsFor(w.nodes[1]); slices.ContainsFunc(found, named) || len(w.wrong) > 0 {
			t.Errorf("after the upload: %v %v", summaries(found), w.wrong)
		}
	})
}

// Each recall ends the node's session after half a minute, so no call hangs for a whole one.
func TestANodeThatAnswersNoRecallsIsReported(t *testing.T) {
	for _, refused := range []string{"events", "ack"} {
		calm(t, 2, spoke.Config{}, func(t *testing.T, w *world, sites []fabric.FS) {
			end := refuseCalls(refused)(w, w.nodes[0])
			for began := time.Now(); time.Since(began) < noticeTime; pause(w.ctx, time.Second) {
				_ = fsutil.ReadFile(w.ctx, sites[0], "f", io.Discard) // it only takes a right
				w.must(fsutil.ReplaceFile(w.ctx, sites[1], "f", strings.NewReader("text")))
			}
			named := cause{"RequestsStalled", "node spoke0/1 to answer recalls"}.isNamedBy
			if found := w.findingsFor(w.nodes[1]); !slices.ContainsFunc(found, named) {
				t.Errorf("without %s: %v", refused, summaries(found))
			}
			end()
			pause(w.ctx, 2*noticeTime)
			if found := w.findingsFor(w.nodes[1]); slices.ContainsFunc(found, named) || len(w.wrong) > 0 {
				t.Errorf("with %s again: %v %v", refused, summaries(found), w.wrong)
			}
		})
	}
}

// The job removes what it could not finish, so the quota is never nearly full.
func TestAQuotaThatKeepsRefusingAJobIsReported(t *testing.T) {
	calm(t, 1, spoke.Config{}, func(t *testing.T, w *world, sites []fabric.FS) {
		w.must(w.hubs.admin().SetQuota(w.ctx, admin.Quota{Namespace: w.hubs.info.Name, Path: "/", Bytes: 4 << 10}))
		for began := time.Now(); time.Since(began) < noticeTime; pause(w.ctx, 10*time.Second) {
			err := fsutil.ReplaceFile(w.ctx, sites[0], "checkpoint", strings.NewReader(strings.Repeat("x", 8<<10)))
			if fabric.CodeOf(err) != fabric.Quota {
				t.Fatal(err)
			}
		}
		named := cause{"QuotaFull", "node spoke0/1"}.isNamedBy
		if found := w.findingsFor(w.nodes[0]); !slices.ContainsFunc(found, named) {
			t.Errorf("during the job: %v", summaries(found))
		}
		pause(w.ctx, 2*noticeTime)
		if found := w.findingsFor(w.nodes[0]); slices.ContainsFunc(found, named) || len(w.wrong) > 0 {
			t.Errorf("after the job: %v %v", summaries(found), w.wrong)
		}
	})
}

// Each call gives up on a frozen kernel after ten seconds, so none hangs for a minute.
func TestAFrozenKernelIsReported(t *testing.T) {
	calm(t, 1, spoke.Config{}, func(t *testing.T, w *world, sites []fabric.FS) {
		defer freezeKernel(w, w.nodes[0])()
		for began := time.Now(); time.Since(began) < noticeTime; pause(w.ctx, time.Second) {
			w.must(fsutil.ReplaceFile(w.ctx, sites[0], "f", strings.NewReader("text")))
		}
		found := w.findingsFor(w.nodes[0])
		if !slices.ContainsFunc(found, cause{"RequestsStalled", "kernel"}.isNamedBy) || len(w.wrong) > 0 {
			t.Errorf("%v %v", summaries(found), w.wrong)
		}
	})
}
