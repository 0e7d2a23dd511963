package fsck

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestJudge(t *testing.T) {
	failures := map[rune]error{'d': fabric.Unavailable, 'x': fabric.Corrupt}
	for _, c := range []struct{ replicas, problem, warning string }{
		{"AAA", "", ""},
		{"BAA", "node n0 has other metadata than n1 and n2; replace it: run 'spokefs hub remove n0'", ""},
		{"AAd", "", "n2 was not compared with the others, because it is down"},
		{"ABd", "(n0; n1), and no majority", "n2 was not compared with the others, because it is down"},
		{"AABB", "(n0 and n1; n2 and n3), and no majority", ""},
		{"AxA", "n1 cannot read its metadata; replace it", ""},
	} {
		var all []Replica
		for i, r := range c.replicas {
			all = append(all, Replica{Node: fmt.Sprint("n", i), Digest: string(r), Err: failures[r]})
		}
		problems, warnings := judge(all)
		if !isOnly(problems, c.problem) || !isOnly(warnings, c.warning) {
			t.Errorf("%s: problems %q, warnings %q", c.replicas, problems, warnings)
		}
	}
}

func isOnly(texts []string, part string) bool {
	if part == "" {
		return len(texts) == 0
	}
	return len(texts) == 1 && strings.Contains(texts[0], part)
}
