package metrics

import (
	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/observe"
)

// ready is the only metric of a node that is starting or stopping.
const ready = "ready"

// table lists all metrics. After changing it, run `make docs`.
var table = []section{nodeMetrics, requestMetrics, cacheMetrics, leaseMetrics, wanMetrics, hubMetrics, raftMetrics, bucketMetrics}

var nodeMetrics = section{"Node", "Every node has these, and the standard `go_*` and `process_*` metrics.", []metric{
	{"node_info", gauge, "node role version", "Always 1. The labels describe the node.",
		func(s *Snapshot, out samples) { out.add(1, s.Node, s.Role, s.Version) }},
	{"machine_info", gauge, "machine", "Always 1. The label is the host name of the node's machine.",
		func(s *Snapshot, out samples) { out.add(1, s.Machine) }},
	{ready, gauge, "", "1 if /readyz answers 200.",
		ofNode(func(s *Snapshot) float64 { return bit(health.NotReady(&s.Status) == "") })},
	{"portals_stale", gauge, "", "1 if the node reaches the hub but cannot apply its namespaces, portals and keys.",
		ofNode(func(s *Snapshot) float64 { return bit(s.RefreshError != "") })},
	{"reload_failed", gauge, "", "1 if the last reload of the config file failed.",
		ofNode(func(s *Snapshot) float64 { return bit(s.ReloadError != "") })},
	{"mounts_refusing", gauge, "", "FUSE mounts that refuse all access or are missing, because the node cannot serve their portal.",
		ofNode(func(s *Snapshot) float64 { return float64(len(s.RefusingMounts)) })},
	{"purges_stuck", gauge, "", "Namespaces that a residency rule bars and that the node cannot purge.",
		ofNode(func(s *Snapshot) float64 { return float64(len(s.PurgeProblems)) })},
	{"grant_withdrawn", gauge, "namespace", "1 if the node has the namespace open, but the hub no longer grants it.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return bit(n.GrantWithdrawn) })},
	{"attached_hubs_unreachable", gauge, "", "Attached hubs that do not answer, or refuse this node.",
		ofNode(func(s *Snapshot) (unreachable float64) {
			for _, hub := range s.Hubs {
				unreachable += bit(hub.Problem != "")
			}
			return unreachable
		})},
	{"smb_problems", gauge, "", "How many problems keep Samba from serving all users and portals.",
		ofNode(func(s *Snapshot) float64 { return float64(len(s.SMBProblems)) })},
	{"secret_problems", gauge, "", "How many problems a hub node has with its recovery key and the secrets that need it.",
		ofNode(func(s *Snapshot) float64 { return float64(len(s.SecretProblems)) })},
	{"certificate_expiry_timestamp_seconds", gauge,
		"certificate", "When a spoke's certificate (spoke) or a hub's certificate authority (authority) expires.",
		func(s *Snapshot, out samples) {
			which := "authority"
			if s.Link != nil {
				which = "spoke"
			}
			out.add(float64(s.Expires.Unix()), which)
		}},
	{"certificate_renewal_failing", gauge, "", "1 if the last renewal of a spoke's certificate failed.",
		ofNode(func(s *Snapshot) float64 { return bit(s.Renewal != "") })},
	{"cluster_version_low", gauge, "", "1 at a hub node that serves no files until another is upgraded or removed.",
		ofNode(func(s *Snapshot) float64 { return bit(health.AwaitsOldNode(&s.Status)) })},
	{"slow_operations_total", counter, "protocol", "Operations that took at least log.slow.",
		func(s *Snapshot, out samples) {
			slow := map[string]int64{}
			for i := range s.Ops {
				slow[s.Ops[i].Protocol] += s.Ops[i].Slow
			}
			for protocol, n := range slow {
				out.add(float64(n), protocol)
			}
		}},
}}

var requestMetrics = section{"Clients' requests",
	"Reads that the kernel answers from its page cache never reach the node, and are not counted.", []metric{
		{"requests_total", counter, "protocol operation", "Requests answered.", calls(frontEnds)},
		{"request_errors_total", counter, "protocol operation outcome", "Requests that were refused, " +
			"such as a lookup of a missing name, or that failed through no fault of the client.", callErrors(frontEnds)},
		{"request_duration_seconds", histogram,
			"protocol operation", "Time to answer a request. For S3 it includes the transfer of the body.", latencies(frontEnds)},
		{"request_bytes_total", counter, "protocol operation", "File content read or written.", callBytes(frontEnds)},
	}}

var cacheMetrics = section{"Cache and prefetch", "", []metric{
	{"cache_reads_total", counter,
		"namespace result", "Reads of chunks that were cached (hit), had to be fetched (miss), or were already on their way (late).",
		eachSpokeNamespace(func(n *admin.Namespace, out samples) {
			out.add(float64(n.Spoke.Hits), n.Name, "hit")
			out.add(float64(n.Spoke.Misses), n.Name, "miss")
			out.add(float64(n.Spoke.Late), n.Name, "late")
		})},
	{"cache_bytes", gauge, "cache", "Disk space that a cache uses.", perCache(func(c *admin.Cache) int64 { return c.Bytes })},
	{"cache_limit_bytes", gauge, "cache", "Disk space that a cache may use.", perCache(func(c *admin.Cache) int64 { return c.Limit })},
	{"cache_evictions_total", counter, "cache", "Blobs evicted.", perCache(func(c *admin.Cache) int64 { return c.Evictions })},
	{"cache_corrupt_total", counter, "cache", "Damaged blobs that were dropped and fetched again.",
		perCache(func(c *admin.Cache) int64 { return c.Corrupt })},
	{"site_cache_nodes", gauge, "state", "Live nodes that share the site's cache, this one included: used, or avoided after a failure.",
		func(s *Snapshot, out samples) {
			if c := s.SiteCache; c != nil {
				out.add(float64(c.Nodes-len(c.Avoided)), "used")
				out.add(float64(len(c.Avoided)), "avoided")
			}
		}},
	{"site_cache_bytes_total", counter, "direction", "Content received from and sent to the site's other nodes.",
		func(s *Snapshot, out samples) {
			if c := s.SiteCache; c != nil {
				out.add(float64(c.Received), "received")
				out.add(float64(c.Sent), "sent")
			}
		}},
	{"cache_disks_failed", gauge, "", "Cache directories that are out of use.",
		ofNode(func(s *Snapshot) (failed float64) {
			for _, d := range s.CacheDisks {
				failed += bit(d.Error != "")
			}
			return failed
		})},
	{"jobs_waiting", gauge, "namespace", "Jobs that have waited for data for most of the last minute.",
		eachSpokeNamespace(func(n *admin.Namespace, out samples) { out.add(float64(n.Spoke.WaitingJobs), n.Name) })},
	{"prefetch_bytes_total", counter, "namespace result",
		"Prefetched bytes that were read (used), asked for before they had arrived (late), or given up unread (wasted).",
		eachSpokeNamespace(func(n *admin.Namespace, out samples) {
			out.add(float64(n.Spoke.PrefetchUsed), n.Name, "used")
			out.add(float64(n.Spoke.PrefetchLate), n.Name, "late")
			out.add(float64(n.Spoke.PrefetchWasted), n.Name, "wasted")
		})},
	{"data_waits_total", counter, "namespace", "Opens and reads that waited for the hub.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return float64(n.Spoke.Waits) })},
	{"data_wait_seconds_total", counter, "namespace", "Time that jobs waited for data. Its rate is the average number of waiting readers.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return n.Spoke.Waited.Seconds() })},
}}

var leaseMetrics = section{"Leases and write-back", "A hub node has these for the spoke in its own process.", []metric{
	{"lease_state", gauge, "namespace state", "1 for the current state of the lease: live, jeopardy or lapsed.",
		eachSpokeNamespace(func(n *admin.Namespace, out samples) {
			for _, state := range []string{"live", "jeopardy", "lapsed"} {
				out.add(bit(n.State == state), n.Name, state)
			}
		})},
	{"lease_remaining_seconds", gauge, "namespace", "Time until the lease lapses.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return n.Spoke.LeaseLeft.Seconds() })},
	{"lease_round_trip_seconds", gauge, "namespace", "Duration of the last lease renewal: a round trip to the hub and a Raft commit.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return n.Spoke.RoundTrip.Seconds() })},
	{"clock_offset_seconds", gauge, "namespace", "This node's clock minus that of the namespace's leader.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return n.Spoke.ClockOffset.Seconds() })},
	{"sessions_lost_total", counter, "namespace", "Sessions of this node that the hub ended.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return float64(n.Spoke.SessionsLost) })},
	{"rights", gauge, "namespace", "Rights to cache that this node holds.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return float64(n.Spoke.Rights) })},
	{"recalls_received_total", counter, "namespace", "Recalls of those rights.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return float64(n.Spoke.Recalls) })},
	{"unsynced_bytes", gauge, "namespace", "Bytes in the journal that the hub does not have.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return float64(n.Bytes) })},
	{"unsynced_files", gauge, "namespace", "Files and directories with such changes.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return float64(n.Dirty) })},
	{"unsynced_age_seconds", gauge, "namespace", "Age of the oldest such change, or 0. It starts again when the node restarts.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return n.Spoke.Lag.Seconds() })},
	{"journal_limit_bytes", gauge, "", "Unsynced bytes of all namespaces at which writers wait.",
		ofNode(func(s *Snapshot) float64 { return float64(s.JournalLimit) })},
	{"journal_disk_failing", gauge, "namespace", "1 if the disk has refused the last write to the journal, or a read.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return bit(n.JournalError != "") })},
	{"journal_copy_missing", gauge, "namespace", "1 if copy_journal asks for a second copy of the journal, and there is none.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return bit(n.CopyMissing) })},
	{"journal_copies_orphaned", gauge, "", "Copies of silent nodes' journals that wait here to be published.",
		ofNode(func(s *Snapshot) float64 { return float64(len(health.OrphanedJournals(&s.Status))) })},
	{"stopped_jobs", gauge, "namespace", "Running process groups whose changes fail because of a loss.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return float64(len(n.StoppedJobs)) })},
	{"parked_total", counter, "namespace", "Files and operations that conflicted with another site's, and were parked.",
		perSpokeNamespace(func(n *admin.Namespace) float64 { return float64(n.Parked) })},
}}

var wanMetrics = section{"WAN",
	"Spokes only. [Monitoring](../operate/monitoring.md#where-the-wan-bytes-go) shows how these add up.", []metric{
		{"wan_connected", gauge, "", "1 if the hub answers.", ofLink(func(l *admin.Link) float64 { return bit(l.Error == "") })},
		{"wan_socket_bytes_total", counter, "direction", "Bytes on the sockets to the hub, with TLS.",
			perFlow(func(f *admin.Flow) float64 { return float64(f.Socket) })},
		{"wan_logical_bytes_total", counter, "direction", "Bytes that clients read (down) and wrote (up).",
			perFlow(func(f *admin.Flow) float64 { return float64(f.Logical) })},
		{"wan_saved_bytes_total", counter, "direction by", "Bytes kept off the link by cache, deduplication, deltas and compression.",
			eachFlow(func(f *admin.Flow, direction string, out samples) {
				out.add(float64(f.SavedByCache), direction, "cache")
				out.add(float64(f.SavedByDeduplication), direction, "deduplication")
				out.add(float64(f.SavedByDeltas), direction, "deltas")
				out.add(float64(f.SavedByCompression), direction, "compression")
			})},
		{"wan_metadata_bytes_total", counter, "direction", "Bytes of messages other than file content, before compression.",
			perFlow(func(f *admin.Flow) float64 { return float64(f.Metadata) })},
		{"wan_surplus_bytes", gauge, "direction", "Content transferred beyond what clients asked for, " +
			"such as prefetched data that is still unread.", perFlow(func(f *admin.Flow) float64 { return float64(f.Surplus) })},
		{"wan_pending_bytes", gauge, "direction", "Written bytes that are not yet published. Always 0 downwards.",
			perFlow(func(f *admin.Flow) float64 { return float64(f.Pending) })},
		{"wan_rate_limit_bytes_per_second", gauge, "direction", "The configured rate, or 0 for none.",
			perFlow(func(f *admin.Flow) float64 { return float64(f.Rate) })},
		{"wan_throttled_seconds_total", counter, "direction", "Time that transfers waited for the rate limit.",
			perFlow(func(f *admin.Flow) float64 { return f.Throttled.Seconds() })},
		{"wan_direct_bytes_total", counter, "", "Content read straight from the bucket. The other WAN metrics include it.",
			ofLink(func(l *admin.Link) float64 { return float64(l.DirectBytes) })},
		{"wan_content_refused", gauge, "", "1 while a hub node answers calls, but connections for content fail.",
			ofLink(func(l *admin.Link) float64 { return bit(l.ContentError != "") })},
		{"wan_direct_paused", gauge, "", "1 while direct reads keep failing, so that all reads go through the hub.",
			ofLink(func(l *admin.Link) float64 { return bit(l.DirectPaused) })},
		{"wan_direct_failures_total", counter, "", "Direct reads that went to the hub after an error.",
			ofLink(func(l *admin.Link) float64 { return float64(l.DirectFailures) })},
		{"wan_direct_write_bytes_total", counter, "", "Content written straight to the bucket. The other WAN metrics include it.",
			ofLink(func(l *admin.Link) float64 { return float64(l.DirectWriteBytes) })},
		{"wan_direct_write_paused", gauge, "", "1 while direct writes keep failing, so that all writes go through the hub.",
			ofLink(func(l *admin.Link) float64 { return bit(l.DirectWritePaused) })},
		{"wan_direct_write_failures_total", counter, "", "Direct writes that went to the hub after an error.",
			ofLink(func(l *admin.Link) float64 { return float64(l.DirectWriteFailures) })},
		{"wan_egress_today_bytes", gauge, "", "Bytes received from the hub since 00:00 UTC, over restarts.",
			ofLink(func(l *admin.Link) float64 { return float64(l.EgressToday) })},
		{"wan_egress_limit_bytes", gauge, "", "The daily egress budget, or 0 for none.",
			ofLink(func(l *admin.Link) float64 { return float64(l.EgressLimit) })},
		{"wan_egress_stopped", gauge, "traffic", "1 if the budget has stopped prefetch, or reads.",
			func(s *Snapshot, out samples) {
				if s.Link != nil {
					out.add(bit(s.Link.PrefetchStopped), "prefetch")
					out.add(bit(s.Link.ReadsStopped), "reads")
				}
			}},
	}}

var hubMetrics = section{"Hub", "Sessions, commands, recalls and scrubbing are counted at the node that leads the namespace.", []metric{
	{"hub_calls_total", counter, "method", "Calls of spokes answered over the network.", calls(observe.Hub)},
	{"hub_call_errors_total", counter, "method outcome", "Calls that were refused or redirected, or that failed.", callErrors(observe.Hub)},
	{"hub_call_duration_seconds", histogram,
		"method", "Time to answer a call. Events, Pipeline and Await last as long as the spoke wants.", latencies(observe.Hub)},
	{"hub_sessions", gauge, "namespace", "Open sessions.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(len(n.Sessions)) })},
	{"hub_sessions_expired_total", counter, "namespace", "Sessions ended because their lease was not renewed.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.Expired) })},
	{"hub_commands_total", counter, "namespace", "Changes committed for spokes.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.Commands) })},
	{"hub_recalls_total", counter,
		"namespace", "Recalls sent.", perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.Recalls) })},
	{"hub_recalls_pending", gauge, "namespace", "Recalls not yet answered.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.RecallsPending) })},
	{"hub_exports_failing", gauge, "namespace", "Exports whose last attempt failed, or whose schedule skips files.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.FailingExports) })},
	{"hub_quotas_full", gauge, "namespace", "Quotas of which at least 95 % are used.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.FullQuotas) })},
	{"hub_imports_failing", gauge, "namespace", "Imports whose last attempt failed.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.FailingImports) })},
	{"hub_locks_stalled", gauge, "namespace", "Waits for locks whose node has missed a renewal of its lease.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.StalledLocks) })},
	{"hub_time_ahead_seconds", gauge, "namespace", "How far the namespace's time is ahead of its leader's clock.",
		perHubNamespace(func(n *admin.Namespace) float64 { return n.Hub.LogAhead.Seconds() })},
	{"snapshot_delay_seconds", gauge, "namespace", "How long a scheduled snapshot has been due.",
		perHubNamespace(func(n *admin.Namespace) float64 { return n.Hub.SnapshotDelay.Seconds() })},
	{"hub_duplicate_nodes", gauge, "namespace", "Nodes that run on two machines.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.DuplicateNodes) })},
	{"held_files", gauge, "namespace", "Files that no site can use, because a spoke that is away has changes to them.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Hub.HeldFiles) })},
	{"namespace_stored_bytes", gauge, "namespace kind",
		"Size of the namespace's packs, at its leader. The kinds are live, snapshots, fragments, backups and garbage.",
		perBucketSpace(func(b *admin.BucketSpace, out samples) {
			out.add(float64(b.Live), b.Namespace, "live")
			out.add(float64(b.Snapshots), b.Namespace, "snapshots")
			out.add(float64(b.Fragments), b.Namespace, "fragments")
			out.add(float64(b.Backups), b.Namespace, "backups")
			out.add(float64(b.Garbage), b.Namespace, "garbage")
		})},
	{"namespace_garbage_freed_timestamp_seconds", gauge, "namespace", "When the kinds backups and garbage should be deleted, or 0.",
		perBucketSpace(func(b *admin.BucketSpace, out samples) { out.add(float64(max(b.FreedBy.Unix(), 0)), b.Namespace) })},
	{"namespace_bytes", gauge, "namespace", "Size of the namespace's files.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Usage.Bytes - n.Usage.FreeBytes) })},
	{"namespace_inodes", gauge, "namespace", "Number of its files and directories.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Usage.Inodes - n.Usage.FreeInodes) })},
	{"restore_unconfirmed", gauge, "namespace", "1 after a restore or rollback, until it is confirmed.",
		perHubNamespace(func(n *admin.Namespace) float64 { return bit(n.Unconfirmed) })},
	{"scrub_bytes_total", counter, "namespace", "Bytes of packs verified.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Scrubbed) })},
	{"scrub_bad_packs_total", counter, "namespace", "Packs found missing or damaged.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.BadPacks) })},
	{"lost_blobs", gauge, "namespace", "Blobs that files need and the bucket has lost.",
		perHubNamespace(func(n *admin.Namespace) float64 { return float64(n.Lost) })},
}}

var raftMetrics = section{"Raft", "Each hub node reports its own view.", []metric{
	{"raft_has_leader", gauge, "group", "1 if the group has a leader.",
		perGroup(func(g *admin.Group) float64 { return bit(g.Leader != "") })},
	{"raft_is_leader", gauge, "group", "1 if this node leads it.", perGroup(func(g *admin.Group) float64 { return bit(g.Leading) })},
	{"raft_term", gauge, "group", "The term, which rises with each election.",
		perGroup(func(g *admin.Group) float64 { return float64(g.Term) })},
	{"raft_voters", gauge, "group", "Nodes that vote.", perGroup(func(g *admin.Group) float64 { return float64(g.Voters) })},
	{"raft_applied_index", gauge, "group", "The last log entry that this node has applied.",
		perGroup(func(g *admin.Group) float64 { return float64(g.Applied) })},
	{"hub_nodes", gauge, "", "Nodes of the hub.", ofHub(func(s *Snapshot) float64 { return float64(max(len(s.Members), 1)) })},
	{"hub_join_stalled_seconds", gauge, "member", "How long a joining hub node has got no further, or 0.",
		func(s *Snapshot, out samples) {
			for _, m := range s.Members {
				out.add(health.JoinStalled(m).Seconds(), m.Name)
			}
		}},
	{"hub_member_up", gauge, "member", "0 if this node has not reached that hub node for 5 seconds.",
		func(s *Snapshot, out samples) {
			for _, m := range s.Members {
				out.add(bit(m.State != admin.MemberDown), m.Name)
			}
		}},
}}

var bucketMetrics = section{"Bucket and backups", "Hub nodes only. Retries inside the S3 client count as one request.", []metric{
	{"bucket_requests_total", counter, "operation", "Requests to the bucket.", calls(observe.Bucket)},
	{"bucket_request_errors_total", counter,
		"operation outcome", "Requests that were refused, such as for a missing object, or that failed.", callErrors(observe.Bucket)},
	{"bucket_request_duration_seconds", histogram, "operation", "Duration of a request.", latencies(observe.Bucket)},
	{"bucket_bytes_total", counter, "operation", "Bytes put and got.", callBytes(observe.Bucket)},
	{"bucket_failing", gauge, "", "1 if the last PUT or the last GET failed, or the bucket has lost encryption keys.",
		ofHub(func(s *Snapshot) float64 { return bit(s.Bucket.Fault != "") })},
	{"backup_age_seconds", gauge,
		"", "Age of the last metadata backup. Only the node that leads the system group has it, from a minute after its start.",
		func(s *Snapshot, out samples) {
			if health.LeadsHub(&s.Status) && !s.Backup.Last.IsZero() {
				out.add(max(0, s.Time.Sub(s.Backup.Last).Seconds()))
			}
		}},
	{"backup_interval_seconds", gauge, "", "The configured time between backups.",
		ofHub(func(s *Snapshot) float64 { return s.Backup.Every.Seconds() })},
	{"backup_failing", gauge, "", "1 if this node leads the system group and its last backup failed.",
		ofHub(func(s *Snapshot) float64 { return bit(health.LeadsHub(&s.Status) && s.Backup.Error != "") })},
	{"hub_disk_low", gauge, "", "1 while the disk with this node's metadata is low on space.",
		ofHub(func(s *Snapshot) float64 { return bit(s.DiskProblem != "") })},
	{"stalled_waits", gauge, "", "How many things, such as the bucket or the hub, this node's requests have waited for too long.",
		func(s *Snapshot, out samples) { out.add(float64(len(health.StalledRequests(&s.Status)))) }},
	{"hub_background_jobs_stuck", gauge, "", "Background jobs of this node that keep failing or make no progress.",
		ofHub(func(s *Snapshot) float64 { return float64(len(health.StuckJobs(&s.Status))) })},
	{"standby_lag_seconds", gauge, "", "The span of changes that a promotion would lose, in the groups that this node leads.",
		ofStandby(func(s *admin.StandbyStatus) float64 { return s.Lag.Seconds() })},
	{"standby_copied_bytes_total", counter, "", "Bytes of objects copied to the standby's bucket.",
		ofStandby(func(s *admin.StandbyStatus) float64 { return float64(s.Copied) })},
	{"standby_copy_failing", gauge, "", "1 if this node's last attempt to update the standby's bucket failed.",
		ofStandby(func(s *admin.StandbyStatus) float64 { return bit(s.Error != "") })},
	{"standby_silent_seconds", gauge, "", "Age of the standby's last report. It is 0 unless this node leads the system group.",
		ofStandby(func(s *admin.StandbyStatus) float64 { return s.Silent.Seconds() })},
	{"standby_failing", gauge, "", "1 if that report says that the standby cannot follow.",
		ofStandby(func(s *admin.StandbyStatus) float64 { return bit(s.ReportError != "") })},
	{"hub_paused", gauge, "", "1 if hub.standby.stop_after keeps this node from serving.",
		ofStandby(func(s *admin.StandbyStatus) float64 { return bit(s.Paused) })},
}}

// ofStandby is for a figure that only a hub with a standby has.
func ofStandby(figure func(*admin.StandbyStatus) float64) func(*Snapshot, samples) {
	return func(s *Snapshot, out samples) {
		if s.Standby != nil {
			out.add(figure(s.Standby))
		}
	}
}
