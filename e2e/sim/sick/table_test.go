package sick

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/testenv"
)

type part string

const (
	spokeCache    part = "spoke cache"
	hubCache      part = "hub cache"
	journalDisk   part = "journal disk"
	metadataDisk  part = "metadata disk"
	hubBucket     part = "hub bucket"
	standbyBucket part = "standby bucket"
	directReads   part = "direct reads"
	directWrites  part = "direct writes"
	importBucket  part = "import bucket"
	exportBucket  part = "export bucket"
	oneObject     part = "object"
	standbyObject part = "standby object"
	onePortal     part = "portal"
	peerCache     part = "peer cache"
	peerNode      part = "peer"
	oneHubNode    part = "hub node"
)

type cell struct {
	part     part
	sickness sickness
	stops    string // the keys of allWork that wait or fail; a "?" marks one that depends on what else has happened
	finding  string // that the status has at the end of the sickness; "" if it need have none
}

var table = []cell{
	{spokeCache, full, "", "CacheDiskFull"},
	{spokeCache, slow, "", ""},
	{spokeCache, frozen, "", "CacheDiskFailed"},
	{spokeCache, failing, "", "CacheDiskFailed"},
	{spokeCache, refusesReads, "", "CacheDiskFailed"},
	{spokeCache, gone, "", "CacheDiskFailed"},

	{hubCache, full, "", "CacheDiskFull"},
	{hubCache, slow, "", ""},
	{hubCache, frozen, "", "CacheDiskFailed"},
	{hubCache, failing, "", "CacheDiskFailed"},
	{hubCache, refusesWrites, "", "CacheDiskFailed"},
	{hubCache, gone, "", "CacheDiskFailed"},

	{journalDisk, full, "fsync local", "JournalDiskFailing"},
	{journalDisk, slow, "", ""},
	{journalDisk, frozen, "local", "RequestsStalled"},
	{journalDisk, failing, "fsync local", "JournalDiskFailing"},
	{journalDisk, refusesWrites, "fsync local", "JournalDiskFailing"},

	{metadataDisk, full, "fsync local far import?", "HubDiskLow"},

	{hubBucket, full, "fsync far backup collect?", "BucketFailing"},
	{hubBucket, slow, "", ""},
	{hubBucket, frozen, "uncached large fsync far backup collect? scrub export", "RequestsStalled"},
	{hubBucket, failing, "uncached large fsync far backup collect scrub export", "BucketFailing"},
	{hubBucket, gone, "uncached large fsync far backup collect scrub export", "BucketFailing"},
	{hubBucket, refusesReads, "uncached large scrub export standby backup collect", "BucketFailing"},
	{hubBucket, refusesLists, "backup collect?", "BackgroundJobStuck"},
	{hubBucket, refusesDeletes, "backup? collect?", "BackupOld"},

	{standbyBucket, full, "standby", "StandbyBehind"},
	{standbyBucket, slow, "", ""},
	{standbyBucket, frozen, "standby", "StandbyBehind"},
	{standbyBucket, failing, "standby", "StandbyBehind"},
	{standbyBucket, gone, "standby", "StandbyBehind"},
	{standbyBucket, refusesLists, "", "StandbyBehind"},

	{directReads, slow, "", ""},
	{directReads, frozen, "", "DirectReadsPaused"},
	{directReads, failing, "", "DirectReadsPaused"},
	{directReads, refusesReads, "", "DirectReadsPaused"},
	{directReads, gone, "", "DirectReadsPaused"},

	{directWrites, slow, "", ""},
	{directWrites, frozen, "", "DirectWritesPaused"},
	{directWrites, failing, "", "DirectWritesPaused"},
	{directWrites, refusesWrites, "", "DirectWritesPaused"},

	{importBucket, slow, "", ""},
	{importBucket, frozen, "imported import", "ImportFailing"},
	{importBucket, failing, "imported import", "ImportFailing"},
	{importBucket, gone, "imported import", "ImportFailing"},
	{importBucket, refusesLists, "import", "ImportFailing"},
	{importBucket, refusesReads, "imported", ""},

	{exportBucket, full, "export", "ExportFailing"},
	{exportBucket, slow, "", ""},
	{exportBucket, frozen, "export", "ExportFailing"},
	{exportBucket, failing, "export", "ExportFailing"},
	{exportBucket, refusesLists, "export", "ExportFailing"},
	{exportBucket, gone, "export", "ExportFailing"},

	{oneObject, slow, "", ""},
	{oneObject, frozen, "large scrub collect", "RequestsStalled"},
	{oneObject, failing, "large scrub collect", "RequestsStalled"},
	{oneObject, refusesReads, "large scrub collect", "BackgroundJobStuck"},
	{oneObject, gone, "collect?", ""},

	{standbyObject, failing, "", "StandbyDown"},

	{onePortal, full, "local", ""},
	{onePortal, refusesWrites, "local", ""},
	{onePortal, gone, "local", ""},

	{peerCache, full, "", "CacheDiskFull"},

	{peerNode, slow, "", ""},
	{peerNode, refusesCallers, "", ""},
	{peerNode, frozen, "", "NodeUnreachable"},
	{peerNode, failing, "", "NodeUnreachable"},
	{peerNode, gone, "", "NodeUnreachable"},

	{oneHubNode, slow, "", ""},
	{oneHubNode, frozen, "", "HubNodeDown"},
	{oneHubNode, failing, "", "HubNodeDown"},
	{oneHubNode, gone, "", "HubNodeDown"},
}

