package console

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// history makes traffic, restarts the hub with a longer past in its file, and looks at the result.
func (f *testFabric) history(t *testing.T) {
	ctx := t.Context()
	read := func() (h admin.UsageHistory, down int64) {
		h, err := f.Hub.Admin.UsageHistory(ctx)
		must(t, err)
		if i := slices.IndexFunc(h.Spokes, func(s admin.SpokeHistory) bool { return s.Name == "west" }); i >= 0 {
			for _, d := range h.Spokes[i].Days {
				down += d.Down
			}
		}
		return h, down
	}
	_, before := read()
	const size = 2 << 20
	must(t, f.Hub.Admin.Write(ctx, "main", "/traffic", randomBytes(size)))
	must(t, f.spokes["west"].Admin.Read(ctx, "main", "/traffic", io.Discard))
	harness.Eventually(t, "the read is counted", func() error {
		if _, down := read(); down < before+size {
			return fmt.Errorf("%d bytes, and %d before", down, before)
		}
		return nil
	})

	must(t, f.Hub.Stop())
	addPast(t, filepath.Join(f.Hub.Data(), "usage-history"))
	must(t, f.Hub.Start(ctx))
	if h, down := read(); down < before+size || down >= before+2*size {
		t.Errorf("%d bytes were read after %d, and after a restart the history is %+v", size, before, h)
	}
	browse(t, f.url, "history", nil)
}

// addPast adds 20 days to a history: of the spoke paris, and of two removed namespaces, one with the name of the tenant's.
func addPast(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	must(t, err)
	type object = map[string]any
	var h object
	must(t, json.Unmarshal(text[slices.Index(text, '\n'):], &h))
	sizes, traffic := object{}, object{}
	for i := 1; i <= 20; i++ {
		day := time.Now().UTC().AddDate(0, 0, -i).Format(time.DateOnly)
		sizes[day] = object{"bytes": (30 - i) << 20, "files": 100}
		traffic[day] = object{"down": 3 << 30, "up": 1 << 30}
	}
	for _, name := range []string{"retired", "vision"} {
		h["namespaces"].(object)["earlier "+name] = object{"name": name, "days": sizes}
	}
	h["spokes"].(object)["paris"] = traffic
	body := asJSON(t, h) + "\n"
	sum := crc32.Checksum([]byte(body), crc32.MakeTable(crc32.Castagnoli))
	must(t, os.WriteFile(file, fmt.Appendf(nil, "spokefs usage-history 1 %08x\n%s", sum, body), 0o600))
}
