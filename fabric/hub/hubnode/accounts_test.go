package hubnode

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// A restore brings back users, tokens, the audit log and a removed namespace, but no access that was taken away since.
func TestAccountsSurviveARestore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	for _, name := range []string{"first", "removed", "purged"} {
		must(t, h.CreateNamespace(ctx, name))
		if name == "first" { // the others are then in directories with a generation
			_, err := h.RemoveNamespace(ctx, admin.NamespaceRemoval{Name: name})
			must(t, err)
		}
	}
	tokens := map[string]string{}
	for _, name := range []string{"kept", "demoted", "removed", "leaked"} {
		must(t, h.SetUser(ctx, admin.User{Name: name, Roles: system.Roles{{Role: system.Admin}}}))
		token, err := h.CreateAPIToken(ctx, admin.TokenRequest{User: name, Name: "test", TTL: time.Hour})
		must(t, err)
		tokens[name] = token.Secret
	}
	must(t, h.SetPassword(ctx, admin.PasswordChange{User: "leaked", Password: "the old password"}))
	log := audit.New(h.hub.Dir(), "hub-1", time.Now)
	must(t, errors.Join(log.Record(audit.Change, &admin.AuditEntry{Action: "before"}), log.Close()))
	backup, err := h.Backup(ctx)
	must(t, err)

	must(t, h.CreateNamespace(ctx, "later"))
	must(t, h.SetUser(ctx, admin.User{Name: "demoted", Roles: system.Roles{{Role: system.Viewer}, {Role: system.Admin, Namespace: "later"}}}))
	must(t, h.RemoveUser(ctx, "removed"))
	must(t, h.RemoveAPIToken(ctx, admin.TokenName{User: "leaked", Name: "test"}))
	must(t, h.SetPassword(ctx, admin.PasswordChange{User: "leaked", Password: "the new password"}))
	for _, name := range []string{"removed", "purged"} {
		_, err := h.RemoveNamespace(ctx, admin.NamespaceRemoval{Name: name, Purge: name == "purged"})
		must(t, err)
	}
	h.stop()
	h.cfg.Hub.Data = t.TempDir()
	if _, found, err := VerifyBackup(ctx, *h.cfg.Hub, backup, thisMachine); err != nil || len(found) > 0 {
		t.Errorf("verify: %v, %v", found, err)
	}
	_, err = Restore(ctx, *h.cfg.Hub, backup, thisMachine)
	must(t, err)
	h.start(t)

	for name, want := range map[string]string{"kept": "[admin] true", "demoted": "[viewer] true", "removed": "[] false", "leaked": "[] false"} {
		if who, ok := h.hub.Identify(tokens[name]); fmt.Sprint(who.Roles, ok) != want {
			t.Errorf("%s: %+v, %v", name, who, ok)
		}
	}
	must(t, h.hub.CheckPassword(ctx, "leaked", "the new password"))
	must(t, h.hub.opener.serveAll(ctx)) // a hub that may have several nodes does this in the background
	if dirs, _ := os.ReadDir(h.cfg.Hub.Data + "/namespaces"); fmt.Sprint(dirs) != "[d main/ d removed.1/]" || len(h.hub.namespaces.All()) != 2 {
		t.Errorf("%d namespaces are served from %v", len(h.hub.namespaces.All()), dirs)
	}
	if page, err := audit.New(h.hub.Dir(), "hub-1", time.Now).Query(admin.AuditQuery{}); len(page.Items) != 1 {
		t.Errorf("audit log: %+v, %v", page, err)
	}
}
