package hubnode

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/trees"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/plural"
	"github.com/spokefs/spokefs/storage"
)

// Describe adds what the hub node knows to a status that lists the namespaces of its colocated spoke.
func (h *Hub) Describe(s *admin.Status) { h.describeNode(s, true) }

// DescribeBriefly is Describe without the list of held files, whose paths take a scan of the namespace to find.
func (h *Hub) DescribeBriefly(s *admin.Status) { h.describeNode(s, false) }

func (h *Hub) describeNode(s *admin.Status, listHeld bool) {
	s.Groups = h.cluster.describeGroups()
	s.Backup = h.backups.Status()
	s.Standby = h.shipping.Status()
	s.BackgroundJobs = h.jobs.Status()
	s.DiskProblem = h.space.Problem()
	s.Node = h.cfg.Name
	s.Speaks = h.cfg.Versions()
	s.Level = h.system.ClusterVersion()
	s.Raise = h.raiser.Pending()
	s.Bucket = h.Requests()
	for _, w := range h.bucket.stored.waits.List() {
		s.Waiting = append(s.Waiting, admin.Waiting{For: w.For, Count: w.Count, Longest: w.Longest, Stalled: w.Stalled})
	}
	s.Waiting = append(s.Waiting, h.cluster.diskWaits()...)
	s.Expires = h.ca.Expires()
	s.Members = h.cluster.describeMembers()
	s.Problems = append(s.Problems, h.cluster.problems(s.Members)...)
	s.SecretProblems = h.secretProblems()
	if h.cache.disks != nil {
		c, disks := h.cache.disks.Status()
		s.HubCache = &c
		s.CacheDisks = append(s.CacheDisks, disks...)
	}
	for i := range s.Namespaces {
		s.Waiting = append(s.Waiting, h.describe(&s.Namespaces[i], listHeld)...)
	}
}

// Problems describes the hub nodes that are down and the groups that have no leader.
func (h *Hub) Problems() []string { return h.cluster.problems(h.cluster.describeMembers()) }

// AwaitsOldNode reports whether the hub serves nothing until another of its nodes is upgraded or removed.
func (h *Hub) AwaitsOldNode() bool {
	return !h.system.Serves() && h.system.MembersSupport(h.cfg.Versions().Min) != nil
}

// describe adds what the hub knows of a namespace, and returns what the namespace's requests wait for.
func (h *Hub) describe(n *admin.Namespace, listHeld bool) []admin.Waiting {
	served, err := h.namespaces.Get(n.Name)
	if err != nil {
		return nil
	}
	n.Term, n.Leading, _ = served.Log.Leading()
	n.Leader = h.system.NameOf(served.Log.Leader().ID)
	voters, _ := served.Log.Voters()
	n.Voters = len(voters)
	n.Applied = served.State.Applied()
	engine := served.Engine.Status()
	if h.rollback.HasClone() {
		engine.DuplicateNodes = append(engine.DuplicateNodes, "hub node "+h.cfg.Name)
	}
	for _, s := range engine.Sessions {
		n.Sessions = append(n.Sessions, s.Node)
	}
	for _, node := range engine.ExpiredNodes {
		if h.nodeLinks.residency.Verdict(residency.ParseNodeName(node), "") == nil { // a revoked node is not missed
			n.ExpiredNodes = append(n.ExpiredNodes, node)
		}
	}
	scrubbed := served.Collector.Scrubbed()
	n.Scrubbed = scrubbed.Bytes
	n.BadPacks = scrubbed.Bad
	n.Lost = scrubbed.Lost
	n.Unconfirmed = h.rollback.Unconfirmed(served)
	v, done := served.State.View()
	defer done()
	n.Usage = namespace.Usage(v, fabric.RootIno)
	n.Added = h.system.BytesAdded(v)
	n.Hub = &admin.HubCounts{
		Commands: engine.Counts.Applied, Recalls: engine.Counts.Recalls, RecallsPending: engine.Rights.Recalls,
		Expired: engine.Counts.Expired, HeldFiles: countHeld(v), HasParked: hasParked(v),
		Unscheduled:    len(namespace.SnapshotSchedule(v)) == 0,
		DuplicateNodes: len(engine.DuplicateNodes), SnapshotDelay: engine.SnapshotDelay, SnapshotProblem: engine.SnapshotProblem,
	}
	for _, s := range engine.Sessions {
		if s.StalledLocks > 0 {
			n.Hub.StalledLocks += s.StalledLocks
			n.Hub.SilentNode = s.Node
		}
	}
	if n.Hub.DuplicateNodes > 0 {
		n.Hub.DuplicateNode = engine.DuplicateNodes[0]
	}
	countFailingTransfers(v, n.Hub)
	countFullQuotas(v, n.Hub)
	countFullGrants(v, n)
	countQuotaRefusals(engine.OverQuota, n.Hub)
	countLostImports(served.Engine, n.Hub)
	if n.Leading {
		n.Hub.LogAhead = max(0, time.Duration(namespace.GetClock(v).Now-h.now()))
		n.Hub.Space = served.Meter.Latest.Load()
	}
	if listHeld {
		n.Held = trees.HeldIn(v)
	}
	return append(recallWaits(n.Name, engine.Sessions), unansweredWaits(n.Name, engine.Unanswering)...)
}

