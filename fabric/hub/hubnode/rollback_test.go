package hubnode

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestIsBehind(t *testing.T) {
	starts, now := []serving.Start{{ID: 1, First: 10}, {ID: 3, First: 20}}, wire.Position{History: 7, Run: 3, Index: 30}
	for seen, want := range map[[3]uint64]bool{
		{7, 3, 30}: false, {7, 1, 19}: false, {7, 9, 5}: false, {8, 9, 99}: false, {7, 0, 25}: false,
		{7, 1, 20}: true, // the copy was taken during that run
		{7, 5, 25}: true, // the run came after the copy
		{7, 0, 31}: true,
	} {
		if got := serving.IsBehind(now, wire.Position{History: seen[0], Run: seen[1], Index: seen[2]}, starts); got != want {
			t.Errorf("seen %v: behind is %v", seen, got)
		}
	}
}

func TestAHubPutBackFromACopyAgreesWithItsSpoke(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name, restart := range map[string]bool{"running spoke": false, "restarted spoke": true} {
		t.Run(name, func(t *testing.T) {
			hub, ctx := startSingle(t), t.Context()
			data := hub.cfg.Hub.Data
			cfg := &config.Spoke{Data: filepath.Join(filepath.Dir(data), "spoke")}
			must(t, spokenode.Join(ctx, cfg.Data, hub.admit(t, "west", "main"), thisMachine))
			spoke := &testNode{cfg: config.Config{Spoke: cfg.WithDefaults()}}
			spoke.start(t)
			t.Cleanup(spoke.stop)
			mount := func() fabric.FS {
				p, err := spoke.spoke.Site.Portal("main")
				must(t, err)
				return p.As(fabric.Cred{Commit: fabric.CommitSync})
			}
			synced(t, mount(), "kept", []byte("kept"))
			hub.stop()
			must(t, os.Remove(filepath.Join(data, "LOCK")))
			must(t, os.CopyFS(data+".copy", os.DirFS(data)))
			must(t, filepath.WalkDir(data+".copy", func(path string, _ os.DirEntry, _ error) error { return os.Chmod(path, 0o700) }))
			hub.start(t)
			lost, err := mount().Open(ctx, synced(t, mount(), "lost", []byte("lost")), fabric.OpenWrite)
			must(t, err)
			if restart {
				spoke.stop()
			}
			hub.stop()
			must(t, os.RemoveAll(data))
			must(t, os.Rename(data+".copy", data))
			hub.start(t)
			if restart {
				spoke.start(t)
			}
			eventually(t, "the hub notices, and the spoke forgets the lost file", func() bool {
				status := hub.status()
				_, err := mount().Lookup(ctx, fabric.RootIno, "lost")
				return status.Namespaces[0].Unconfirmed && fabric.CodeOf(err) == fabric.NotExist
			})
			if !restart {
				if _, _, err := lost.WriteAt(ctx, []byte("x"), 0); err == nil {
					t.Error("a write to the lost file succeeded")
				}
			}
			synced(t, mount(), "new", []byte("new"))
			has(t, hub.root(t), "new", []byte("new"))
			has(t, mount(), "kept", []byte("kept"))
		})
	}
}
