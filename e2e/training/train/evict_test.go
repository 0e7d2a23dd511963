package train

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
)

func TestAPlanAfterEvictAndANotice(t *testing.T) {
	needFUSE(t)
	const files = 16
	b := &loaderBench{link: "2ms"}
	b.startHub(t)
	must(t, b.hub.Admin.MakeDir(t.Context(), testbed.Portal, "/set"))
	var names []string
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(files) {
		name := fmt.Sprintf("set/%02d.dat", i)
		names = append(names, name)
		must(t, b.hub.Admin.Write(t.Context(), testbed.Portal, name, strings.NewReader(strings.Repeat(name, 10_000))))
	}
	spoke := b.coldSpoke(t, smallestCache, "fuse", "")
	command := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), b.bin, append(args, "--socket", spoke.Socket)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
		return string(out)
	}
	fetchedForPlan := func(job string) int64 {
		before := totals(t, spoke).fetched
		doc := fmt.Sprintf(`{"files":["%s"]}`, strings.Join(names, `","`))
		must(t, os.WriteFile(filepath.Join(spoke.Address, ".spokefs/plans", job), []byte(doc), 0o600))
		awaitPrefetch(t, spoke)
		return totals(t, spoke).fetched - before
	}
	first := fetchedForPlan("first")
	command("evict", testbed.Portal+":/set")
	if second := fetchedForPlan("second"); first < files*50_000 || second < first*9/10 {
		t.Errorf("%d bytes were fetched for the first plan, and %d after the eviction", first, second)
	}
	_, err := os.ReadFile(filepath.Join(spoke.Address, names[0]))
	must(t, err)
	notice := `{"version":3,"root":"set","unplanned":"order"}`
	must(t, os.WriteFile(filepath.Join(spoke.Address, ".spokefs/plans/first"), []byte(notice), 0o600))
	if report := command("jobs"); strings.Contains(report, `"first`) || !strings.Contains(report, `"; clients: local`) {
		t.Errorf("want only the second plan, and the client:\n%s", report)
	}
}
