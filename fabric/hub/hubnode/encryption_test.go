package hubnode

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
)

// hubOn is the configuration of a hub with an empty data directory; bucket follows [hub.bucket].
func hubOn(t *testing.T, bucket string, args ...any) config.Hub {
	t.Helper()
	c, err := config.Parse("test", fmt.Appendf(nil, "[hub]\ndata = %q\n[hub.bucket]\n%s", filepath.Join(t.TempDir(), "hub"), fmt.Sprintf(bucket, args...)))
	must(t, err)
	return *c.Hub
}

// operated is a site with the namespace "main", and the operator's admin.
type operated struct {
	*site
	admin  Admin
	spokes []*spokenode.Node
}

func operate(t *testing.T, cfg config.Hub) *operated {
	t.Helper()
	dir := t.TempDir()
	h, err := Open(t.Context(), cfg, Deps{Host: thisMachine})
	must(t, err)
	o := &operated{site: &site{t: t, dir: dir, hub: h}, admin: h.admin()}
	t.Cleanup(func() {
		if o.hub != nil {
			must(t, h.Close())
		}
	})
	if err := h.CreateNamespace(t.Context(), "main"); fabric.CodeOf(err) != fabric.Exist {
		must(t, err)
	}
	return o
}

// cold is root's view at a new spoke.
func (o *operated) cold() fabric.FS {
	p, sp := o.join(fmt.Sprint("spoke", len(o.spokes)))
	o.spokes = append(o.spokes, sp)
	return p.As(fabric.Root())
}

// stop ends spokes and hub before the test ends.
func (o *operated) stop() {
	for _, sp := range o.spokes {
		must(o.t, sp.Close(o.t.Context()))
	}
	must(o.t, o.hub.Close())
	o.hub = nil
}

// objects reads what the store has under a prefix.
func (o *operated) objects(prefix string) map[string][]byte {
	all := map[string][]byte{}
	for x, err := range o.hub.bucket.stored.List(o.t.Context(), prefix, "") {
		must(o.t, err)
		all[x.Key] = make([]byte, x.Size)
		must(o.t, o.hub.bucket.stored.Get(o.t.Context(), x.Key, 0, all[x.Key]))
	}
	return all
}

func synced(t *testing.T, fs fabric.FS, name string, data []byte) fabric.Ino {
	t.Helper()
	ino := write(t, fs, fs.Root(), name, data)
	must(t, fs.Sync(t.Context(), ino))
	return ino
}

func has(t *testing.T, fs fabric.FS, name string, want []byte) {
	t.Helper()
	if got := read(t, fs, fs.Root(), name); !bytes.Equal(got, want) {
		t.Errorf("%s has %d bytes that are not the %d written", name, len(got), len(want))
	}
}

func TestAnEncryptedBucketShowsNothing(t *testing.T) {
	t.Setenv("MASTER", strings.Repeat("1", 64))
	large, small, secret := noise(1, 200_000), noise(2, 100), "Zq7LmT2xWv9RbK4nYc8HdJ3sPf6G"
	for table, shown := range map[string]bool{"": true, "[hub.encryption]\nkey_env = \"MASTER\"": false} {
		o := operate(t, hubOn(t, "%s", table))
		fs := o.cold()
		synced(t, fs, "large", large)
		synced(t, fs, "small", small)
		_, err := o.hub.system.Change(t.Context(), "key", system.Command{SetKey: &system.Key{Access: "someone", Secret: secret}})
		must(t, err)
		_, err = o.admin.Backup(t.Context())
		must(t, err)
		var all []byte
		for _, p := range o.objects("") {
			all = append(all, p...)
		}
		for what, p := range map[string][]byte{"content": large[:16], "inline content": small[40:56]} {
			if bytes.Contains(all, p) != shown {
				t.Errorf("with %q the bucket shows %s: %v", table, what, !shown)
			}
		}
		if bytes.Contains(all, []byte(secret[8:20])) || bytes.Contains(all, []byte("PRIVATE KEY")) {
			t.Errorf("with %q the bucket shows a secret", table)
		}
	}
}

// Data key and master key are replaced while the hub runs. The bucket and the new master key are
// enough then, even without the old data key.
func TestRestoreAfterRotation(t *testing.T) {
	t.Parallel()
	bucket, file := filepath.Join(t.TempDir(), "bucket"), filepath.Join(t.TempDir(), "master")
	older, newer := strings.Repeat("1", 64), strings.Repeat("2", 64)
	with := func(keys string) config.Hub {
		must(t, os.WriteFile(file, []byte(keys), 0o600))
		return hubOn(t, "path = %q\n[hub.encryption]\nkey_file = %q", bucket, file)
	}
	o := operate(t, with(older))
	fs := o.cold()
	synced(t, fs, "before", noise(1, 200_000))
	must(t, o.admin.Rotate(t.Context(), admin.Rotation{Namespace: "main", Rewrite: true}))
	must(t, o.admin.Collect(t.Context(), "main"))
	synced(t, fs, "after", noise(2, 200_000))
	_, err := o.admin.Backup(t.Context())
	must(t, err)
	with(newer + "\n" + older)
	must(t, o.admin.Rewrap(t.Context()))
	o.stop()
	first, _ := filepath.Glob(filepath.Join(bucket, "keys/main-*/00000001*"))
	must(t, os.RemoveAll(first[0]))

	for _, cfg := range []config.Hub{hubOn(t, "path = %q", bucket), with(older)} {
		if _, err := Restore(t.Context(), cfg, "", thisMachine); !errors.Is(err, storage.ErrDenied) || !strings.Contains(err.Error(), "master key") {
			t.Errorf("restore with %+v: %v", cfg.Encryption, err)
		}
	}
	cfg := with(newer)
	_, err = Restore(t.Context(), cfg, "", thisMachine)
	must(t, err)
	fs = operate(t, cfg).cold()
	has(t, fs, "before", noise(1, 200_000))
	has(t, fs, "after", noise(2, 200_000))
}

func TestEncryptionIsChosenOnce(t *testing.T) {
	t.Setenv("MASTER", strings.Repeat("1", 64))
	for first, then := range map[string]string{"": "MASTER", "MASTER": ""} {
		cfg := hubOn(t, "[hub.encryption]\nkey_env = %q", first)
		operate(t, cfg).stop()
		cfg.Encryption.KeyEnv = then
		if _, err := Open(t.Context(), cfg, Deps{Host: thisMachine}); err == nil || !strings.Contains(err.Error(), "[hub.encryption]") {
			t.Fatalf("key %q after %q: %v", then, first, err)
		}
	}
}
