package matrix

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// withdrawal is one way to take access away from a guest.
type withdrawal struct {
	name string
	// namespace is the guest's, if it needs one of its own.
	namespace string
	ends      func(h hold) bool
	apply     func(g *guest) error
}

func through(protocols ...string) func(hold) bool {
	return func(h hold) bool { return slices.Contains(protocols, h.protocol) }
}

func allBut(protocols ...string) func(hold) bool {
	return func(h hold) bool { return !slices.Contains(protocols, h.protocol) }
}

var (
	asTheUser = through("s3", "smb", "sftp", "ftp", "http")
	atTheSite = allBut("admin")
)

// withdrawals are made together, since each has a guest of its own.
var withdrawals = []withdrawal{
	{name: "portal removed", ends: allBut(), apply: func(g *guest) error {
		return errors.Join(g.hub.RemovePortal(g.ctx, g.name), g.hub.RemovePortal(g.ctx, g.frozen))
	}},
	{name: "portal moved to another directory", ends: allBut("nfs"), apply: func(g *guest) error { // NFS handles name no directory
		return g.setPortals(func(p *system.Portal) { p.Path = "/closed" })
	}},
	{name: "portal made read-only", ends: func(h hold) bool { return h.writes }, apply: func(g *guest) error {
		return g.setPortals(func(p *system.Portal) { p.ReadOnly = true })
	}},
	{name: "portal closed to all but NFS", ends: allBut("nfs", "admin"), apply: func(g *guest) error {
		return g.setPortals(func(p *system.Portal) { p.Protocols = []string{"nfs"} })
	}},
	{name: "portal closed to NFS", ends: through("nfs"), apply: func(g *guest) error {
		return g.setPortals(func(p *system.Portal) { p.Protocols = []string{"s3"} })
	}},
	{name: "user removed", ends: through("s3", "smb", "sftp", "ftp", "http", "admin"), apply: func(g *guest) error {
		return g.hub.RemoveUser(g.ctx, g.name)
	}},
	{name: "user in other groups", ends: asTheUser, apply: func(g *guest) error {
		g.user.GIDs = []uint32{gid + 1}
		return g.hub.SetUser(g.ctx, g.user)
	}},
	{name: "user limited to another portal", ends: asTheUser, apply: func(g *guest) error {
		g.user.Portals = []string{"frozen"}
		return g.hub.SetUser(g.ctx, g.user)
	}},
	{name: "user made read-only", ends: func(h hold) bool { return h.writes && asTheUser(h) }, apply: func(g *guest) error {
		g.user.ReadOnly = true
		return g.hub.SetUser(g.ctx, g.user)
	}},
	{name: "user disabled", ends: through("s3", "smb", "sftp", "ftp", "http", "admin"), apply: func(g *guest) error {
		g.user.Disabled = true
		return g.hub.SetUser(g.ctx, g.user)
	}},
	{name: "token removed", ends: through("sftp", "ftp", "http", "admin"), apply: func(g *guest) error {
		return g.hub.RemoveAPIToken(g.ctx, admin.TokenName{User: g.name, Name: "test"})
	}},
	{name: "SMB password replaced", ends: through("smb"), apply: func(g *guest) error {
		_, err := g.hub.SetSMBPassword(g.ctx, admin.SMBPasswordRequest{User: g.name})
		return err
	}},
	{name: "role of the group removed", ends: through("admin"), apply: func(g *guest) error {
		return g.hub.SetGroup(g.ctx, admin.UserGroup{Name: g.name})
	}},
	{name: "key removed", ends: through("s3"), apply: func(g *guest) error { return g.hub.RemoveKey(g.ctx, g.key.Access) }},
	{name: "key limited to another bucket", ends: through("s3"), apply: func(g *guest) error {
		g.key.Buckets = []string{"frozen"}
		return g.hub.SetKey(g.ctx, g.key)
	}},
	{name: "denied by the bucket's policy", namespace: "denied", ends: through("s3"), apply: func(g *guest) error {
		policy := fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*",
			"Action": ["s3:GetObject", "s3:PutObject"], "Resource": "arn:aws:s3:::%s/*"}]}`, g.name)
		owner := harness.S3(g.site.Endpoint("s3"), g.Key.Access, g.Key.Secret)
		_, err := owner.PutBucketPolicy(g.ctx, &s3.PutBucketPolicyInput{Bucket: &g.name, Policy: &policy})
		time.Sleep(time.Second) // a download may rely on a policy for this long
		return err
	}},
	{name: "grant withdrawn", namespace: "granted", ends: atTheSite, apply: func(g *guest) error {
		return g.hub.SetGrant(g.ctx, admin.Grant{Spoke: "east", Grant: system.Grant{Namespace: g.namespace}, Withdraw: true})
	}},
}

var purge = withdrawal{name: "purged", namespace: "barred", ends: atTheSite, apply: func(g *guest) error {
	_, err := g.hub.SetResidency(g.ctx, admin.ResidencySetting{Namespace: g.namespace, Rule: system.ResidencyRule{HubOnly: true}})
	return err
}}

var revocation = withdrawal{name: "spoke revoked", ends: atTheSite, apply: func(g *guest) error { return g.hub.Revoke(g.ctx, "east") }}

// TestWithdrawnAccessEnds crosses the ways to withdraw access with the ways to hold it.
func TestWithdrawnAccessEnds(t *testing.T) {
	f := openFabric(t)
	r := &rounds{fabric: f, site: f.site(t, "east")}
	t.Cleanup(r.site.Kill) // once it is revoked, it would wait for the hub to take its writes
	r.fill(t, "main")

	bystander := r.admit(t, withdrawal{})
	r.awaitSite(t)
	mustNotPause := func(h hold) bool { return h.protocol == "s3" && h.writes } // the server ends it after a minute
	bystander.begin(t, func(h hold) bool { return !mustNotPause(h) })
	r.withdraw(t, withdrawals, func() { r.awaitSite(t) })
	awaitFinding(t, r.site, "SpokefsGrantWithdrawn")
	awaitFinding(t, r.site, "SpokefsMountRefuses")
	t.Run("nothing else ends", func(t *testing.T) {
		bystander.begin(t, mustNotPause)
		for _, h := range slices.Backward(bystander.held) {
			if err := h.use(); err != nil {
				t.Errorf("%s: %v", h.name, err)
			}
		}
	})
	r.withdraw(t, []withdrawal{purge}, func() { r.awaitPurge(t, purge.namespace) })
	r.withdraw(t, []withdrawal{revocation}, func() { r.awaitStatus(t, func(s admin.Status) bool { return len(s.Portals) == 0 }) })
}

// rounds is a site at which access is withdrawn.
type rounds struct {
	*fabric
	site   *harness.Node
	guests int
}

// fill writes the files that guests use.
func (r *rounds) fill(t *testing.T, portal string) {
	hub, ctx := r.Hub.Admin, t.Context()
	must(t, hub.SetAccess(ctx, admin.Access{Portal: portal, Path: "/", Mode: 0o777}))
	must(t, hub.MakeDir(ctx, portal, "/closed"))
	for name, size := range map[string]int{"small": smallSize, "shard": shardSize, "large": largeSize} {
		must(t, hub.Write(ctx, portal, "/"+name, bytes.NewReader(make([]byte, size))))
	}
}

// withdraw lets a new guest hold what each withdrawal must end, makes them all, and checks once learned has returned.
func (r *rounds) withdraw(t *testing.T, all []withdrawal, learned func()) {
	var guests []*guest
	for _, w := range all {
		guests = append(guests, r.admit(t, w))
	}
	r.awaitSite(t)
	for i, g := range guests {
		g.begin(t, all[i].ends)
	}
	for i, g := range guests {
		if err := all[i].apply(g); err != nil {
			t.Fatalf("%s: %v", all[i].name, err)
		}
	}
	learned()
	for i, g := range guests {
		t.Run(all[i].name, func(t *testing.T) {
			for _, h := range g.held {
				h.expectEnd(t)
			}
		})
	}
}

func (h held) expectEnd(t *testing.T) {
	if h.once {
		if h.use() == nil {
			t.Errorf("%s goes on", h.name)
		}
		return
	}
	harness.Eventually(t, h.name+" ends", func() error {
		if h.use() == nil {
			return errors.New("it goes on")
		}
		return nil
	})
}

// awaitSite returns when the site and its Samba have learned of all changes so far, which a new share shows.
func (r *rounds) awaitSite(t *testing.T) {
	r.guests++
	share := fmt.Sprint("latest-", r.guests)
	must(t, r.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: share, Namespace: "main", Path: "/closed"}))
	smb := harness.SMBClient{Addr: r.site.Endpoint("smb"), User: user, Password: r.smbPassword, Dir: t.TempDir()}
	harness.Eventually(t, "the site has the latest share", func() error {
		_, err := smb.Run(t.Context(), share, "ls")
		return err
	})
}

func (r *rounds) awaitStatus(t *testing.T, wanted func(admin.Status) bool) {
	harness.Eventually(t, "the site's status changes", func() error {
		s, err := r.site.Admin.Status(t.Context())
		if err == nil && !wanted(s) {
			err = fmt.Errorf("portals %v, problems: %s", s.Portals, strings.Join(s.Problems, "; "))
		}
		return err
	})
}

func (r *rounds) awaitPurge(t *testing.T, namespace string) {
	harness.Eventually(t, "the purge is confirmed", func() error {
		got, err := r.Hub.Admin.Residency(t.Context(), namespace)
		confirmed := []string{admin.ResidencyPurged, admin.ResidencyUnpublished}
		if err == nil && (len(got.Sites) != 1 || !slices.Contains(confirmed, got.Sites[0].State)) {
			err = fmt.Errorf("%+v", got.Sites)
		}
		return err
	})
}
