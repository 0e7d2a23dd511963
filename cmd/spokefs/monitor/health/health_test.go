package health

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

var now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// healthy returns the status of a node that is both a hub node and a spoke, with everything just short of a problem.
func healthy(name string) admin.Status {
	return admin.Status{
		Node: name, Time: now, Expires: now.Add(authorityNotice), JournalLimit: 100, Link: &admin.Link{EgressToday: 79, EgressLimit: 100},
		Members: []admin.Member{
			{Name: "hub-1", State: admin.MemberUp}, {Name: "hub-2", State: admin.MemberUp}, {Name: "hub-3", State: admin.MemberUnknown},
		},
		Groups: []admin.Group{{Name: "system", Leader: "hub-1", Leading: name == "hub-1"}},
		Backup: &admin.BackupStatus{Last: now.Add(-3 * time.Hour), Every: time.Hour},
		Namespaces: []admin.Namespace{{Name: "main", State: "jeopardy", Bytes: 90,
			Spoke: &admin.SpokeCounts{Lag: maxLag}, Hub: &admin.HubCounts{}}},
	}
}

func TestEachProblemIsFound(t *testing.T) {
	if s := healthy("hub-1"); len(Check(&s)) > 0 || NotReady(&s) != "" {
		t.Errorf("a healthy node has %+v", Check(&s))
	}
	breakers := map[Kind]func(s *admin.Status){
		hubNodeDown:        func(s *admin.Status) { s.Members[2].State = admin.MemberDown },
		noLeader:           func(s *admin.Status) { s.Groups[0].Leader = "" },
		hubUnreachable:     func(s *admin.Status) { s.Link.Error = "refused" },
		leaseLapsed:        func(s *admin.Status) { s.Namespaces[0].State = "lapsed" },
		secretsAtRisk:      func(s *admin.Status) { s.SecretProblems = []string{"the recovery key is not saved"} },
		smbIncomplete:      func(s *admin.Status) { s.SMBProblems = []string{"Samba is down"} },
		portalsStale:       func(s *admin.Status) { s.RefreshError = "no space" },
		unsyncedData:       func(s *admin.Status) { s.Namespaces[0].Spoke.Lag++ },
		journalFull:        func(s *admin.Status) { s.Namespaces[0].Bytes++ },
		filesHeld:          func(s *admin.Status) { s.Namespaces[0].Hub.HeldFiles++ },
		bucketFailing:      func(s *admin.Status) { s.Bucket.Fault = "denied" },
		dataLost:           func(s *admin.Status) { s.Namespaces[0].Lost++ },
		restoreUnconfirmed: func(s *admin.Status) { s.Namespaces[0].Unconfirmed = true },
		standbyBehind:      func(s *admin.Status) { s.Standby = &admin.StandbyStatus{Lag: time.Hour} },
		standbyDown:        func(s *admin.Status) { s.Standby = &admin.StandbyStatus{Silent: time.Hour} },
		hubPaused:          func(s *admin.Status) { s.Standby = &admin.StandbyStatus{Paused: true} },
		requestsStalled:    func(s *admin.Status) { s.Waiting = []admin.Waiting{{Stalled: time.Minute}, {Longest: time.Minute}} },
		jobStuck:           func(s *admin.Status) { s.BackgroundJobs = []admin.BackgroundJob{{Failing: time.Hour}} },
		backupOld:          func(s *admin.Status) { s.Backup.Every-- },
		renewalFailing:     func(s *admin.Status) { s.Renewal = "denied" },
		authorityExpiring:  func(s *admin.Status) { s.Expires = s.Expires.Add(-1) },
		cacheDiskFull:      func(s *admin.Status) { s.CacheDisks = []admin.CacheDisk{{Dir: "cache"}} },
		cacheDiskFailed:    func(s *admin.Status) { s.CacheDisks = []admin.CacheDisk{{Error: "I/O error"}} },
		cacheDamaged:       func(s *admin.Status) { s.Cache.Corrupt = maxCorrupt + 1 },
		prefetchStopped:    func(s *admin.Status) { s.Link.PrefetchStopped = true },
		exportFailing:      func(s *admin.Status) { s.Namespaces[0].Hub.FailingExports++ },
		importFailing:      func(s *admin.Status) { s.Namespaces[0].Hub.FailingImports++ },
		locksStalled:       func(s *admin.Status) { s.Namespaces[0].Hub.StalledLocks++ },
		journalOrphaned: func(s *admin.Status) {
			s.SiteCache = &admin.SiteCache{Journals: []admin.KeptJournal{{}, {Orphaned: true}}}
		},
		journalFailing:         func(s *admin.Status) { s.Namespaces[0].JournalError = "I/O error" },
		jobStopped:             func(s *admin.Status) { s.Namespaces[0].StoppedJobs = []admin.StoppedJob{{Group: 7}} },
		copyMissing:            func(s *admin.Status) { s.Namespaces[0].CopyMissing = true },
		attachedHubUnreachable: func(s *admin.Status) { s.Hubs = []admin.AttachedHub{{}, {Problem: "refused"}} },
		reloadFailed:           func(s *admin.Status) { s.ReloadError = "unknown key" },
		mountRefuses:           func(s *admin.Status) { s.RefusingMounts = []string{"/mnt"} },
		purgeStuck:             func(s *admin.Status) { s.PurgeProblems = []string{"I/O error"} },
		grantWithdrawn:         func(s *admin.Status) { s.Namespaces[0].GrantWithdrawn = true },
		hubDiskLow:             func(s *admin.Status) { s.DiskProblem = "1 MiB left" },
		directReadsPaused:      func(s *admin.Status) { s.Link.DirectPaused = true },
		directWritesPaused:     func(s *admin.Status) { s.Link.DirectWritePaused = true },
		quotaFull:              func(s *admin.Status) { s.Namespaces[0].Hub.FullQuotas++ },
		contentRefused:         func(s *admin.Status) { s.Link.ContentError = "EOF" },
		versionLow: func(s *admin.Status) {
			s.Level, s.Speaks, s.Raise = 13, fabric.Spoken(), &system.PendingRaise{Obstacle: "hub node hub-3 is old"}
		},
		joinStuck: func(s *admin.Status) {
			s.Members[2].State, s.Members[2].Join = admin.MemberJoining, &admin.JoinProgress{Stalled: time.Hour}
		},
		clockWrong:       func(s *admin.Status) { s.Namespaces[0].Spoke.ClockOffset = -time.Hour },
		snapshotsStopped: func(s *admin.Status) { s.Namespaces[0].Hub.SnapshotDelay = time.Hour },
		duplicateNode:    func(s *admin.Status) { s.Namespaces[0].Hub.DuplicateNodes++ },
		hubOfTwo:         func(s *admin.Status) { s.Members = s.Members[:2] },
		readsStopped:     func(s *admin.Status) { s.Link.PrefetchStopped, s.Link.ReadsStopped = true, true },
	}
	for _, kind := range Kinds {
		if kind == nodeUnreachable { // only Combine finds it
			continue
		}
		s := healthy("hub-1")
		breakers[kind](&s)
		if found := Check(&s); len(found) != 1 || found[0].Code != kind.Code {
			t.Errorf("want %s, got %+v", kind.Code, found)
		}
		if got, want := NotReady(&s) != "", kind == noLeader || kind == leaseLapsed; got != want {
			t.Errorf("with %s, not ready is %v", kind.Code, got)
		}
	}
}

