package hubnode

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

func TestRestoreKeepsBucketsClosed(t *testing.T) {
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	root := func() fabric.FS {
		p, err := n.spoke.Site.Portal("main")
		must(t, err)
		return p.As(fabric.Root())
	}
	fs := root()
	set := func(ino fabric.Ino, name, value string) {
		if value != "" {
			must(t, fs.SetXattr(ctx, ino, settingXattrs+name, []byte(value), fabric.XattrAny))
		} else if err := fs.RemoveXattr(ctx, ino, settingXattrs+name); !errors.Is(err, fabric.NoXattr) {
			must(t, err)
		}
	}
	object := func(name string) fabric.Ino { return write(t, fs, fs.Root(), name, []byte("text")) }
	cases := []struct {
		ino            fabric.Ino
		name, backedUp string
		later          []string
		want           string
	}{
		{fs.Root(), "policy.deleted", "public", []string{""}, ""},
		{fs.Root(), "policy.narrowed", "public", []string{"less public", "", "private"}, "private"},
		{fs.Root(), "policy.untouched", "public", nil, "public"},
		{fs.Root(), "public-access-block.main", "", []string{"all"}, "all"},
		{fs.Root(), "acl.main", "public-read", []string{"private"}, "private"},
		{object("closed"), "acl", "public-read", []string{""}, ""},
		{object("opened later"), "acl", "", []string{"public-read"}, ""},
		{object("untouched"), "acl", "public-read", nil, "public-read"},
	}
	for _, c := range cases {
		set(c.ino, c.name, c.backedUp)
	}
	backedUp := time.Now().Truncate(time.Millisecond).Add(time.Millisecond)
	time.Sleep(time.Until(backedUp)) // a record of the backup's own millisecond is repeated too
	name, err := n.Backup(ctx)
	must(t, err)
	for _, c := range cases {
		for _, value := range c.later {
			set(c.ino, c.name, value)
		}
	}
	set(object("not in the backup"), "acl", "public-read")
	n.stop()
	must(t, os.RemoveAll(n.cfg.Hub.Data))
	_, err = Restore(ctx, *n.cfg.Hub, name, thisMachine)
	must(t, err)
	n.start(t)
	fs = root()
	for _, c := range cases {
		value := make([]byte, 100)
		size, err := fs.Xattr(ctx, c.ino, settingXattrs+c.name, value)
		if err != nil && !errors.Is(err, fabric.NoXattr) || string(value[:size]) != c.want {
			t.Errorf("%s of inode %d is %q, want %q: %v", c.name, c.ino, value[:size], c.want, err)
		}
	}
}

func TestSettingChangeGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/setting-v1.golden")
	must(t, err)
	want := settingChange{At: 1767323045000000000, Namespace: 77, Ino: 1, Name: settingXattrs + "policy.data", Value: []byte("text")}
	if got := want.encode(); !bytes.Equal(got, golden) {
		t.Errorf("got %s", got)
	}
	for text, problem := range map[string]error{
		string(golden): nil,
		string(bytes.Replace(golden, []byte(`"77"`), []byte(`"78"`), 1)): storage.ErrCorrupt,
		`{"version":2}`: fabric.Unsupported,
	} {
		b := &mem.Bucket{}
		must(t, b.Put(t.Context(), "backup/settings/20260102T030405.000Z-ABC", []byte(text)))
		got, err := settingChangesSince(t.Context(), b, time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC))
		if !errors.Is(err, problem) || err == nil && (len(got) != 1 || !bytes.Equal(got[0].encode(), golden)) {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
}
