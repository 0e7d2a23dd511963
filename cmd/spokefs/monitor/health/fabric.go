package health

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
)

// Answer is what one node said when it was asked for its status.
type Answer struct {
	Name   string // as the hub knows the node, whatever the node says
	Status admin.Status
	Err    error
}

// ErrAwaited is the error of a node that still has time to answer. Its state is unknown, which is no problem yet.
var ErrAwaited = errors.New("it has not answered yet")

// maxSpokeFindings bounds the findings that one spoke node can add.
const maxSpokeFindings = 20

// maxMachine is the length of the longest host name.
const maxMachine = 253

// Combine makes one view of a fabric. The first of hubs is the node that asked, and must have a status. admitted names
// the spokes that may connect.
func Combine(hubs, spokes []Answer, admitted []string) admin.Fabric {
	v := view{out: admin.Fabric{Hubs: []admin.FabricNode{}, Spokes: []admin.FabricNode{}, Findings: []admin.Finding{}}}
	var sessions, expired []string
	for i := range hubs {
		v.addHub(&hubs[i], hubs[0].Status.Members)
		for _, n := range hubs[i].Status.Namespaces {
			sessions = append(sessions, n.Sessions...)
			if n.Hub != nil && n.Hub.Space != nil {
				v.out.Space = append(v.out.Space, *n.Hub.Space)
			}
			expired = append(expired, n.ExpiredNodes...)
		}
	}
	v.compareClocks(hubs)
	for i := range spokes {
		v.addSpoke(&spokes[i], hubs[0].Status.Level)
	}
	for _, name := range admitted {
		v.addSilentNodes(name, sessions)
		v.addDeadNodes(name, expired)
	}
	byName := func(a, b admin.FabricNode) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(v.out.Hubs, byName)
	slices.SortFunc(v.out.Spokes, byName)
	slices.SortFunc(v.out.Space, func(a, b admin.BucketSpace) int { return cmp.Compare(a.Namespace, b.Namespace) })
	// Two nodes may answer as leaders during an election.
	v.out.Space = slices.CompactFunc(v.out.Space, func(a, b admin.BucketSpace) bool { return a.Namespace == b.Namespace })
	markEffects(sorted(v.out.Findings))
	return v.out
}

// view is a Fabric that is being put together.
type view struct{ out admin.Fabric }

func (v *view) addHub(a *Answer, members []admin.Member) {
	node := admin.FabricNode{Name: a.Name, State: admin.MemberUp}
	if i := slices.IndexFunc(members, func(m admin.Member) bool { return m.Name == a.Name }); i >= 0 {
		node.State = members[i].State
	}
	if a.Err != nil {
		node.Error = a.Err.Error()
		if node.State != admin.MemberDown { // which is a finding already
			node.State = admin.MemberUnknown
			if a.Err != ErrAwaited {
				v.addUnreachable(a.Name, "hub node %s does not report its status: %v", a.Name, a.Err)
			}
		}
		v.out.Hubs = append(v.out.Hubs, node)
		return
	}
	s, bucket := new(a.Status), &v.out.Bucket
	if slices.ContainsFunc(StalledRequests(s), func(w admin.Waiting) bool { return strings.HasPrefix(w.For, "the bucket") }) {
		s.Bucket.Fault = cmp.Or(s.Bucket.Fault, "it does not answer")
	}
	node.Machine = s.Machine
	if node.Version, node.Up = s.Version, s.Up; node.State != admin.MemberJoining {
		node.State = admin.MemberUp // it has answered, perhaps before the next probe
	}
	for _, g := range s.Groups {
		if g.Leading {
			node.Leads = append(node.Leads, g.Name)
		}
	}
	v.out.Hubs = append(v.out.Hubs, node)
	*bucket = admin.Requests{
		Puts: bucket.Puts + s.Bucket.Puts, Gets: bucket.Gets + s.Bucket.Gets, Heads: bucket.Heads + s.Bucket.Heads,
		Deletes: bucket.Deletes + s.Bucket.Deletes, Lists: bucket.Lists + s.Bucket.Lists, Fault: cmp.Or(bucket.Fault, s.Bucket.Fault),
	}
	if s.Backup != nil && s.Backup.Last.After(v.out.LastBackup) {
		v.out.LastBackup = s.Backup.Last
	}
	v.out.Standby = combineStandby(v.out.Standby, s.Standby)
	v.addNew(Check(s))
}

// addNew adds the findings that no other hub node has reported.
func (v *view) addNew(found []admin.Finding) {
	earlier := v.out.Findings
	for _, f := range found {
		if !slices.ContainsFunc(earlier, func(g admin.Finding) bool { return same(f, g) }) {
			v.out.Findings = append(v.out.Findings, f)
		}
	}
}

