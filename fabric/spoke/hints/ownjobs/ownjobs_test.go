package ownjobs

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
	"github.com/spokefs/spokefs/prefetch"
)

func TestSelect(t *testing.T) {
	store := memfs.New(0o755, nil)
	whole := store.Show("whole", fabric.RootIno, fabric.Policy{})
	dirs := map[string]fabric.Ino{".": fabric.RootIno}
	for name := range strings.FieldsSeq("ours ours/planned ours/shared ours/foreign ours/plain ours/plain/cat " +
		"ours/mixed ours/mixed/private ours/private ours/private/open theirs") {
		spec := fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}
		if path.Base(name) == "private" {
			spec.Mode = 0o700
		}
		a, _, err := whole.As(fabric.Root()).Make(t.Context(), dirs[path.Dir(name)], path.Base(name), spec)
		if err != nil {
			t.Fatal(err)
		}
		dirs[name] = a.Ino
	}
	ours := store.Show("ours", dirs["ours"], fabric.Policy{})
	alice := plan.Reader{Portal: "ours", Who: fabric.Cred{UID: 1000, GID: 1000}}
	own := "a" + Tag(&alice)
	bobs := "b" + Tag(&plan.Reader{Portal: "ours", Who: fabric.Cred{UID: 1001}})
	all := prefetch.Report{Jobs: []prefetch.Job{{Pattern: "other reads"}}}
	add := func(dir string, plans ...string) {
		all.Jobs = append(all.Jobs, prefetch.Job{
			Root: dirs[dir], Path: "/" + dir, Plans: plans, Clients: []string{"10.0.0.7"},
			Advice: []string{fmt.Sprintf("The job %q has no plan.", own), fmt.Sprintf("The job %q has no plan.", bobs)},
		})
	}
	add("ours/planned", own)
	add("ours/shared", bobs, own)
	add("ours/foreign", bobs)
	add("ours/plain")
	add("ours/mixed")
	add("ours/private", own)
	add("ours/private/open", own)
	add("theirs")
	add(".", own)
	var planned Dirs
	planned.Note("wide"+Tag(&alice), dirs["ours/plain/cat"])
	add(".", bobs, "wide"+Tag(&alice))
	all.Jobs[1].Path = "/#7/#9" // the node has not cached the names

	below, withKey, otherTenant := alice, alice, alice
	below.Dir = dirs["ours/shared"]
	withKey.Key = "KEY"
	otherTenant.Portal = "theirs"
	mayOnlyGet := alice
	mayOnlyGet.Rules = func(path string, list bool) (fabric.Cred, bool) { return alice.Who, !list && path != "shared/" }
	for name, c := range map[string]struct {
		portal fabric.Portal
		reader plan.Reader
		want   string
	}{
		"a whole portal": {ours, alice, "planned[a] shared[a] plain[] plain/cat[wide]"},
		"a subdirectory": {ours, below, ".[a]"},
		"an access key":  {ours, withKey, "plain[]"},
		"its rules":      {ours, mayOnlyGet, "planned[a] plain/cat[wide]"},
		"another tenant": {store.Show("theirs", dirs["theirs"], fabric.Policy{}), otherTenant, ".[]"},
	} {
		report, err := Select(t.Context(), c.portal, &c.reader, all, &planned)
		var got []string
		for _, j := range report.Jobs {
			got = append(got, fmt.Sprint(j.Path+"[", strings.Join(j.Plans, " "), "]"))
			want := []string{`The job "a" has no plan.`, "The job has no plan."}
			if Tag(&c.reader) != Tag(&alice) {
				want[0] = want[1]
			}
			if j.Root != 0 || j.Clients != nil || !slices.Equal(j.Advice, want) {
				t.Errorf("%s: got %+v", name, j)
			}
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}

	Untag(all.Jobs)
	if j := all.Jobs[2]; !slices.Equal(j.Plans, []string{"b", "a"}) || j.Advice[1] != `The job "b" has no plan.` {
		t.Errorf("the operator sees %+v", j)
	}
}
