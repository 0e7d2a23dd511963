package spokenode

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
)

func TestReadAheadFollowsMemoryUnlessItIsSet(t *testing.T) {
	for _, c := range []struct{ memory, inFlight, want int64 }{
		{0, 0, 2 << 30}, {512 << 20, 0, 128 << 20}, {2 << 30, 0, 512 << 20}, {64 << 30, 0, 2 << 30}, {64 << 30, 16 << 20, 16 << 20},
	} {
		var cfg config.Spoke
		cfg.Memory.Bytes, cfg.Link.InFlight.Bytes = c.memory, c.inFlight
		if got := spokeConfig(cfg, 0); got.ReadAhead != c.want || got.Prefetch != c.want {
			t.Errorf("%+v: read-ahead %d, prefetch %d", c, got.ReadAhead, got.Prefetch)
		}
	}
}

func TestUploadsFollowMemoryUnlessTheyAreLimited(t *testing.T) {
	for _, c := range []struct{ machine, memory, inFlight, want int64 }{
		{0, 0, 0, 1 << 30}, {1 << 30, 0, 0, 128 << 20}, {1 << 40, 0, 0, 2 << 30}, {1 << 40, 4 << 30, 0, 512 << 20},
		{1 << 40, 0, 16 << 20, 16 << 20}, {1 << 30, 0, 4 << 30, 4 << 30},
	} {
		var cfg config.Spoke
		cfg.Memory.Bytes, cfg.Link.InFlight.Bytes = c.memory, c.inFlight
		if got := spokeConfig(cfg, c.machine).WithDefaults().UploadWindow; got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestOnlyTheDefaultJournalOverflows(t *testing.T) {
	for text, want := range map[string]int64{
		"cache = \"3GiB\"":      5 << 30,
		"cache_dirs = [\"/c\"]": 4 << 30,
		"journal = \"4GiB\"":    0,
		"[spoke.peer]\nlisten = \"127.0.0.1:1\"\ncopy_journal = true": 0,
	} {
		cfg, err := config.Parse("test", []byte("[spoke]\ndata = \"/d\"\n"+text))
		if err != nil {
			t.Fatal(err)
		}
		if got := (&Node{cfg: *cfg.Spoke}).journalConfig(); got.KeepFree != want || got.Quota != 4<<30 {
			t.Errorf("%s: %+v", text, got)
		}
	}
}

func TestTheInodeCacheFollowsTheMachine(t *testing.T) {
	for machine, want := range map[int64]int{0: 1 << 18, 8 << 30: 1 << 18, 128 << 30: 1 << 21, 2 << 40: 1 << 22} {
		if got := spokeConfig(config.Spoke{}, machine).Inodes; got != want {
			t.Errorf("%d bytes of memory: %d inodes, want %d", machine, got, want)
		}
	}
}
