package hubnode

import (
	"os"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestANarrowedKeyTravelsApart(t *testing.T) {
	t.Parallel()
	h, narrowed := hubWithMain(t, t.TempDir()), system.Key{Access: "key", Secret: "a secret", Prefix: "team/"}
	s := h.west(t)
	s.start(t)
	must(t, h.SetKey(t.Context(), narrowed))
	eventually(t, "the spoke has the key", func() bool { k, _ := s.spoke.Key("key"); return k.Prefix == "team/" })
	if plain := s.spoke.Announced().Keys; len(plain) > 0 {
		t.Errorf("the keys with full rights are %+v", plain)
	}
}

func TestKeysWithBadLimitsAreRefused(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	for _, k := range []system.Key{{Prefix: "/a/"}, {Prefix: "a"}, {Prefix: "a/../"}, {Prefix: ".snapshot/s/"}, {Prefix: "a\x1b/"}, {Expires: 1}} {
		k.Access, k.Secret = "key", "a secret"
		if err := h.SetKey(t.Context(), k); fabric.CodeOf(err) != fabric.Invalid {
			t.Errorf("%+v: %v", k, err)
		}
	}
}

func TestExpiredKeysMakeRoom(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	_, err := h.hub.system.Change(t.Context(), "key", system.Command{SetKey: &system.Key{Access: "expired", Secret: "a secret", Expires: 1}})
	must(t, err)
	for _, access := range []string{"first", "second"} {
		must(t, h.SetKey(t.Context(), system.Key{Access: access, Secret: "a secret", Expires: fabric.Time(time.Now().Add(time.Hour).UnixNano())}))
	}
	if keys, err := h.Keys(t.Context()); err != nil || len(keys) != 2 || keys[0].Access != "first" {
		t.Errorf("%+v, %v", keys, err)
	}
}

func TestRestoreKeepsTheLimitsOfAKey(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	n, ctx, k := startSingle(t), t.Context(), system.Key{Access: "key", Secret: "a secret"}
	must(t, n.SetKey(ctx, k))
	n.stop()
	names, err := Backups(ctx, *n.cfg.Hub, thisMachine)
	must(t, err)
	n.start(t)
	k.ReadOnly = true
	must(t, n.SetKey(ctx, k))
	n.stop()
	must(t, os.RemoveAll(n.cfg.Hub.Data))
	_, err = Restore(ctx, *n.cfg.Hub, names[len(names)-1], thisMachine)
	must(t, err)
	n.start(t)
	if site, err := n.hub.Site(ctx); err != nil || len(site.Keys) > 0 || len(site.NarrowedKeys) != 1 ||
		!site.NarrowedKeys[0].ReadOnly || site.NarrowedKeys[0].Secret != k.Secret {
		t.Errorf("%+v, %+v, %v", site.Keys, site.NarrowedKeys, err)
	}
}
