// Package health decides from the status of nodes what is wrong and what to do about it. Each kind of finding has an
// alert of the same name in deploy/monitoring, and an entry in docs/operate/runbook.md.
package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/plural"
)

// Kind is one kind of problem.
type Kind struct{ Code, Severity, Action string }

// The kinds.
var (
	nodeUnreachable = Kind{"SpokefsNodeUnreachable", admin.Warning,
		"Check that the node runs and can reach the hub. Revoke a spoke only once its disks are gone: it can publish nothing afterwards."}
	hubNodeDown = Kind{"SpokefsHubNodeDown", admin.Warning,
		"Start the node. If it is gone for good, run 'spokefs hub remove NAME' and join a new one."}
	noLeader = Kind{"SpokefsNoLeader", admin.Critical,
		"Start hub nodes until a majority runs, and check that they reach each other's cluster addresses."}
	hubUnreachable = Kind{"SpokefsHubUnreachable", admin.Critical,
		"Run 'spokefs status' at the hub, then check the network from this node to the hub's listen address."}
	leaseLapsed = Kind{"SpokefsLeaseLapsed", admin.Critical,
		"Restore the connection to the hub. Clients continue by themselves."}
	portalsStale = Kind{"SpokefsPortalsStale", admin.Warning,
		"Fix the cause, which the node's log has too. The node retries every few seconds."}
	unsyncedData = Kind{"SpokefsUnsyncedData", admin.Warning,
		"Check the link to the hub, spoke.limits.upload_rate and the bucket. Keep this node's data directory: it has the only copy."}
	journalFull = Kind{"SpokefsJournalFull", admin.Warning,
		"Check that uploads make progress. Raise spoke.journal if clients write in bursts larger than it."}
	journalFailing = Kind{"SpokefsJournalDiskFailing", admin.Critical,
		"Free space on the disk of spoke.data, or repair it. Keep that directory: it may have the only copy of some writes."}
	filesHeld = Kind{"SpokefsFilesHeld", admin.Critical,
		"Bring the spoke back, or the node with its journal's copy. Only if both disks are lost, run 'spokefs revoke' on the files."}
	bucketFailing = Kind{"SpokefsBucketFailing", admin.Critical,
		"Check the store, the credentials and the settings in [hub.bucket]. The hub retries by itself."}
	dataLost = Kind{"SpokefsDataLost", admin.Critical,
		"Run 'spokefs scrub --bad NAMESPACE' to list the files, and keep the spokes running: their caches may repair them."}
	restoreUnconfirmed = Kind{"SpokefsRestoreUnconfirmed", admin.Warning,
		"Check the namespace with 'spokefs fsck', then run 'spokefs hub confirm'."}
	backupOld = Kind{"SpokefsBackupOld", admin.Warning,
		"Run 'spokefs hub backup', and fix what it reports."}
	renewalFailing = Kind{"SpokefsCertificateRenewalFailing", admin.Warning,
		"Check that the hub is reachable, that this spoke is not revoked, and that both clocks are right."}
	authorityExpiring = Kind{"SpokefsAuthorityExpiring", admin.Warning,
		"No node can connect once it has expired. Plan the move to a new hub, as the runbook describes."}
	secretsAtRisk = Kind{"SpokefsSecretsAtRisk", admin.Warning,
		"Save the key with 'spokefs hub recovery-key CONFIG', and keep a copy elsewhere. Add S3 keys without secrets again."}
	cacheDiskFailed = Kind{"SpokefsCacheDiskFailed", admin.Warning,
		"Repair or replace the disk. The node then uses it again. If spoke.data is on it, keep that: it may have unpublished writes."}
	cacheDiskFull = Kind{"SpokefsCacheDiskFull", admin.Warning,
		"Free space on the disk, or lower cache_min_free. The cache grows again by itself."}
	cacheDamaged = Kind{"SpokefsCacheDamaged", admin.Warning,
		"Check the disk that the node's log names, and restart the node. The chunks are fetched again, so no data is lost."}
	smbIncomplete = Kind{"SpokefsSMBIncomplete", admin.Warning,
		"Change the user or portal. If Samba is down, the node's log has its messages."}
	prefetchStopped = Kind{"SpokefsEgressBudgetLow", admin.Warning,
		"Wait until 00:00 UTC, or raise spoke.limits.daily_egress and send the node SIGHUP."}
	locksStalled = Kind{"SpokefsLocksStalled", admin.Warning,
		"Check that node and its link. Its locks are freed when its lease expires."}
	exportFailing = Kind{"SpokefsExportFailing", admin.Warning,
		"Run 'spokefs exports NAMESPACE', and fix what it reports. The hub retries by itself."}
	importFailing = Kind{"SpokefsImportFailing", admin.Warning,
		"Run 'spokefs imports NAMESPACE' and 'spokefs fsck NAMESPACE', and fix what they report. The hub retries a failed run by itself."}
	journalOrphaned = Kind{"SpokefsJournalOrphaned", admin.Warning,
		"Keep this node running and its data directory. It publishes the copy once the other node's lease has expired."}
	copyMissing = Kind{"SpokefsJournalCopyMissing", admin.Warning,
		"Check that another node of the site runs and can be reached, and that no node is too old. The node's log has the cause."}
	attachedHubUnreachable = Kind{"SpokefsAttachedHubUnreachable", admin.Critical,
		"Check that hub and the network to it. Clients of its portals continue by themselves."}
	reloadFailed = Kind{"SpokefsReloadFailed", admin.Warning,
		"Fix the config file and send the node SIGHUP. Do not restart it before 'spokefs config check' passes."}
	hubOfTwo = Kind{"SpokefsHubOfTwoNodes", admin.Warning,
		"Join a third node with 'spokefs hub token' and 'spokefs hub join'."}
	mountRefuses = Kind{"SpokefsMountRefuses", admin.Warning,
		"Restore the portal, its directory and the node's grant, or lift the rule that 'spokefs residency show' names. " +
			"Or remove the mount from the config file, and unmount it if it is there."}
	grantWithdrawn = Kind{"SpokefsGrantWithdrawn", admin.Warning,
		"Run 'spokefs spoke grant' at the hub, or restart this node if that was meant. " +
			"Keep its data directory if it has unpublished files."}
	purgeStuck = Kind{"SpokefsPurgeStuck", admin.Warning,
		"Run 'spokefs residency show' at the hub, and see this node's log."}
	hubDiskLow = Kind{"SpokefsHubDiskLow", admin.Critical,
		"Enlarge the disk of hub.data, or free space on it. The node recovers by itself."}
	directReadsPaused = Kind{"SpokefsDirectReadsPaused", admin.Warning,
		"Check that this node reaches the bucket, and the hub's clock. The node retries by itself."}
	directWritesPaused = Kind{"SpokefsDirectWritesPaused", admin.Warning,
		"Check that this node may write to the bucket, and the hub's clock. The node retries by itself."}
	quotaFull = Kind{"SpokefsQuotaFull", admin.Warning,
		"See 'spokefs quota list NAMESPACE'. Remove files, or raise the limit with 'spokefs quota set'."}
	contentRefused = Kind{"SpokefsContentRefused", admin.Critical,
		"Let every proxy, load balancer and firewall on the way to the hub pass TLS whatever its ALPN name. The node retries by itself."}
	versionLow = Kind{"SpokefsClusterVersionLow", admin.Critical,
		"Upgrade that node. If a hub node is gone for good, run 'spokefs hub remove NAME'."}
	joinStuck = Kind{"SpokefsJoinStuck", admin.Warning,
		"See that node's log, its disk and its link, and the free space of the other hub nodes."}
	clockWrong = Kind{"SpokefsClockWrong", admin.Warning,
		"Run a time service on every node, for example with 'timedatectl set-ntp true'."}
	snapshotsStopped = Kind{"SpokefsSnapshotsStopped", admin.Warning,
		"Fix the cause. A namespace has 1,024 snapshots at most. The hub retries by itself."}
	duplicateNode = Kind{"SpokefsDuplicateNode", admin.Warning,
		"Stop one of the two machines, and join it with an empty data directory and a new token."}
	jobStopped = Kind{"SpokefsJobStopped", admin.Warning,
		"See what was lost with 'spokefs parked NAMESPACE'. Let the job save anew after a minute, or start it in a new process group."}
	readsStopped = Kind{"SpokefsEgressBudgetSpent", admin.Critical, prefetchStopped.Action}
)

