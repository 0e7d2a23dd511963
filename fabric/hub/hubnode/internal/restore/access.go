package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
)

// This file keeps a restore from giving back access that was taken away after the backup. Revocations and changes
// to existing grants, portals and accounts are written to the bucket when they take effect, and a restore repeats them.

// Log writes to the bucket the changes that a restore or a promotion must repeat. It records a change only after it
// has taken effect.
type Log struct {
	Life context.Context // ends when the node closes
	Host host.Host

	System   *systemgroup.Group
	Bucket   *hubbucket.Layers
	Shipping *shipping.Service // whose bucket for records may copy them to a standby
}

// recordsOf returns the bucket for a namespace's records, which a residency rule may keep from the standby.
func (l *Log) recordsOf(namespace string) storage.Bucket {
	if l.Shipping.Bars(namespace) != "" {
		return l.Bucket.Plain
	}
	return l.Shipping.Records()
}

// RecordRevocation writes a revocation that has taken effect to the bucket.
func (l *Log) RecordRevocation(ctx context.Context, r backup.Revocation) error {
	at, err := backup.NextTime(ctx, l.Shipping.Records(), l.Host.Now())
	return notRecorded(errors.Join(err, backup.Revoke(ctx, l.Shipping.Records(), at, r)))
}

// RecordAccessChange writes a command that has taken effect to the bucket. The secret of an S3 key is left out.
func (l *Log) RecordAccessChange(ctx context.Context, c system.Command) error {
	if c.Was = nil; c.SetKey != nil {
		c.SetKey = new(*c.SetKey)
		c.SetKey.Secret = ""
	}
	at, err := backup.NextTime(ctx, l.Shipping.Records(), l.Host.Now())
	return notRecorded(errors.Join(err, backup.RecordAccessChange(ctx, l.Shipping.Records(), at, l.System.Sealed(c).Encode())))
}

func notRecorded(err error) error {
	if err != nil {
		return fmt.Errorf("the change took effect, but restoring an earlier backup would undo it; run 'spokefs hub backup': %w", err)
	}
	return nil
}

// ChangesAccess reports whether a command changes the grants of an existing spoke, or an existing portal or S3 key.
func ChangesAccess(v kv.View, c *system.Command) bool {
	switch {
	case c.SetSpoke != nil:
		old, ok := system.GetSpoke(v, c.SetSpoke.Name)
		return ok && !reflect.DeepEqual(old.Grants, c.SetSpoke.Grants)
	case c.SetPortal != nil:
		old, ok := system.GetPortal(v, c.SetPortal.Name)
		return ok && !reflect.DeepEqual(old, *c.SetPortal)
	case c.SetKey != nil:
		old, ok := system.GetKey(v, c.SetKey.Access)
		old.Secret = c.SetKey.Secret
		old.LastUsed = c.SetKey.LastUsed
		return ok && !reflect.DeepEqual(old, *c.SetKey)
	}
	_, ok := system.GetPortal(v, c.RemovePortal)
	return ok
}

// Changes is what happened to access after a backup.
type Changes struct {
	commands []system.Command
	revoked  []backup.Revocation
	settings []settingChange
}

// ChangesSince reads the records that a backup begun at that time may lack.
func ChangesSince(ctx context.Context, b storage.Bucket, since time.Time) (a Changes, err error) {
	records, err := backup.AccessChangesSince(ctx, b, since)
	if err != nil {
		return a, err
	}
	a.commands = make([]system.Command, len(records))
	for i, p := range records {
		if err := json.Unmarshal(p, &a.commands[i]); err != nil {
			return a, fmt.Errorf("malformed access change in the bucket: %w", err)
		}
	}
	if a.settings, err = settingChangesSince(ctx, b, since); err != nil {
		return a, err
	}
	a.revoked, err = backup.RevokedSince(ctx, b, since)
	return a, err
}

// Replay applies the changes to the restored state of the system group.
func (a Changes) Replay(m *state.Machine, log *slog.Logger) error {
	for _, recorded := range a.commands {
		v, done := m.View()
		commands, name := withinTenants(v, recorded)
		done()
		for _, c := range commands {
			if err := datadir.ApplyOffline(m, c); err != nil {
				return fmt.Errorf("repeat the change to %s: %w", name, err)
			}
		}
		if len(commands) > 0 {
			log.Info("repeated an access change that came after the backup", "of", name)
		}
	}
	for _, r := range a.revoked {
		c := system.Command{RemoveKey: r.Key}
		if r.Spoke != "" {
			v, done := m.View()
			s, known := system.GetSpoke(v, r.Spoke)
			if done(); !known {
				continue
			}
			s.Revoked = true
			c.SetSpoke = &s
		}
		if err := datadir.ApplyOffline(m, c); err != nil {
			return fmt.Errorf("repeat a revocation: %w", err)
		}
		log.Info("repeated a revocation that came after the backup", "spoke", r.Spoke, "key", r.Key)
	}
	return a.closeSnapshotPortals(m, log)
}

