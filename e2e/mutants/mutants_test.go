package mutants

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/testenv"
)

// root is the module's, from here.
const root = "../.."

// mutant is one planted bug.
type mutant struct {
	name, rule, sim string
	edits           []edit
}

type edit struct{ file, is, becomes string }

// sims are the tests that have to find the bugs. Each takes SPOKEFS_SEEDS and SPOKEFS_SEED, or has no seeds: it then
// plays a fixed table of stories, which counts as seed 0.
var sims = map[string]struct{ pkg, test, seeds string }{
	"rights":    {"fabric/rights", "^TestSim$", "1000"},
	"namespace": {"fabric/namespace", "^TestSim$", "1000"},
	"nodes":     {"e2e/sim", "^TestSim$", "1000"},
	"versions":  {"e2e/sim", "^TestSimVersions$", "100"},
	"copy":      {"fabric/spoke/spokenode/internal/mirror", "^TestSimCopy$", "1000"},
	"locks":     {"fabric/spoke", "^TestALockProtectsWhatWasWrittenUnderIt$", ""},
	"lockcache": {"fabric/spoke", "^TestCachedLocksGiveWay$", ""},
	"abandoned": {"fabric/spoke", "^TestAnAbandonedChangeNeverLands$", ""},
	"removals":  {"fabric/spoke", "^TestARunOf(Removals|Replacements)SparesWhatIsOpenElsewhere$", ""},
	"entries":   {"fabric/spoke", "^TestEntriesFollowOtherSitesAfterARecallOfW$", ""},
	"steps":     {"fabric/spoke", "^Test(SnapshotHasTheStepsBeforeIt|TwoNodesTakeTurnsAtADirectory)$", ""},
	"early":     {"fabric/spoke/internal/changes", "^TestAChangeThatOvertakes", ""},
	"sizes":     {"fabric/spoke", "^TestSize", ""},
	"replaced":  {"fabric/spoke", "^TestAFileThatIsReplacedAllTheTimeCanBeRead$", ""},
	"recheck":   {"fabric/spoke", "^TestChangesUnderANewLeaderAreSeen$", ""},
	"parks":     {"fabric/spoke", "^TestAcceptedLossIsParked$", ""},
	"restores":  {"fabric/spoke", "^TestWritesOverLostContentAreParked$", ""},
	"rollback":  {"fabric/hub/hubnode", "^Test(AnOldDiskLeavesANewerStandbyAlone|NewBackupsDoNotPushOutTheLostHubs)$", ""},
	"deaddisk":  {"fabric/spoke/spokenode/internal/mirror", "^TestADeadDiskStopsTheNodeAndKeepsTheCopy$", ""},
	"site":      {"fabric/spoke/site/sitecache", "^TestSimSite$", "1000"},
	"peers":     {"fabric/spoke/site/sitecache", "^TestOneNodeFails$", ""},
	"jukebox":   {"protocols/nfs", "^TestSlowChangesAreNeverJukebox$", ""},
	"fronts":    {"e2e/cluster", "^TestFrontEndsAreLinearizable$", "10"},

	"checkpoints": {"e2e/sim", "^TestCheckpoints$", "1000"},
	"ranks":       {"e2e/sim", "^TestRanks$", "360"},
	"lostranks":   {"e2e/sim", "^Test(ALostRank|ANewLeaderOrders)", ""},
	"alone":       {"e2e/sim", "^Test(WorkAlone|BulkLoads)", ""},
	"writers":     {"e2e/sim", "^TestSimWriters$", "200"},
	"openfiles":   {"e2e/sim", "^TestSimOpenFiles$", "200"},
	"fences":      {"e2e/sim", "^TestParking", ""},
	"lookalikes":  {"e2e/sim", "^TestAWriteThatLooksLike", ""},
	"unanswered":  {"e2e/sim", "WhoseReplyIsLost|OutlastsTheSession", ""},
	"overtaken":   {"e2e/sim", "^TestARefusalThatOvertakes", ""},
	"inherited":   {"e2e/sim", "^TestAnInheritedClose", ""},
	"stops":       {"e2e/sim", "^TestALost(Note|Shard|Copy|Lock)", ""},
	"sharers":     {"fabric/spoke/internal/jobs", "^TestWhoSharesALoss$", ""},
	"markers":     {"e2e/sim", "^TestAnEmptiedMarker", ""},
	"closes":      {"e2e/sim", "^TestCloseWaits", ""},
	"direct":      {"e2e/sim/regions", "^TestSimDirectWrites$", "2"},
	"returns":     {"e2e/sim", "^TestAReturningSpokeDestroysNothing$", ""},
}

// load reads all mutants, by name.
func load(t *testing.T) (out []mutant) {
	names, err := filepath.Glob("*.txt")
	if err != nil || len(names) == 0 {
		t.Fatal("no mutants", err)
	}
	for _, name := range names {
		p, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		m := mutant{name: strings.TrimSuffix(name, ".txt")}
		head, rest, _ := strings.Cut(string(p), "file: ")
		if n, err := fmt.Sscanf(lastLine(head), "sim: %s", &m.sim); n != 1 || sims[m.sim].pkg == "" {
			t.Fatalf("%s: no simulation: %v", name, err)
		}
		m.rule, _, _ = strings.Cut(strings.TrimPrefix(head, "rule: "), "\n")
		for part := range strings.SplitSeq(rest, "\nfile: ") {
			file, texts, _ := strings.Cut(part, "\n--- is\n")
			is, becomes, ok := strings.Cut(texts, "\n--- becomes\n")
			if !ok {
				t.Fatalf("%s: not a file, what is and what it becomes", name)
			}
			m.edits = append(m.edits, edit{file, is, strings.TrimSuffix(becomes, "\n")})
		}
		out = append(out, m)
	}
	return out
}