// Kinds lists every kind of finding.
var Kinds = []Kind{
	nodeUnreachable, hubNodeDown, noLeader, hubUnreachable, leaseLapsed, portalsStale, unsyncedData, journalFull, filesHeld, bucketFailing,
	dataLost, restoreUnconfirmed, backupOld, renewalFailing, authorityExpiring, secretsAtRisk, exportFailing, importFailing,
	cacheDiskFailed, cacheDiskFull, cacheDamaged, smbIncomplete, prefetchStopped, readsStopped,
	locksStalled, journalOrphaned, copyMissing, attachedHubUnreachable, reloadFailed, hubOfTwo,
	mountRefuses, grantWithdrawn, purgeStuck, hubDiskLow, directReadsPaused, directWritesPaused,
	quotaFull, contentRefused, versionLow,
	joinStuck, duplicateNode, snapshotsStopped, clockWrong,
	standbyBehind, standbyDown, hubPaused, jobStuck, requestsStalled, journalFailing, jobStopped,
}

// The thresholds, which the alert rules repeat.
const (
	maxLag           = 10 * time.Minute
	maxJournalShare  = 0.9
	maxBackupPeriods = 3
	maxJoinStall     = 2 * time.Minute
	maxCorrupt       = 100 // a power cut may leave a few
	authorityNotice  = 90 * 24 * time.Hour
)

