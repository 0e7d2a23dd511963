package spoke

import "testing"

func TestRecentKeepsTwoGenerations(t *testing.T) {
	r := recent[rune, int]{limit: 2}
	for i, k := range "abcdc" {
		r.put(k, i+1)
	}
	for k, want := range map[rune]int{'a': 0, 'b': 0, 'c': 5, 'd': 4} {
		if got := r.get(k); got != want {
			t.Errorf("%c is %d, want %d", k, got, want)
		}
	}
}