// withinTenants is fitToBackup for a backup in which a name may belong to another tenant than it did when the command
// was recorded. Such a command does not concern what the backup has, and is left out.
func withinTenants(v kv.View, recorded system.Command) (commands []system.Command, name string) {
	if tenant := recorded.RemoveTenant; tenant != "" {
		return removeAccounts(v, tenant), "tenant " + tenant
	}
	want := cmp.Or(recorded.For, recorded.NamedTenant())
	sets := recorded.SetUser != nil || recorded.SetGroup != nil || recorded.SetKey != nil
	account, have := ChangedAccount(v, &recorded)
	switch {
	case recorded.SetKey != nil:
		k, _ := system.GetKey(v, recorded.SetKey.Access)
		have = k.Tenant
	case recorded.SetPortal != nil && want != "" && system.TenantOf(v, recorded.SetPortal.Namespace) != want:
		recorded = system.Command{RemovePortal: recorded.SetPortal.Name}
		fallthrough
	case recorded.RemovePortal != "":
		p, _ := system.GetPortal(v, recorded.RemovePortal)
		have = system.TenantOf(v, p.Namespace)
	case account == "" || recorded.RemoveAPIToken != "":
		have = want
	}
	recorded.For = ""
	if c, name := fitToBackup(v, recorded); name != "" && (have == want || want == "" && !sets) {
		return []system.Command{c}, name
	}
	return nil, ""
}

// removeAccounts removes a tenant, or only its users, groups and keys if the backup still has namespaces of it.
func removeAccounts(v kv.View, tenant string) (commands []system.Command) {
	if _, ok := system.GetTenant(v, tenant); ok && len(system.TenantNamespaces(v, tenant)) == 0 {
		return []system.Command{{RemoveTenant: tenant}}
	}
	for u := range system.Users(v) {
		if u.Tenant == tenant {
			commands = append(commands, system.Command{RemoveUser: u.Name})
		}
	}
	for g := range system.Groups(v) {
		if g.Tenant == tenant {
			commands = append(commands, system.Command{RemoveGroup: g.Name})
		}
	}
	for k := range system.Keys(v) {
		if k.Tenant == tenant {
			commands = append(commands, system.Command{RemoveKey: k.Access})
		}
	}
	return commands
}

// fitToBackup adapts a recorded command to a state that lacks what was created after the backup. It also names
// what the command changes, or returns "" if the backup does not have it.
func fitToBackup(v kv.View, recorded system.Command) (c system.Command, name string) {
	if recorded.Residency != nil {
		return fitResidency(v, recorded)
	}
	missing := func(namespace string) bool {
		_, ok := system.GetNamespace(v, namespace)
		return !ok
	}
	if r := recorded.RemoveNamespace; r != nil {
		r.Force = true
		return recorded, "namespace " + r.Name
	}
	if name, tenant := ChangedAccount(v, &recorded); name != "" {
		missingRole := func(b system.RoleBinding) bool {
			return b.Namespace != "" && (missing(b.Namespace) || tenant != "" && system.TenantOf(v, b.Namespace) != tenant)
		}
		if u := recorded.SetUser; u != nil {
			u.Roles = slices.DeleteFunc(u.Roles, missingRole)
			u.Groups = slices.DeleteFunc(u.Groups, func(name string) bool {
				g, ok := system.GetGroup(v, name)
				return !ok || g.Tenant != tenant
			})
		}
		if g := recorded.SetGroup; g != nil {
			g.Roles = slices.DeleteFunc(g.Roles, missingRole)
		}
		return recorded, name
	}
	if now := recorded.SetSpoke; now != nil {
		s, ok := system.GetSpoke(v, now.Name)
		if !ok {
			return c, ""
		}
		s.Grants = slices.DeleteFunc(now.Grants, func(g system.Grant) bool { return missing(g.Namespace) })
		for i, g := range s.Grants { // the records of a grant and of a rule may be out of order
			_, ruled := system.GetRule(v, g.Namespace)
			s.Grants[i].DirectReads = g.DirectReads && !ruled
		}
		return system.Command{SetSpoke: &s}, "spoke " + s.Name
	}
	if k := recorded.SetKey; k != nil {
		old, ok := system.GetKey(v, k.Access)
		if k.Secret = old.Secret; !ok {
			return c, ""
		}
		if owner, ok := system.GetUser(v, k.Owner); k.Owner != "" && (!ok || owner.Tenant != k.Tenant) {
			recorded = system.Command{RemoveKey: k.Access}
		}
		return recorded, "S3 key " + k.Access
	}
	c.RemovePortal = recorded.RemovePortal
	if p := recorded.SetPortal; p != nil {
		c.RemovePortal = p.Name
	}
	if _, ok := system.GetPortal(v, c.RemovePortal); !ok {
		return c, ""
	}
	if p := recorded.SetPortal; p != nil && !missing(p.Namespace) {
		return system.Command{SetPortal: p}, "portal " + p.Name
	}
	return c, "portal " + c.RemovePortal
}