// findings collects the findings of one node.
type findings struct {
	node string
	all  []admin.Finding
}

func (f *findings) add(k Kind, namespace, format string, args ...any) {
	f.all = append(f.all, admin.Finding{
		Code: k.Code, Severity: k.Severity, Action: k.Action, Node: f.node, Namespace: namespace, Summary: fmt.Sprintf(format, args...),
	})
}

// Check returns what is wrong according to one node's status, the critical findings first.
func Check(s *admin.Status) []admin.Finding {
	f := &findings{node: s.Node, all: []admin.Finding{}}
	f.checkHub(s)
	f.checkSpoke(s)
	for i := range s.Namespaces {
		f.checkNamespace(&s.Namespaces[i])
	}
	f.checkClock(s)
	f.checkCaches(s)
	f.checkWaiting(s)
	if AwaitsOldNode(s) {
		f.add(versionLow, "", "the hub serves no files below cluster version %d: %s", s.Speaks.Min, s.Raise.Obstacle)
	}
	if s.ReloadError != "" {
		f.add(reloadFailed, "", "the last reload of the config file failed: %s", s.ReloadError)
	}
	for _, problem := range s.SMBProblems {
		f.add(smbIncomplete, "", "%s", problem)
	}
	for _, problem := range s.RefusingMounts {
		f.add(mountRefuses, "", "%s", problem)
	}
	for _, problem := range s.PurgeProblems {
		f.add(purgeStuck, "", "%s", problem)
	}
	return sorted(f.all)
}

// AwaitsOldNode reports whether a hub node cannot raise its hub to a cluster version at which it serves.
func AwaitsOldNode(s *admin.Status) bool {
	return s.Level < s.Speaks.Min && s.Raise != nil && s.Raise.Obstacle != ""
}

func sorted(all []admin.Finding) []admin.Finding {
	slices.SortStableFunc(all, func(a, b admin.Finding) int { return cmp.Compare(a.Severity, b.Severity) }) // "critical" < "warning"
	return all
}

func (f *findings) checkCaches(s *admin.Status) {
	allWork := len(s.CacheDisks) > 0
	for _, d := range s.CacheDisks {
		if d.Error != "" {
			allWork = false
			f.add(cacheDiskFailed, "", "cache directory %q is out of use: %s", d.Dir, d.Error)
		}
	}
	if allWork && (s.Cache.Limit == 0 || s.HubCache != nil && s.HubCache.Limit == 0) {
		f.add(cacheDiskFull, "", "the disk has no room for the cache, so every read is fetched again")
	}
	for _, c := range []*admin.Cache{&s.Cache, s.HubCache} {
		if c != nil && c.Corrupt > maxCorrupt {
			f.add(cacheDamaged, "", "%d cached chunks were found damaged since the node started", c.Corrupt)
		}
	}
}

