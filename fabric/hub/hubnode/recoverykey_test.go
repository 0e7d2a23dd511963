package hubnode

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

const annsPassword = "a password of some length"

// addSecrets gives a hub one secret of each kind, and returns pieces of them as it knows them.
func (n *testNode) addSecrets(t *testing.T) map[string]string {
	t.Helper()
	ctx := t.Context()
	must(t, n.SetKey(ctx, system.Key{Access: "JOBS", Secret: rand.Text()}))
	must(t, n.SetUser(ctx, admin.User{Name: "ann", UID: new(uint32(1000))}))
	must(t, n.SetPassword(ctx, admin.PasswordChange{User: "ann", Password: annsPassword}))
	_, err := n.SetSMBPassword(ctx, admin.SMBPasswordRequest{User: "ann"})
	must(t, err)
	return n.secrets(t)
}

func (n *testNode) secrets(t *testing.T) map[string]string {
	t.Helper()
	v, done := n.hub.system.Local()
	defer done()
	k, _ := system.GetKey(v, "JOBS")
	u, _ := system.GetUser(v, "ann")
	authority, err := n.hub.ca.Export()
	must(t, err)
	return map[string]string{
		"the S3 secret": k.Secret, "the password's hash": u.Password[max(len(u.Password)-16, 0):], "the NT hash": u.NTHash,
		"the authority's key": strings.Split(string(authority), "\n")[1][16:48], "the recovery key": n.hub.ca.RecoveryKey().Text()[20:],
	}
}

// revealed returns which secrets some file below a directory has.
func revealed(t *testing.T, dir string, secrets map[string]string) (names []string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		p, _ := os.ReadFile(path) // a running hub deletes objects
		for name, secret := range secrets {
			if bytes.Contains(p, []byte(secret)) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		return nil
	}))
	return names
}

func (n *testNode) servesKey(t *testing.T) bool {
	t.Helper()
	site, err := n.hub.Site(t.Context())
	must(t, err)
	return len(site.Keys) > 0
}

func (n *testNode) restoreNewest(t *testing.T, wantNewAuthority bool) {
	t.Helper()
	n.stop()
	must(t, os.RemoveAll(n.cfg.Hub.Data))
	r, err := Restore(t.Context(), *n.cfg.Hub, "", thisMachine)
	if must(t, err); r.NewAuthority != wantNewAuthority {
		t.Fatalf("restored: %+v", r)
	}
	n.start(t)
}

func TestABucketRevealsNoSecret(t *testing.T) {
	t.Parallel()
	east, west := twoRegions(t, "")
	west.cfg.Hub.RecoveryKeyFile += ".west" // so that the standby must ask
	east.startWithMain(t)
	secrets := east.addSecrets(t)
	_, err := east.Backup(t.Context())
	must(t, err)
	awaitShipped(t, 2, east.testNode)
	promoted := west.follow(t)
	eventually(t, "the standby has the key", func() bool { return len(west.plan(t, 2).Warnings) == 0 })
	east.stop()
	must(t, west.plan(t, 2).Run(t.Context(), false))
	must(t, promoted())
	west.start(t)
	if got := west.secrets(t); !maps.Equal(got, secrets) {
		t.Errorf("after the takeover: %q, want %q", got, secrets)
	}
	for _, r := range []*region{east, west} {
		if found := revealed(t, r.cfg.Hub.Bucket.Path, secrets); len(found) > 0 {
			t.Errorf("%s has %q", r.cfg.Hub.Bucket.Path, found)
		}
	}
}

func TestTheSecretsOfAnUpgradedHubAreSealed(t *testing.T) {
	t.Parallel()
	h := hubOfRelease(t, lastRelease, 1)[0]
	secrets := h.addSecrets(t)
	h.restartAs(t, fabric.Spoken())
	backups := filepath.Join(h.cfg.Hub.Bucket.Path, "backup")
	if found := revealed(t, backups, secrets); len(found) != len(secrets)-1 {
		t.Fatalf("the search finds only %q in an old backup", found)
	}
	must(t, h.hub.raiser.Raise(t.Context()))
	awaitVersion(t, feature.Newest, h)
	must(t, errors.Join(os.RemoveAll(backups+"/files"), os.RemoveAll(backups+"/manifests")))
	_, err := h.Backup(t.Context())
	must(t, err)
	if found := revealed(t, backups+"/files", secrets); len(found) > 0 {
		t.Errorf("a new backup has %q", found)
	}
	h.restoreNewest(t, false)
	if got := h.secrets(t); !maps.Equal(got, secrets) {
		t.Errorf("after a restore: %q, want %q", got, secrets)
	}
}

