package system

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/golden"
)

func TestRuleBars(t *testing.T) {
	inEU := ResidencyRule{Allow: LabelValues{Country: []string{"de", "fr"}}, Deny: LabelValues{Provider: []string{"acme"}}}
	for _, c := range []struct {
		rule   ResidencyRule
		labels Labels
		want   string
	}{
		{ResidencyRule{}, Labels{}, ""},
		{inEU, Labels{Country: "fr", Provider: "own"}, ""},
		{inEU, Labels{Country: "us", Provider: "own"}, "country us is not allowed"},
		{inEU, Labels{Country: "de", Provider: "acme"}, "provider acme is denied"},
		{inEU, Labels{Country: "de"}, "it has no provider label"},
		{inEU, Labels{}, "it has no country label"},
		{ResidencyRule{HubOnly: true}, Labels{Country: "de"}, "the namespace stays at the hub"},
	} {
		if got := c.rule.Bars(c.labels); got != c.want {
			t.Errorf("%v for %v: %q, want %q", c.rule, c.labels, got, c.want)
		}
	}
}

func TestMalformedRulesAndLabels(t *testing.T) {
	for want, err := range map[string]error{
		`"usa"`:       Labels{Country: "usa"}.Check(),
		`"DE"`:        ResidencyRule{Deny: LabelValues{Country: []string{"DE"}}}.Check(),
		`"eu west"`:   Labels{Region: "eu west"}.Check(),
		`""`:          ResidencyRule{Allow: LabelValues{Region: []string{""}}}.Check(),
		"both allows": ResidencyRule{Allow: LabelValues{Region: []string{"a"}}, Deny: LabelValues{Region: []string{"a"}}}.Check(),
		"also name":   ResidencyRule{HubOnly: true, Allow: LabelValues{Region: []string{"a"}}}.Check(),
		"at most":     ResidencyRule{Allow: LabelValues{Region: make([]string, MaxLabelValues+1)}}.Check(),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func ruleOf(countries ...string) *NamespaceRule {
	return &NamespaceRule{Namespace: "data", ID: 7, Rule: ResidencyRule{Allow: LabelValues{Country: countries}}}
}

func westAt(node string) Place { return Place{"data", 7, NodeName{"west", node}} }

func changeAt(t *testing.T, v kv.View, wall fabric.Time, c ResidencyChange) {
	t.Helper()
	want(t, do(t, v, Command{Wall: wall, Residency: &c}), fabric.OK)
}

func TestNoCommandGetsAroundARule(t *testing.T) {
	v := seeded(t)
	expect := func(after string, granted bool) {
		t.Helper()
		s, _ := GetSpoke(v, "west")
		if _, ok := s.Granted("data"); ok != granted || (len(s.Usable()) == 1) != granted {
			t.Fatalf("after %s: %+v", after, s)
		}
	}
	changeAt(t, v, 1, ResidencyChange{SetRule: ruleOf("de")})
	expect("a rule for a spoke without labels", false)
	want(t, do(t, v, Command{SetSpoke: &Spoke{Name: "west", Grants: []Grant{{Namespace: "data"}}, Labels: Labels{Country: "de"}}}), fabric.OK)
	expect("a grant that brings its own labels", false)
	changeAt(t, v, 2, ResidencyChange{SetLabels: &SpokeLabels{"west", Labels{Country: "de"}}})
	want(t, do(t, v, Command{SetSpoke: &Spoke{Name: "west", Grants: []Grant{{Namespace: "data", Barred: true}}}}), fabric.OK)
	expect("a label, and a grant without it", true)
	changeAt(t, v, 3, ResidencyChange{SetRule: ruleOf("fr")})
	expect("a tighter rule", false)

	want(t, do(t, v, Command{RemoveNamespace: &Removal{Name: "data", ID: 7}}), fabric.OK)
	if _, ok := GetRule(v, "data"); !ok {
		t.Error("a node that comes back would not purge the removed namespace")
	}
	again := data()
	again.Info.ID = 8
	want(t, do(t, v, Command{CreateNamespace: again}), fabric.OK)
	want(t, do(t, v, Command{SetSpoke: &Spoke{Name: "west", Grants: []Grant{{Namespace: "data"}}}}), fabric.OK)
	expect("a new namespace of that name", true)
}

func TestALateReportConfirmsNoLaterPurge(t *testing.T) {
	v := seeded(t)
	changeAt(t, v, 1, ResidencyChange{Hold: new(westAt("n1"))})
	changeAt(t, v, 2, ResidencyChange{SetRule: ruleOf("de")})
	changeAt(t, v, 3, ResidencyChange{SetRule: ruleOf()})
	changeAt(t, v, 4, ResidencyChange{SetRule: ruleOf("de")})
	for _, c := range []struct{ barred, purged fabric.Time }{{2, 0}, {4, 9}} {
		changeAt(t, v, 9, ResidencyChange{Report: &PurgeReport{Place: westAt("n1"), Barred: c.barred}})
		if h, _ := GetHolder(v, 7, NodeName{"west", "n1"}); h.Purged != c.purged {
			t.Errorf("after a report on the purge of %d: %+v", c.barred, h)
		}
	}
}

func TestHoldersHaveALimit(t *testing.T) {
	v := &kv.Mem{}
	for i := range MaxHolders {
		(&Holder{ID: 7, NodeName: NodeName{"west", fmt.Sprint("n", i)}, First: fabric.Time(1 + i), Purged: fabric.Time(i / (MaxHolders - 1))}).store(v)
	}
	for _, incomplete := range []bool{false, true} { // the purged one makes room first
		changeAt(t, v, 9999, ResidencyChange{Hold: new(westAt(fmt.Sprint(incomplete)))})
		if p, _ := GetPlacement(v, 7, "west"); p.Incomplete != incomplete || len(slices.Collect(Holders(v, 7, "west"))) != MaxHolders {
			t.Errorf("%+v", p)
		}
	}
}

// The golden file has each command, and the records that they leave.
func TestResidencyGolden(t *testing.T) {
	v := seeded(t)
	var got []byte
	for i, c := range []ResidencyChange{
		{SetLabels: &SpokeLabels{"west", Labels{"us-west", "us", "acme"}}},
		{IssueKey: &KeyIssue{NodeName: NodeName{"west", "n1"}}},
		{Hold: new(westAt("n1"))},
		{Hold: new(westAt("n2"))},
		{SetRule: ruleOf("de", "fr")},
		{Report: &PurgeReport{Place: westAt("n1"), Barred: 5, Files: 2, Bytes: 100, Problem: "disk"}},
		{Discard: new(westAt(""))},
		{Report: &PurgeReport{Place: westAt("n1"), Barred: 5, Discarded: 2}},
		{WriteOff: new(westAt("n2"))},
		{RevokeNode: &NodeName{"west", "n2"}},
	} {
		changeAt(t, v, fabric.Time(i+1), c)
		got = append(append(got, Command{Wall: fabric.Time(i + 1), Residency: &c}.Encode()...), '\n')
	}
	remove(v, kindNamespace, "data")
	got = append(got, dump(v)...)
	const file = "testdata/residency-v1.golden"
	golden.Format(t, file, got)
}
