package hubnode

import (
	"cmp"
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
)

func TestUploadMemoryFollowsTheMachine(t *testing.T) {
	for _, c := range []struct {
		link          config.HubLink
		machine, want int64
	}{
		{config.HubLink{}, 0, 1 << 30},
		{config.HubLink{}, 4 << 30, 512 << 20},
		{config.HubLink{}, 12 << 30, 3 << 29},
		{config.HubLink{}, 1 << 40, 2 << 30},
		{config.HubLink{Uploads: 256}, 16 << 30, 8 << 30},
		{config.HubLink{UploadMemory: config.Size{Bytes: 64 << 20}}, 1 << 40, 64 << 20},
	} {
		if got := hubShares(c.link, c.machine).Uploads; got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestOneSessionCanUseAllPackWriters(t *testing.T) {
	for _, link := range []config.HubLink{{}, {Uploads: 2}, {Uploads: 256}} {
		for _, machine := range []int64{0, 16 << 30, 200 << 30, 512 << 30, 2 << 40} {
			uploads := int(cmp.Or(sessionMemory(link), hubShares(link, machine).Uploads) / fullPack)
			if writers := packWriters(link, machine); uploads < writers {
				t.Errorf("%+v with %d GiB: %d uploads for %d writers", link, machine>>30, uploads, writers)
			}
			if memory := hubShares(link, machine).Uploads; int64(link.Uploads)*16<<20 > memory/2 {
				t.Errorf("%+v with %d GiB: %d uploads take over half of %d bytes", link, machine>>30, uploads, memory)
			}
		}
	}
}

func TestReadAheadFollowsTheMachine(t *testing.T) {
	for machine, want := range map[int64]int64{1 << 30: 64 << 20, 4 << 30: 256 << 20, 32 << 30: 3840 << 20, 2 << 40: 4 << 30} {
		if got := hubShares(config.HubLink{}, machine).Ahead; got != want {
			t.Errorf("with %d GiB: %d MiB, want %d", machine>>30, got>>20, want>>20)
		}
	}
}

func TestAHubOfTheRecipesWritesThreeGigabytesASecond(t *testing.T) {
	const perConnection = 40e6 // S3's rate, with its latency
	if writers := packWriters(config.HubLink{}, 16<<30); float64(writers)*perConnection < 3e9 {
		t.Errorf("%d writers", writers)
	}
}

// The ceilings of package pack assume these.
func TestALargeMachineHasRoomForAllItsWriters(t *testing.T) {
	const machine = 512 << 30
	shares := hubShares(config.HubLink{}, machine)
	if writers := packWriters(config.HubLink{}, machine); writers < 96 || shares.Packs < 20*65*fullPack || shares.Uploads != 2<<30 {
		t.Errorf("%d writers, and %+v", writers, shares)
	}
}