func lastLine(s string) string {
	s = strings.TrimSuffix(s, "\n")
	return s[strings.LastIndexByte(s, '\n')+1:]
}

// planted gives the changed files of a mutant, by path.
func (m *mutant) planted(t *testing.T) map[string]string {
	files := map[string]string{}
	for _, e := range m.edits {
		if _, ok := files[e.file]; !ok {
			p, err := os.ReadFile(filepath.Join(root, e.file))
			if err != nil {
				t.Fatalf("%s: %v", m.name, err)
			}
			files[e.file] = string(p)
		}
		if n := strings.Count(files[e.file], e.is); n != 1 || e.is == e.becomes {
			t.Errorf("%s: its text is in %s %d times: plant the bug anew where the rule is now:\n%s", m.name, e.file, n, e.is)
		}
		files[e.file] = strings.Replace(files[e.file], e.is, e.becomes, 1)
	}
	return files
}

// TestApply: each mutant is a change of the source as it is.
func TestApply(t *testing.T) {
	list := load(t)
	if len(list) < 20 {
		t.Errorf("%d mutants; 20 is the least that proves something", len(list))
	}
	for _, m := range list {
		m.planted(t)
	}
}

// seedOf finds the seed a simulation was at: all of them name it in what they say last.
var seedOf = regexp.MustCompile(`(?:seed[ =]|FAIL: \S+/seed_)(\d+)`)

// failure finds the start of what a test has logged.
var failure = regexp.MustCompile(`(?m)(^ +\w+_test\.go:\d+: .*\n){1,8}`)

// TestMutants runs each mutant until it is caught. SPOKEFS_MUTANTS is "all", which writes the result, or a
// pattern of names.
func TestMutants(t *testing.T) {
	testenv.Long(t)
	which := os.Getenv("SPOKEFS_MUTANTS")
	if which == "" {
		t.Skip("builds and runs each mutant: make mutants")
	}
	caught, list := 0, load(t)
	for _, m := range list {
		if ok, err := path.Match(which, m.name); which != "all" && !ok {
			if err != nil {
				t.Fatal(err)
			}
			continue
		}
		start := time.Now()
		how := m.run(t)
		t.Logf("%s (%s): %s (%v)", m.name, m.rule, how, time.Since(start).Round(time.Second))
		if strings.HasPrefix(how, "seed") {
			caught++
		} else {
			t.Errorf("%s: %s", m.name, how)
		}
	}
	if which == "all" {
		write(t, fmt.Sprintf("In the last full run, %d of %d bugs were caught within 1,000 seeds and the saved ones.\n", caught, len(list)))
	}
}

// run builds the simulation with the bug in it, and says at which seed it was caught.
func (m *mutant) run(t *testing.T) string {
	dir := t.TempDir()
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for file, text := range m.planted(t) {
		at, err := filepath.Abs(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		to := filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		if err := os.WriteFile(to, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		overlay.Replace[at] = to
	}
	p, err := json.Marshal(overlay)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "overlay.json"), p, 0o600); err != nil {
		t.Fatal(err)
	}
	bin := filepath.Join(dir, "sim.test")
	build := exec.Command("go", "test", "-vet=off", "-overlay", filepath.Join(dir, "overlay.json"), "-c", "-o", bin, "./"+sims[m.sim].pkg)
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Sprintf("does not build: %s", out)
	}
	sim := exec.Command(bin, "-test.v", "-test.run", sims[m.sim].test, "-test.failfast", "-test.timeout", "20m")
	sim.Dir = filepath.Join(root, sims[m.sim].pkg)
	// A test of real processes builds them itself.
	sim.Env = append(os.Environ(), "SPOKEFS_SEED=", "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+filepath.Join(dir, "overlay.json"))
	if os.Getenv("SPOKEFS_SEEDS") == "" {
		sim.Env = append(sim.Env, "SPOKEFS_SEEDS="+sims[m.sim].seeds)
	}
	out, err := sim.CombinedOutput()
	if err == nil {
		return "not caught"
	}
	if bytes.Contains(out, []byte("panic: test timed out")) { // the seed that was running has not failed
		return "not caught in time"
	}
	t.Logf("%s fails with:\n%s", m.name, failure.Find(out[bytes.LastIndex(out, []byte("=== RUN"))+1:]))
	if sims[m.sim].seeds == "" {
		return m.control("0")
	}
	if seeds := seedOf.FindAllSubmatch(out, -1); seeds != nil {
		return m.control(string(seeds[len(seeds)-1][1]))
	}
	return fmt.Sprintf("fails without a seed: %.300s", out)
}

// control runs the seed that failed without the bug: if it fails then too, it has caught nothing.
func (m *mutant) control(seed string) string {
	sim := exec.Command("go", "test", "-vet=off", "-run", sims[m.sim].test, "./"+sims[m.sim].pkg)
	sim.Dir, sim.Env = root, append(os.Environ(), "SPOKEFS_SEED="+seed)
	if sim.Run() != nil {
		return "the simulation fails without it too, at " + seed
	}
	return "seed " + seed
}

// write puts the result into its place in the page.
func write(t *testing.T, result string) {
	const page, begin, end = root + "/docs/internals/correctness.md", "<!-- mutants -->\n", "<!-- end -->"
	p, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, ok := strings.Cut(string(p), begin)
	_, tail, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		t.Fatal("the page has no place for the result")
	}
	if err := os.WriteFile(page, []byte(head+begin+result+end+tail), 0o644); err != nil {
		t.Fatal(err)
	}
}
