package catalogue

import (
	"fmt"
	"testing"
)

func TestTablesAreFetchedInTheOrderOfAWalk(t *testing.T) {
	r := Reader{head: head{sizes: [Sections]int64{Entries: 50, Names: 30, Inodes: 25, Data: 99}}}
	got := ""
	for _, p := range r.TableParts(10) {
		got += fmt.Sprintf(" %d+%d", p.Off-int64(headLen), p.Len)
	}
	if want := " 0+10 40+10 50+10 70+10 80+10 100+5 10+10 20+10 90+10 30+10 60+10"; got != want {
		t.Errorf("the parts are%s, want%s", got, want)
	}
}
