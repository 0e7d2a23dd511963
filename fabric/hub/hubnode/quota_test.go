package hubnode

import (
	"bytes"
	"errors"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// A quota goes with its directory. That of a renamed one can still be removed by its former path.
func TestAQuotaOutlivesItsPath(t *testing.T) {
	t.Parallel()
	h, ctx := startSingle(t), t.Context()
	fs, names := h.root(t), []string{"removed", "renamed"}
	for _, name := range names {
		_, _, err := fs.Make(ctx, fs.Root(), name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		must(t, err)
		must(t, fs.Sync(ctx, fs.Root()))
		must(t, h.SetQuota(ctx, admin.Quota{Namespace: "main", Path: name, Bytes: 1 << 20}))
	}
	_, err := fs.Remove(ctx, fs.Root(), "removed", fabric.RemoveDir, fabric.Cond{})
	must(t, err)
	_, _, err = fs.Rename(ctx, fs.Root(), "renamed", fs.Root(), "other", 0)
	must(t, err)
	must(t, fs.Sync(ctx, fs.Root()))
	must(t, h.RemoveQuota(ctx, admin.Quota{Namespace: "main", Path: "renamed"}))
	s, err := h.hub.namespaces.Get("main")
	must(t, err)
	v, done := s.State.View()
	defer done()
	for q := range namespace.Quotas(v) {
		t.Errorf("left: %+v", q)
	}
}

func TestAQuotaIsListedAtItsPresentPath(t *testing.T) {
	t.Parallel()
	h, ctx := startSingle(t), t.Context()
	fs := h.root(t)
	mkdir := func(path string) {
		must(t, errors.Join(fsutil.MkdirAll(ctx, fs, path), fs.Sync(ctx, fs.Root())))
	}
	mkdir("/teams/q")
	must(t, h.SetQuota(ctx, admin.Quota{Namespace: "main", Path: "/teams/q", Bytes: 1 << 20}))
	_, _, err := fs.Rename(ctx, fs.Root(), "teams", fs.Root(), "groups", 0)
	must(t, err)
	mkdir("/teams/q")
	if err := h.RemoveQuota(ctx, admin.Quota{Namespace: "main", Path: "/teams/q"}); !errors.Is(err, fabric.NotExist) {
		t.Errorf("removing the quota of a new directory at the former path: %v", err)
	}
	quotas, err := h.Quotas(ctx, "main")
	if err != nil || len(quotas) != 1 || quotas[0].Path != "/groups/q" {
		t.Errorf("got %+v, %v", quotas, err)
	}
}

func TestUsageBeyondAQuotaIsListed(t *testing.T) {
	t.Parallel()
	h, ctx := startSingle(t), t.Context()
	const size = 100_000
	must(t, fsutil.ReplaceFile(ctx, h.root(t), "/file", bytes.NewReader(bytes.Repeat([]byte("x"), size))))
	must(t, h.SetQuota(ctx, admin.Quota{Namespace: "main", Path: "/", Bytes: size / 2}))
	quotas, err := h.Quotas(ctx, "main")
	must(t, err)
	all, err := h.Namespaces(ctx)
	must(t, err)
	if quotas[0].Used < size || all[0].Bytes != quotas[0].Used {
		t.Errorf("got %+v and %+v", quotas, all)
	}
}

func TestASpokeGetsOnlyASavedQuotaBackAndOnlyAsRoot(t *testing.T) {
	t.Parallel()
	h, ctx := startSingle(t), t.Context()
	fs, dirs := h.root(t), map[string]fabric.Ino{}
	for _, name := range []string{"team", "plain", "restored"} {
		a, _, err := fs.Make(ctx, fs.Root(), name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		must(t, errors.Join(err, fs.Sync(ctx, fs.Root())))
		dirs[name] = a.Ino.In(1)
	}
	must(t, h.SetQuota(ctx, admin.Quota{Namespace: "main", Path: "team", Bytes: 1 << 20}))
	engine, err := h.hub.Engine("main")
	must(t, err)
	must(t, engine.TakeSnapshot(ctx, &namespace.TakeSnapshot{Name: "good", Root: fabric.RootIno}, false))
	west := h.west(t)
	west.start(t)
	users := namespace.Limits{UIDs: namespace.IDs{{First: 1000, Last: 2000}}}
	for _, c := range []struct {
		grant      system.Grant
		path, from string
		want       fabric.Code
	}{
		{system.Grant{ReadOnly: true}, "/restored", "team", fabric.Denied},
		{system.Grant{Limits: users}, "/restored", "team", fabric.Denied},
		{system.Grant{}, "/restored", "plain", fabric.NotExist},
		{system.Grant{}, "/", "team", fabric.Exist},
		{system.Grant{}, "/restored", "team", fabric.OK},
		{system.Grant{}, "/restored", "team", fabric.Exist},
	} {
		h.grant(t, c.grant)
		if err := west.remote.RestoreQuota(ctx, "main", c.path, dirs[c.from]); fabric.CodeOf(err) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