// recallWaits names the nodes that have kept others waiting for over a second. A waiting spoke cannot tell which node that is.
func recallWaits(ns string, sessions []hub.SessionStatus) (all []admin.Waiting) {
	for _, s := range sessions {
		if s.LongestRecall > time.Second {
			all = append(all, admin.Waiting{
				Namespace: ns, For: "node " + s.Node + " to publish and give up a file",
				Count: s.AwaitedRecalls, Longest: s.LongestRecall, Stalled: s.LongestRecall,
			})
		}
	}
	return all
}

// unansweredWaits names the nodes that keep losing their sessions over recalls, so that no single wait is long.
func unansweredWaits(ns string, nodes map[string]time.Duration) (all []admin.Waiting) {
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		all = append(all, admin.Waiting{
			Namespace: ns, For: "node " + node + " to answer recalls, although its other calls arrive",
			Count: 1, Longest: nodes[node], Stalled: nodes[node],
		})
	}
	return all
}

// countFailingTransfers adds to a status the exports, and the imports with a schedule, that need an operator.
func countFailingTransfers(v kv.View, counts *admin.HubCounts) {
	for e := range namespace.Exports(v) {
		why := e.Error
		if why == "" && e.Every != 0 && e.LastSkipped > 0 && e.State != namespace.ExportPaused {
			why = "its last run skipped " + plural.Count(e.LastSkipped, "file")
		}
		if why != "" {
			counts.FailingExports++
			counts.ExportProblem = fmt.Sprintf("%s to %s: %s", e.Path, e.Target, why)
		}
	}
	for i := range namespace.Imports(v) {
		if i.Error != "" && !i.Paused {
			counts.FailingImports++
			counts.ImportProblem = fmt.Sprintf("%s to /%s: %s", storage.SourceLocation(i.Bucket, i.Prefix), i.Dir(), i.Error)
		}
	}
}

// fullShare is the part of a quota from which it counts as full. Writes fail before all of it is used, because a file must
// fit as a whole, and other nodes have reserved some.
const fullShare = 0.95

func isFull(used, limit int64) bool { return limit > 0 && float64(used) >= fullShare*float64(limit) }

// countFullQuotas adds the quotas to a status that refuse writes, or are about to.
func countFullQuotas(v kv.View, counts *admin.HubCounts) {
	for q := range namespace.Quotas(v) {
		if q.Tree == fabric.RootIno { // it also counts the trees that have their own
			q.Used, q.UsedInodes = namespace.Used(v)
		}
		switch {
		case q.Gone:
		case isFull(q.Used, q.Bytes):
			counts.FullQuotas++
			counts.QuotaProblem = fmt.Sprintf("%q has %d of %d bytes", trees.QuotaPath(v, q), q.Used, q.Bytes)
		case isFull(q.UsedInodes, q.Inodes):
			counts.FullQuotas++
			counts.QuotaProblem = fmt.Sprintf("%q has %d of %d files", trees.QuotaPath(v, q), q.UsedInodes, q.Inodes)
		}
	}
}

// countFullGrants does the same for the spokes whose grants limit how much they may add.
func countFullGrants(v kv.View, n *admin.Namespace) {
	for _, spoke := range slices.Sorted(maps.Keys(n.Added)) {
		if a := namespace.GetAllowance(v, spoke); isFull(a.Used, a.Bytes) {
			n.Hub.FullQuotas++
			n.Hub.QuotaProblem = fmt.Sprintf("spoke %s has added %d of the %d bytes of its 'spokefs spoke grant'", spoke, a.Used, a.Bytes)
		}
	}
}

// lastingRefusals is how long a quota may refuse a node's changes without a finding.
const lastingRefusals = 30 * time.Second

// countQuotaRefusals reports a quota that is not nearly full, but too small for what a job keeps trying to write.
func countQuotaRefusals(nodes map[string]time.Duration, counts *admin.HubCounts) {
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		if counts.FullQuotas == 0 && nodes[node] > lastingRefusals {
			counts.FullQuotas = 1
			counts.QuotaProblem = fmt.Sprintf("writes of node %s have not fitted for %v", node, nodes[node].Round(time.Second))
		}
	}
}

// hasParked reports whether a namespace's park directory has an entry.
func hasParked(v kv.View) bool {
	dir, _ := namespace.ParkDir(v)
	if dir == 0 {
		return false
	}
	entries, _ := namespace.ListByCookie(v, dir, 0, 1)
	return len(entries) > 0
}

func countHeld(v kv.View) (n int) {
	for d := range namespace.DirtyMarks(v) {
		if d.Held {
			n++
		}
	}
	return n
}

// countLostImports adds to a status the files that have lost their source, unless it shows the failure of a run.
func countLostImports(engine *hub.Namespace, counts *admin.HubCounts) {
	if paths := engine.LostImports(); len(paths) > 0 && counts.FailingImports == 0 {
		counts.FailingImports++
		counts.ImportProblem = fmt.Sprintf("files such as %q depend on a source that has changed; 'spokefs fsck' lists them", paths)
	}
}