func TestCombine(t *testing.T) {
	first, second, west := healthy("hub-1"), healthy("hub-2"), healthy("hub-1")
	for _, s := range []*admin.Status{&first, &second, &west} {
		s.Members[2].State, s.Namespaces[0].Hub.HeldFiles = admin.MemberDown, 1
	}
	second.Namespaces[0].Sessions = []string{"home/hub-1", "west/a", "old/a"}
	west.Link.ReadsStopped = true
	west.Bucket.Fault = "made up"
	west.Findings = []admin.Finding{{Action: "rm -rf /"}}
	west.Machine = strings.Repeat("m", 1000)
	gone := errors.New("no answer")
	f := Combine([]Answer{{"hub-1", first, nil}, {"hub-2", second, nil}, {Name: "hub-3", Err: gone}},
		[]Answer{{"west/a", west, nil}, {Name: "west/b", Err: gone}}, []string{"old", "wes", "west"})
	var got []string
	for _, n := range slices.Concat(f.Hubs, f.Spokes) {
		got = append(got, n.Name+" "+n.State)
	}
	for _, finding := range f.Findings {
		got = append(got, finding.Node+" "+finding.Code)
	}
	want := []string{"hub-1 up", "hub-2 up", "hub-3 down", "old/a unknown", "wes down", "west/a up", "west/b down",
		"hub-1 SpokefsFilesHeld", "west/a SpokefsEgressBudgetSpent", "hub-3 SpokefsHubNodeDown",
		"west/b SpokefsNodeUnreachable", "wes SpokefsNodeUnreachable"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if n := f.Spokes[2]; n.Lease != "jeopardy" || n.Lag != maxLag ||
		n.Unsynced != 90 || n.EgressToday != 79 || len(n.Machine) != maxMachine {
		t.Errorf("the spoke's row is %+v", n)
	}
}

func TestTheVersionsOfSpokesDuringAnUpgrade(t *testing.T) {
	raise := &system.PendingRaise{To: 15, Obstacle: "spoke node east/a supports cluster version 14 at most: upgrade it"}
	status := func(newest uint32) admin.Status {
		return admin.Status{Level: 14, Speaks: fabric.Versions{Min: min(newest, 14), Max: newest}, Raise: raise}
	}
	refused := status(13)
	refused.Namespaces = []admin.Namespace{{Name: "main", State: "lapsed"}}
	f := Combine([]Answer{{"hub-1", status(15), nil}},
		[]Answer{{"west/a", status(15), nil}, {"east/a", status(14), nil}, {"north/a", refused, nil}}, nil)
	if len(f.Findings) != 1 || f.Findings[0].Node != "north/a" || f.Findings[0].Code != versionLow.Code {
		t.Errorf("found %+v", f.Findings)
	}
}

func TestHubNodesCompareTheirClocks(t *testing.T) {
	first, near, far := healthy("hub-1"), healthy("hub-2"), healthy("hub-3")
	near.Time = first.Time.Add(-30 * time.Second)
	far.Time = first.Time.Add(-time.Hour)
	found := Combine([]Answer{{"hub-1", first, nil}, {"hub-2", near, nil}, {"hub-3", far, nil}}, nil, nil).Findings
	if len(found) != 1 || found[0].Summary != "the clock of hub node hub-3 is 1h0m0s behind that of hub-1" {
		t.Errorf("%+v", found)
	}
}
