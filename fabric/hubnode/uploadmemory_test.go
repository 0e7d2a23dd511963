package hubnode

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
)

func TestUploadMemoryFollowsTheMachine(t *testing.T) {
	for _, c := range []struct {
		link          config.HubLink
		machine, want int64
	}{
		{config.HubLink{}, 0, 1 << 30},
		{config.HubLink{}, 4 << 30, 1 << 30},
		{config.HubLink{}, 12 << 30, 3 << 29},
		{config.HubLink{}, 1 << 40, 2 << 30},
		{config.HubLink{Uploads: 256}, 16 << 30, 8 << 30},
		{config.HubLink{UploadMemory: config.Size{Bytes: 64 << 20}}, 1 << 40, 64 << 20},
	} {
		if got := uploadMemory(c.link, c.machine); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