func TestARestoreWithoutTheRecoveryKeyLosesNoFile(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h, ctx := startSingle(t), t.Context()
	secrets, keyFile := h.addSecrets(t), h.cfg.Hub.RecoveryKeyFile
	s := h.west(t)
	s.start(t)
	write(t, h.root(t), fabric.RootIno, "published", []byte("hub"))
	ino := write(t, s.root(t), fabric.RootIno, "unpublished", []byte("old"))
	f, err := s.root(t).Open(ctx, ino, fabric.OpenWrite)
	must(t, err)
	_, _, err = f.WriteAt(ctx, []byte("one"), 0)
	must(t, errors.Join(err, f.Sync(ctx))) // or it might be published after the hub's last backup, and the next write be parked
	h.stop()
	_, _, err = f.WriteAt(ctx, []byte("two"), 0)
	must(t, err)
	s.stop()

	must(t, errors.Join(os.Rename(keyFile, keyFile+".lost"), os.RemoveAll(h.cfg.Hub.Data)))
	other := startSingle(t)
	wrong := *h.cfg.Hub
	wrong.RecoveryKeyFile = other.cfg.Hub.RecoveryKeyFile
	if _, found, err := VerifyBackup(ctx, wrong, "", thisMachine); err != nil || len(found) != 1 {
		t.Errorf("a drill with another hub's key: %v, %v", found, err)
	}
	if _, err := Restore(ctx, wrong, "", thisMachine); err == nil || !strings.Contains(err.Error(), "another hub") {
		t.Fatalf("a restore with another hub's key: %v", err)
	}
	if r, err := Restore(ctx, *h.cfg.Hub, "", thisMachine); err != nil || !r.NewAuthority {
		t.Fatalf("a restore without a key: %+v, %v", r, err)
	}
	h.start(t)
	expect(t, h.root(t), "published", "hub")
	if h.servesKey(t) || h.hub.CheckPassword(ctx, "ann", annsPassword) == nil || !h.reports("SpokefsSecretsAtRisk", "JOBS") {
		t.Errorf("the lost secrets work, or are not reported: %+v", h.status().SecretProblems)
	}

	grant := system.Grant{Namespace: "main"}
	if err := spokenode.Join(ctx, s.cfg.Spoke.Data, other.tokenOf(t, "west", 1, grant), thisMachine); err == nil {
		t.Fatal("the spoke has joined another hub")
	}
	must(t, spokenode.Join(ctx, s.cfg.Spoke.Data, h.tokenOf(t, "west", 1, grant), thisMachine))
	s.start(t)
	eventually(t, "the spoke publishes its journal", func() bool {
		return string(read(t, h.root(t), fabric.RootIno, "unpublished")) == "two"
	})
	s.stop()
	_, err = h.Backup(ctx)
	must(t, err)

	h.cfg.Hub.RecoveryKeyFile = keyFile + ".lost" // it has turned up
	h.restoreNewest(t, false)
	expect(t, h.root(t), "unpublished", "two")
	if got := h.secrets(t); !maps.Equal(got, secrets) || !h.servesKey(t) {
		t.Errorf("with the old key: %q, want %q", got, secrets)
	}
}

func TestAStandbyWithoutTheRecoveryKeyTakesOverAllFiles(t *testing.T) {
	t.Parallel()
	east, west := twoRegions(t, "")
	west.cfg.Hub.RecoveryKeyFile += ".west"
	east.startWithMain(t)
	write(t, east.root(t), fabric.RootIno, "file", []byte("east"))
	expect(t, east.root(t), "file", "east")
	pin := east.hub.Pin()
	east.stop()
	east.start(t)
	awaitShipped(t, 2, east.testNode)
	east.stop()
	promoted := west.follow(t)
	p := west.plan(t, 2)
	if !strings.Contains(strings.Join(p.Warnings, ""), "recovery key") || p.CheckHandover() == nil {
		t.Errorf("warnings: %q", p.Warnings)
	}
	must(t, errors.Join(p.Run(t.Context(), false), promoted()))
	west.start(t)
	if expect(t, west.root(t), "file", "east"); west.hub.Pin() == pin {
		t.Error("the standby has got the authority without the key")
	}
}

func TestAHubSaysThatItsRecoveryKeyIsNotSaved(t *testing.T) {
	t.Parallel()
	h, dir := startSingle(t), filepath.Join(t.TempDir(), "missing")
	h.stop()
	h.cfg.Hub.RecoveryKeyFile = filepath.Join(dir, "hub.recovery-key")
	h.start(t)
	if !h.reports("SpokefsSecretsAtRisk", "not saved") {
		t.Error("the status does not say so")
	}
	key, err := RecoveryKey(*h.cfg.Hub, thisMachine)
	must(t, errors.Join(err, os.Mkdir(dir, 0o700), KeepRecoveryKey(*h.cfg.Hub, key)))
	if text, _ := os.ReadFile(h.cfg.Hub.RecoveryKeyFile); string(text) != key.Text()+"\n" || len(h.status().SecretProblems) > 0 {
		t.Errorf("the file has %q; %q", text, h.status().SecretProblems)
	}
}