func (f *findings) checkHub(s *admin.Status) {
	reachable := 0
	for _, m := range s.Members {
		switch m.State {
		case admin.MemberUp, admin.MemberJoining:
			reachable++
		case admin.MemberDown:
			seen := "not seen since " + s.Node + " started"
			if !m.LastSeen.IsZero() {
				seen = fmt.Sprintf("last seen %v ago", s.Time.Sub(m.LastSeen).Round(time.Second))
			}
			f.add(hubNodeDown, "", "hub node %s is down (%s): %s", m.Name, seen, m.Error)
			f.all[len(f.all)-1].Node = m.Name
		}
		if JoinStalled(m) > maxJoinStall {
			f.add(joinStuck, "", "hub node %s is joining, and has got no further for over %v", m.Name, maxJoinStall)
			f.all[len(f.all)-1].Node = m.Name
		}
	}
	for _, problem := range s.SecretProblems {
		f.add(secretsAtRisk, "", "%s", problem)
	}
	if s.DiskProblem != "" {
		f.add(hubDiskLow, "", "%s", s.DiskProblem)
	}
	if len(s.Members) == 2 {
		f.add(hubOfTwo, "", "the hub has two nodes, and stops if either of them fails")
	}
	if groups := leaderless(s); groups != "" {
		f.add(noLeader, "", "no leader for %s: changes need a majority of the hub's nodes, and %d of %d are reachable",
			groups, max(reachable, 1), max(len(s.Members), 1))
	}
	if s.Bucket.Fault != "" {
		f.add(bucketFailing, "", "the bucket is failing: %s", s.Bucket.Fault)
	}
	if b := s.Backup; b != nil && LeadsHub(s) {
		if age := s.Time.Sub(b.Last); b.Error != "" {
			f.add(backupOld, "", "the last metadata backup did not complete: %s", b.Error)
		} else if !b.Last.IsZero() && age > maxBackupPeriods*b.Every {
			f.add(backupOld, "", "the last metadata backup is %v old, and one is due every %v", age.Round(time.Minute), b.Every)
		}
	}
	f.checkJobs(s)
	if s.Standby != nil {
		f.checkStandby(s.Standby)
	}
	if LeadsHub(s) && s.Expires.Sub(s.Time) < authorityNotice {
		f.add(authorityExpiring, "", "the hub's certificate authority expires on %s", s.Expires.UTC().Format(time.DateOnly))
	}
}

// JoinStalled returns how long a hub node that is joining, and can be reached, has got no further.
func JoinStalled(m admin.Member) time.Duration {
	if m.State != admin.MemberJoining || m.Join == nil {
		return 0
	}
	return m.Join.Stalled
}

// LeadsHub reports whether a node leads the system group, and so makes the backups.
func LeadsHub(s *admin.Status) bool {
	return slices.ContainsFunc(s.Groups, func(g admin.Group) bool { return g.Name == "system" && g.Leading })
}

// leaderless returns the names of the groups that have no leader, or "".
func leaderless(s *admin.Status) string {
	var names []string
	for _, g := range s.Groups {
		if g.Leader == "" {
			names = append(names, g.Name)
		}
	}
	return strings.Join(names, ", ")
}

func (f *findings) checkSpoke(s *admin.Status) {
	if l := s.Link; l != nil {
		if l.Error != "" {
			f.add(hubUnreachable, "", "%s", l.Error)
		}
		if l.ContentError != "" {
			f.add(contentRefused, "", "%s", l.ContentError)
		}
		if l.DirectPaused {
			f.add(directReadsPaused, "", "direct reads are failing, so all reads go through the hub: %s", l.DirectError)
		}
		if l.DirectWritePaused {
			f.add(directWritesPaused, "", "direct writes are failing, so all writes go through the hub: %s", l.DirectWriteError)
		}
		if l.ReadsStopped {
			f.add(readsStopped, "", "the daily egress budget is used up: reads of data that is not cached fail")
		} else if l.PrefetchStopped {
			f.add(prefetchStopped, "", "%.0f%% of the daily egress budget is used: prefetch has stopped",
				100*float64(l.EgressToday)/float64(l.EgressLimit))
		}
	}
	for _, hub := range s.Hubs {
		if hub.Problem != "" {
			f.add(attachedHubUnreachable, "", "the attached hub %s: %s", hub.Name, hub.Problem)
		}
	}
	for _, j := range OrphanedJournals(s) {
		f.add(journalOrphaned, j.Namespace, "node %s is silent, and the copy of its journal for %s waits to be published",
			j.Node, j.Namespace)
	}
	if s.RefreshError != "" {
		f.add(portalsStale, "", "cannot update namespaces, portals and keys: %s", s.RefreshError)
	}
	if s.Renewal != "" {
		f.add(renewalFailing, "", "certificate renewal is failing: %s", s.Renewal)
	}
	var unsynced int64
	for i := range s.Namespaces {
		unsynced += s.Namespaces[i].Bytes
	}
	if share := float64(unsynced) / float64(max(s.JournalLimit, 1)); s.JournalLimit > 0 && share > maxJournalShare {
		f.add(journalFull, "", "the journal is %.0f%% full: writers wait for uploads", 100*share)
	}
}

// OrphanedJournals returns the copies of journals at a node whose own nodes no longer send to them.
func OrphanedJournals(s *admin.Status) (orphaned []admin.KeptJournal) {
	sites := []*admin.SiteCache{s.SiteCache}
	for _, hub := range s.Hubs {
		sites = append(sites, hub.SiteCache)
	}
	for _, site := range sites {
		if site == nil {
			continue
		}
		for _, j := range site.Journals {
			if j.Orphaned {
				orphaned = append(orphaned, j)
			}
		}
	}
	return orphaned
}

