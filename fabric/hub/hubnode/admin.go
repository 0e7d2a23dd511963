package hubnode

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/accesses"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/accounts"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/admission"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/backups"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/imports"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/residency"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/restore"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/settings"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/trees"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/upkeep"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
)

// Admin implements the operations of admin.Node that only a hub has. The zero Admin stands for a spoke, and fails
// each of them with Unsupported.
type Admin struct {
	accountAdmin
	admissionAdmin
	auditAdmin
	backupAdmin
	importAdmin
	maintenanceAdmin
	settingsAdmin
	residencyAdmin
	treeAdmin
}

// Each group is in a package of its own. The aliases keep the fields of Admin unexported.
type (
	accountAdmin     = accounts.Admin
	admissionAdmin   = admission.Admin
	auditAdmin       = accesses.Admin
	backupAdmin      = backups.Admin
	importAdmin      = imports.Admin
	maintenanceAdmin = upkeep.Admin
	settingsAdmin    = settings.Admin
	residencyAdmin   = residency.Admin
	treeAdmin        = trees.Admin
)

// Admin returns the hub's admin operations. They call refresh after each change of namespaces, portals, grants or
// keys, so that the colocated spoke shows it before they return.
func (h *Hub) Admin(refresh func(context.Context) error) Admin {
	h.colocated.refresh = refresh
	return h.admin()
}

// admin gives each group of operations the parts that it uses.
func (h *Hub) admin() Admin {
	hub := &adminop.Hub{Group: h.system, Namespaces: h.namespaces, Config: &h.cfg}
	hub.Commit = committer{
		env: h.env, hub: hub, system: h.system, life: h.life, bucket: h.bucket, cluster: h.cluster, restores: h.restores, audit: h.audit,
		colocated: h.colocated,
	}
	rules := residency.NewAdmin(hub, &residency.Node{
		Guard: h.residency, AskToPublish: h.askToPublish, HasConnected: h.tunnels.hasSeen,
	})
	return Admin{
		accountAdmin: accounts.NewAdmin(hub, &h.authenticator, &h.directory, h.restores),
		admissionAdmin: admission.NewAdmin(hub, &admission.Node{
			Address: h.spokeAddress, CA: h.ca, Replicated: h.Replicated(), Restores: h.restores,
		}),
		auditAdmin:  accesses.NewAdmin(hub, &accesses.Node{StoreOf: h.audit.storeOf, Wall: h.deps.Wall}),
		backupAdmin: backups.NewAdmin(hub, h.backups, h.shipping),
		importAdmin: imports.NewAdmin(hub, h.sources, h.backups),
		maintenanceAdmin: upkeep.NewAdmin(hub, &upkeep.Node{
			Stored: h.bucket.stored, Plain: h.bucket.Plain, Rollback: h.rollback, Slog: h.slog,
			Leader: h.leaderClient, CheckKeys: h.keys.readProblem, FsckKeys: h.keys.fsck, Compare: h.cluster.compareReplicas,
		}),
		settingsAdmin: settings.NewAdmin(hub, &settings.Node{
			Life: h.life.ctx, Bucket: h.bucket.stored, Rules: rules, Raiser: h.raiser,
			Create: h.opener.create, Members: h.cluster.syncedMembers,
		}),
		residencyAdmin: rules,
		treeAdmin:      trees.NewAdmin(hub, h.allotter),
	}
}

// syncedMembers describes the hub's nodes. Without a leader it answers from what this node knows.
func (ms *membership) syncedMembers(ctx context.Context) []admin.Member {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_ = ms.system.Sync(ctx)
	return ms.describeMembers()
}

// leaderClient is Leader for a caller that needs only the link's client.
func (nl *nodeLinks) leaderClient(ctx context.Context, ns string) (*admin.Client, error) {
	link, err := nl.Leader(ctx, ns)
	if link == nil {
		return nil, err
	}
	return link.Client(), err
}

func (h *Hub) spokeAddress() (string, error) {
	addrs, err := advertise(&h.cfg, h.deps.Addrs())
	return addrs.spokes, err
}