// RecordRevokedKeys tells restores which nodes a spoke's revocation has hit: not those that join after its readmission.
func (l *Log) RecordRevokedKeys(ctx context.Context, spoke string) error {
	return l.RecordAccessChange(ctx, system.Command{
		Wall: fabric.Time(l.Host.Now().UnixNano()), Residency: &system.ResidencyChange{RevokeNode: &system.NodeName{Spoke: spoke}},
	})
}

// fitResidency is fitToBackup for a change of residency.
func fitResidency(v kv.View, recorded system.Command) (c system.Command, name string) {
	exists := func(ns string, id uint64) bool {
		n, ok := system.GetNamespace(v, ns)
		return ok && n.Info.ID == id
	}
	due := func(at *system.Place) bool {
		p, _ := system.GetPlacement(v, at.ID, at.Spoke)
		_, known := system.GetHolder(v, at.ID, at.NodeName)
		return p.Barred != 0 && (at.Node == "" || known)
	}
	var fits bool
	switch r := recorded.Residency; {
	case r.SetLabels != nil:
		_, fits = system.GetSpoke(v, r.SetLabels.Spoke)
		name = "the labels of spoke " + r.SetLabels.Spoke
	case r.SetRule != nil:
		fits = exists(r.SetRule.Namespace, r.SetRule.ID)
		name = "the residency rule of " + r.SetRule.Namespace
	case r.Hold != nil:
		fits = exists(r.Hold.Namespace, r.Hold.ID)
		name = fmt.Sprintf("%s at %s", r.Hold.Namespace, r.Hold.NodeName)
	case r.Report != nil:
		fits = true
		name = fmt.Sprintf("%s at %s", r.Report.Namespace, r.Report.NodeName)
	case r.Discard != nil:
		fits = due(r.Discard)
		name = "a purge at " + r.Discard.Spoke
	case r.WriteOff != nil:
		fits = due(r.WriteOff)
		name = "a purge at " + r.WriteOff.Spoke
	case r.IssueKey != nil:
		s, ok := system.GetSpoke(v, r.IssueKey.Spoke)
		fits = ok && !s.Revoked && residency.RefuseRevoked(v, r.IssueKey.NodeName) == nil
		name = "the key of " + r.IssueKey.String()
	case r.RevokeNode != nil:
		fits = true
		name = "node " + r.RevokeNode.String()
	}
	if !fits {
		return c, ""
	}
	return recorded, name
}

// ChangedAccount names the existing user, group or token that a command changes, or returns "". It also returns the
// tenant of a user or group.
func ChangedAccount(v kv.View, c *system.Command) (name, tenant string) {
	user, group := c.RemoveUser, c.RemoveGroup
	switch {
	case c.SetUser != nil:
		user = c.SetUser.Name
	case c.SetPassword != nil:
		user = c.SetPassword.User
	case c.SetSMBPassword != nil:
		user = c.SetSMBPassword.User
	case c.AddSSHKey != nil:
		user = c.AddSSHKey.User
	case c.RemoveSSHKey != nil:
		user = c.RemoveSSHKey.User
	case c.SetGroup != nil:
		group = c.SetGroup.Name
	}
	if u, ok := system.GetUser(v, user); ok {
		return "user " + user, u.Tenant
	}
	if g, ok := system.GetGroup(v, group); ok {
		return "group " + group, g.Tenant
	}
	if t, ok := system.GetAPIToken(v, c.RemoveAPIToken); ok {
		return fmt.Sprintf("token %s of %s", t.Name, t.User), ""
	}
	return "", ""
}