const (
	// noticeTime passes before the work begins. It is enough for an election, and for a disk to be measured.
	noticeTime = 10 * time.Second
	// sickTime lets a job that runs every minute fail twice.
	sickTime     = 150 * time.Second
	recoveryTime = 5 * time.Minute
)

// sample has the cells that 'make test-all' runs.
var sample = map[part]sickness{
	spokeCache: failing, hubCache: full, journalDisk: failing, hubBucket: frozen, standbyObject: failing, peerNode: gone,
}

func TestOneSickPart(t *testing.T) {
	testenv.Long(t)
	for _, c := range table {
		t.Run(fmt.Sprint(c.part, "/", c.sickness), func(t *testing.T) {
			if sample[c.part] != c.sickness {
				harness.OnlyByTarget(t, "sick", "the whole table takes minutes")
			}
			synctest.Test(t, c.run)
		})
	}
}

func (c cell) run(t *testing.T) {
	t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // for the timers that are left
	w := &world{t: t, part: c.part, fault: fault{kind: c.sickness}}
	w.build()
	ends := time.Now().Add(sickTime)
	w.fault.ends.Store(&ends)
	heal := w.harm()
	time.Sleep(noticeTime)
	first := w.startRound(during)
	time.Sleep(time.Until(ends) - time.Second)
	c.check(t, first.outcomes(), w.findings())

	time.Sleep(time.Second)
	heal()
	first.running.Wait()
	time.Sleep(noticeTime)
	second := w.startRound(after)
	second.running.Wait()
	for name, err := range second.outcomes() {
		if err != nil {
			t.Errorf("%s does not recover: %v", name, err)
		}
	}
	for _, r := range []*round{first, second} {
		for _, dir := range []string{"fsync", "local"} {
			if r.outcomes()[dir] == nil {
				w.must(w.far.check(r.ctx, dir+"/"+r.name))
			}
		}
	}
	w.until("the findings end", w.checkHealthy)
	if found, err := w.leader("main").admin.Fsck(t.Context(), admin.Fsck{}); err != nil || len(found) > 0 {
		t.Errorf("fsck: %v, %v", found, err)
	}
}

func (c cell) check(t *testing.T, outcomes map[string]error, found []admin.Finding) {
	stops := strings.Fields(c.stops)
	for _, name := range slices.Sorted(maps.Keys(outcomes)) {
		if err := outcomes[name]; (err != nil) != slices.Contains(stops, name) && !slices.Contains(stops, name+"?") {
			t.Errorf("%s has an unexpected outcome: %v", name, err)
		}
	}
	for _, f := range found {
		t.Logf("%s: %s", f.Code, f.Summary)
	}
	if c.finding != "" && !slices.ContainsFunc(found, func(f admin.Finding) bool { return f.Code == "Spokefs"+c.finding }) {
		t.Errorf("the status lacks %s", c.finding)
	}
}

// harm brings about the sicknesses that no wrapper of a disk, a bucket or a link can play.
func (w *world) harm() (heal func()) {
	ctx, hub := w.t.Context(), w.hubs[0]
	restorePortal := func() { w.must(hub.admin.SetPortal(ctx, localPortal)) }
	switch (cell{part: w.part, sickness: w.fault.kind}) {
	case cell{part: peerNode, sickness: gone}:
		w.peer.kill()
		return w.peer.start
	case cell{part: oneHubNode, sickness: gone}:
		hub.kill()
		return hub.start
	case cell{part: oneObject, sickness: gone}:
		w.must(w.bucket.Delete(ctx, w.object.Load().(string)))
	case cell{part: onePortal, sickness: full}:
		quota := admin.Quota{Namespace: "main", Path: localPortal.Path, Bytes: 1}
		w.must(hub.admin.SetQuota(ctx, quota))
		return func() { w.must(hub.admin.RemoveQuota(ctx, quota)) }
	case cell{part: onePortal, sickness: refusesWrites}:
		readOnly := localPortal
		readOnly.ReadOnly = true
		w.must(hub.admin.SetPortal(ctx, readOnly))
		return restorePortal
	case cell{part: onePortal, sickness: gone}:
		w.must(hub.admin.RemovePortal(ctx, localPortal.Name))
		return restorePortal
	}
	return func() {}
}

// round is all work, begun at once.
type round struct {
	name    string
	ctx     context.Context
	running sync.WaitGroup

	mu    sync.Mutex
	ended map[string]error // errNotYet while it waits
}

func (w *world) startRound(name string) *round {
	ctx, cancel := context.WithTimeout(w.t.Context(), sickTime+recoveryTime)
	w.t.Cleanup(cancel)
	r := &round{name: name, ctx: ctx, ended: map[string]error{}}
	for what, do := range allWork {
		r.set(what, errNotYet)
		r.running.Go(func() {
			if r.set(what, do(w, ctx, name)); ctx.Err() == context.DeadlineExceeded {
				w.t.Errorf("%s, begun %s the sickness, never ends", what, name)
			}
		})
	}
	return r
}

func (r *round) set(what string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended[what] = err
}

func (r *round) outcomes() map[string]error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.ended)
}