// committer commits an operator's change to the system group, with what must accompany it: the record for restores, the mark
// in the access audit and the refresh of the colocated spoke.
type committer struct {
	*env
	hub       *adminop.Hub
	system    *systemgroup.Group
	life      *lifetime
	bucket    *hubBucket
	cluster   *membership
	restores  *restore.Log
	audit     *accessAudit
	colocated *colocated
}

// Refresh implements adminop.Committer.
func (a committer) Refresh(ctx context.Context) error { return a.colocated.refresh(ctx) }

// RecordForRestores implements adminop.Committer.
func (a committer) RecordForRestores(ctx context.Context, c system.Command) error {
	return a.restores.RecordAccessChange(ctx, c)
}

// Set commits a change to the system group, refreshes the colocated spoke, and records the change for restores if it
// affects access.
func (a committer) Set(ctx context.Context, op string, c system.Command) error {
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return err
	}
	record := restore.ChangesAccess(v, &c)
	portal := changedPortal(ctx, v, &c)
	c, err = adminop.Confined(ctx, v, op, c)
	if done(); err != nil {
		return err
	}
	if err := a.bucket.checkDirect(ctx, op, &c, a.system.ClusterVersion()); err != nil {
		return err
	}
	if err := a.audit.markChange(ctx, portal, &c); err != nil {
		return err
	}
	if _, err := a.system.Change(ctx, op, c); err != nil {
		return err
	}
	if err = a.Refresh(ctx); record {
		err = errors.Join(err, a.restores.RecordAccessChange(ctx, c))
	}
	return err
}

// SetAccount commits a change to users, groups or tokens, and records it for restores if it changes an existing one.
// With mustExist it returns NotExist otherwise.
func (a committer) SetAccount(ctx context.Context, op string, c system.Command, mustExist bool) error {
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return err
	}
	name, tenant := restore.ChangedAccount(v, &c)
	exists := name != "" && (adminop.Visible(ctx, tenant) || c.RemoveAPIToken != "")
	removed, _ := system.GetAPIToken(v, c.RemoveAPIToken)
	c, err = adminop.Confined(ctx, v, op, c)
	if done(); mustExist && !exists {
		return &fabric.Error{Op: op, Code: fabric.NotExist}
	} else if err != nil {
		return err
	}
	if _, err := a.system.Change(ctx, op, c); err != nil {
		return err
	}
	if p := c.SetSMBPassword; p != nil { // an NT hash is a secret, so a restore removes the password instead
		c.SetSMBPassword = &system.Password{User: p.User}
	}
	switch {
	case removed.Session:
		a.recordSessionEnd(ctx, c)
	case exists:
		err = a.restores.RecordAccessChange(ctx, c)
	}
	if a.cluster.peers == nil { // otherwise the spoke polls, and a namespace without a leader must not delay this call
		err = errors.Join(err, a.Refresh(ctx))
	}
	return err
}

// sessionRecordPatience is how long the end of a session waits for the bucket.
const sessionRecordPatience = 2 * time.Second

// recordSessionEnd records the end of a session for restores, and only warns if the bucket fails or hangs. A sign-in ends its
// link's session and the browser's earlier one, and people sign in to find out what is wrong with the bucket.
func (a committer) recordSessionEnd(ctx context.Context, c system.Command) {
	recorded := make(chan struct{})
	go func() {
		if err := a.restores.RecordAccessChange(a.life.ctx, c); err == nil {
			close(recorded)
		} else if a.life.ctx.Err() == nil {
			a.slog.Warn("cannot record the end of a session", "err", err)
		}
	}()
	select {
	case <-recorded:
	case <-time.After(sessionRecordPatience):
		notice.Send(ctx, "the session has ended, but the bucket has not recorded that yet, so restoring the hub could undo it; "+
			"run 'spokefs hub backup' once the bucket works")
	}
}

// ChangeResidency commits an operator's change, and records it for restores.
func (a committer) ChangeResidency(ctx context.Context, op string, change system.ResidencyChange) error {
	c := system.Command{Wall: a.now(), Residency: &change}
	if _, err := a.system.Change(ctx, op, c); err != nil {
		return err
	}
	return a.restores.RecordAccessChange(notice.ToCallerOf(a.life.ctx, ctx), c) // it has taken effect, even if the caller has gone
}