// same reports whether two hub nodes have found the same problem.
func same(f, g admin.Finding) bool {
	replicated := f.Code == noLeader.Code || f.Code == filesHeld.Code || f.Code == restoreUnconfirmed.Code || f.Code == hubOfTwo.Code ||
		f.Code == exportFailing.Code || f.Code == importFailing.Code || f.Code == quotaFull.Code
	return f.Code == g.Code && f.Namespace == g.Namespace && (replicated || f.Node == g.Node)
}

// leaseStates goes from best to worst.
var leaseStates = []string{"live", "jeopardy", "lapsed"}

// addSpoke judges a spoke by its figures. Its own findings are not used, so it cannot speak for the hub or tell the
// operator what to do.
func (v *view) addSpoke(a *Answer, clusterVersion uint32) {
	if a.Err == ErrAwaited {
		v.out.Spokes = append(v.out.Spokes, admin.FabricNode{Name: a.Name, State: admin.MemberUnknown, Error: a.Err.Error()})
		return
	}
	if a.Err != nil {
		v.out.Spokes = append(v.out.Spokes, admin.FabricNode{Name: a.Name, State: admin.MemberDown, Error: a.Err.Error()})
		v.addUnreachable(a.Name, "spoke node %s does not report its status: %v", a.Name, a.Err)
		return
	}
	s := a.Status
	s.Node, s.Members, s.Groups, s.Bucket, s.Namespaces = a.Name, nil, nil, admin.Requests{}, slices.Clone(s.Namespaces)
	s.Standby = nil
	s.BackgroundJobs = nil
	s.Raise = nil
	node := admin.FabricNode{Name: a.Name, State: admin.MemberUp, Version: s.Version, Up: s.Up}
	node.Machine = strings.ToValidUTF8(s.Machine[:min(len(s.Machine), maxMachine)], "")
	for i := range s.Namespaces {
		n := &s.Namespaces[i]
		n.Hub, n.Lost, n.Unconfirmed = nil, 0, false
		if node.Unsynced += n.Bytes; slices.Index(leaseStates, n.State) > slices.Index(leaseStates, node.Lease) {
			node.Lease = n.State
		}
		if n.Spoke != nil {
			node.RoundTrip = max(node.RoundTrip, n.Spoke.RoundTrip)
			node.Lag = max(node.Lag, n.Spoke.Lag)
		}
	}
	if s.Link != nil {
		node.EgressToday, node.EgressLimit = s.Link.EgressToday, s.Link.EgressLimit
		node.Download, node.Upload = &s.Link.Down, &s.Link.Up
	}
	found := Check(&s)
	if newest := s.Speaks.Max; newest != 0 && newest < clusterVersion { // which is the cause of its other findings
		f := findings{node: a.Name}
		f.add(versionLow, "", "the hub refuses spoke node %s, which supports cluster version %d at most", a.Name, newest)
		found = f.all
	}
	v.out.Spokes = append(v.out.Spokes, node)
	v.out.Findings = append(v.out.Findings, found[:min(len(found), maxSpokeFindings)]...)
}

// addSilentNodes adds the nodes of a spoke that have a session but could not be asked, or else the spoke itself if it
// has no node at all.
func (v *view) addSilentNodes(spoke string, sessions []string) {
	for _, name := range sessions {
		if strings.HasPrefix(name, spoke+"/") &&
			!slices.ContainsFunc(v.out.Spokes, func(n admin.FabricNode) bool { return n.Name == name }) {
			v.out.Spokes = append(v.out.Spokes, admin.FabricNode{Name: name, State: admin.MemberUnknown,
				Error: "it has a session but takes no admin calls: it is starting, or has just stopped"})
		}
	}
	if !slices.ContainsFunc(v.out.Spokes, func(n admin.FabricNode) bool { return strings.HasPrefix(n.Name, spoke+"/") }) {
		v.out.Spokes = append(v.out.Spokes, admin.FabricNode{Name: spoke, State: admin.MemberDown, Error: "no node is connected"})
		v.addUnreachable(spoke, "no node of spoke %s is connected", spoke)
	}
}

// addDeadNodes reports the nodes of a spoke whose leases have expired, unless they answer or are reported already.
func (v *view) addDeadNodes(spoke string, expired []string) {
	for _, name := range expired {
		known := func(n admin.FabricNode) bool {
			return (n.Name == name || n.Name == spoke) && n.State != admin.MemberUnknown
		}
		if !strings.HasPrefix(name, spoke+"/") || slices.ContainsFunc(v.out.Spokes, known) {
			continue
		}
		v.out.Spokes = slices.DeleteFunc(v.out.Spokes, func(n admin.FabricNode) bool { return n.Name == name })
		v.out.Spokes = append(v.out.Spokes, admin.FabricNode{Name: name, State: admin.MemberDown, Error: "its lease has expired"})
		v.addUnreachable(name, "spoke node %s has died or is cut off: its lease has expired", name)
	}
}

func (v *view) addUnreachable(node, format string, args ...any) {
	f := findings{node: node}
	f.add(nodeUnreachable, "", format, args...)
	v.out.Findings = append(v.out.Findings, f.all...)
}
