package health

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestAClientsRequestThatWaitsTooLong(t *testing.T) {
	upload := []admin.Waiting{{Namespace: "main", For: "the hub to store an upload", Longest: time.Second}}
	for name, c := range map[string]struct {
		waited  time.Duration
		others  []admin.Waiting
		lease   string
		stalled int
	}{
		"briefly":                   {maxStall, nil, "live", 0},
		"for no known reason":       {maxStall + 1, nil, "live", 1},
		"during an upload":          {maxHang, upload, "live", 0},
		"too long during an upload": {maxHang + 1, upload, "live", 1},
		"without a lease":           {maxLag + 1, nil, "lapsed", 0},
	} {
		s := admin.Status{Namespaces: []admin.Namespace{{Name: "main", State: c.lease}}}
		s.Waiting = append(c.others, admin.Waiting{Protocol: "fuse", Longest: c.waited})
		if got := StalledRequests(&s); len(got) != c.stalled {
			t.Errorf("%s: %+v", name, got)
		}
		if fault := Combine([]Answer{{Status: s}}, nil, nil).Bucket.Fault; fault != "" {
			t.Errorf("%s: the bucket is blamed: %s", name, fault)
		}
	}
}