func (f *findings) checkNamespace(n *admin.Namespace) {
	if n.JournalError != "" {
		f.add(journalFailing, n.Name, "the disk with the journal of %s is failing: %s", n.Name, n.JournalError)
	}
	for _, j := range n.StoppedJobs {
		if j.SilentNode {
			f.add(jobStopped, n.Name, "process group %d of uid %d cannot remove older files in portal %s, because a silent node "+
				"may have shards of its save: that ends when the node is back, or 10 minutes after it was last heard",
				j.Group, j.UID, j.Portal)
			continue
		}
		fate := "has lost a change"
		if j.Shares {
			fate = "shares a save that has lost a change"
		}
		f.add(jobStopped, n.Name, "process group %d of uid %d %s in portal %s: that save gets EIO until it rests for a minute",
			j.Group, j.UID, fate, j.Portal)
	}
	if n.CopyMissing {
		f.add(copyMissing, n.Name, "the journal of %s has no second copy, so fsync waits for the hub", n.Name)
	}
	if n.Hub != nil && n.Hub.StalledLocks > 0 {
		f.add(locksStalled, n.Name, "locks in %s are waited for while %s is silent (%d waits)",
			n.Name, n.Hub.SilentNode, n.Hub.StalledLocks)
	}
	if n.GrantWithdrawn {
		f.add(grantWithdrawn, n.Name,
			"the hub has withdrawn this spoke's grant for %s: its clients are refused, and it has %s",
			n.Name, plural.Count(n.Dirty, "unpublished file"))
	} else if lapsed(n) {
		f.add(leaseLapsed, n.Name, "the lease on %s lapsed %v ago: clients wait, fail or read stale data, as each portal says",
			n.Name, n.Lapsed.Round(time.Second))
	}
	if n.Spoke != nil && n.Spoke.Lag > maxLag {
		f.add(unsyncedData, n.Name, "changes to %s from %v ago have not reached the hub", n.Name, n.Spoke.Lag.Round(time.Second))
	}
	if n.Hub != nil && n.Hub.HeldFiles > 0 {
		f.add(filesHeld, n.Name, "files of %s are held for a spoke that is away, and no other site can use them (%d in all)",
			n.Name, n.Hub.HeldFiles)
	}
	if n.Hub != nil && n.Hub.FailingExports > 0 {
		f.add(exportFailing, n.Name, "exports of %s are failing (%d in all): %s", n.Name, n.Hub.FailingExports, n.Hub.ExportProblem)
	}
	if n.Hub != nil && n.Hub.FailingImports > 0 {
		f.add(importFailing, n.Name, "imports into %s are failing (%d in all): %s", n.Name, n.Hub.FailingImports, n.Hub.ImportProblem)
	}
	if n.Hub != nil && n.Hub.FullQuotas > 0 {
		f.add(quotaFull, n.Name, "quotas in %s are full or nearly so (%d in all): %s", n.Name, n.Hub.FullQuotas, n.Hub.QuotaProblem)
	}
	if n.Hub != nil && n.Hub.DuplicateNodes > 0 {
		f.add(duplicateNode, n.Name, "two machines have the same identity, that of %s (%d such nodes in all)",
			n.Hub.DuplicateNode, n.Hub.DuplicateNodes)
	}
	f.checkNamespaceTime(n)
	if n.Lost > 0 {
		f.add(dataLost, n.Name, "%d blobs of %s are missing from the bucket", n.Lost, n.Name)
	}
	if n.Unconfirmed {
		f.add(restoreUnconfirmed, n.Name, "%s was restored or rolled back, and nothing is deleted until you confirm that", n.Name)
	}
}

func lapsed(n *admin.Namespace) bool { return n.State == "lapsed" }

// NotReady returns why a node that has started should get no clients, or "" if it can serve them.
func NotReady(s *admin.Status) string {
	if groups := leaderless(s); groups != "" {
		return "no leader for " + groups
	}
	switch relief := s.NFSRelief; {
	case relief == nil:
	case relief.Nodes == 0: // a load balancer would have nowhere to send the clients
		return ""
	case relief.Drained:
		return "drained"
	}
	for i := range s.Namespaces {
		if n := &s.Namespaces[i]; lapsed(n) {
			return "the lease on " + n.Name + " has lapsed"
		}
	}
	return ""
}
