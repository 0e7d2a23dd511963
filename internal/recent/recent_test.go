package recent

import "testing"

func TestRecentKeepsTwoGenerations(t *testing.T) {
	r := Map[rune, int]{Limit: 2}
	for i, k := range "abcdc" {
		r.Put(k, i+1)
	}
	for k, want := range map[rune]int{'a': 0, 'b': 0, 'c': 5, 'd': 4} {
		if got := r.Get(k); got != want {
			t.Errorf("%c is %d, want %d", k, got, want)
		}
	}
}

func TestAValueInUseStaysWithinTheLimit(t *testing.T) {
	r := Map[int, string]{Limit: 10, Size: func(s string) int { return len(s) }}
	for k := range 20 {
		r.Put(k, "four")
		if r.Use(0) == "" || len(r.current)+len(r.previous) > 4 {
			t.Fatalf("after key %d the map has %v and %v, want key 0 among at most four", k, r.current, r.previous)
		}
	}
}

func TestATakenKeyIsGoneFromBothGenerations(t *testing.T) {
	r := Map[rune, int]{Limit: 2}
	for i, k := range "aba" {
		r.Put(k, i+1)
	}
	if first, second := r.Take('a'), r.Take('a'); first != 3 || second != 0 {
		t.Errorf("took %d and then %d, want 3 and 0", first, second)
	}
	if r.Take('b'); r.Held() != 0 || r.previous != nil {
		t.Errorf("the empty map still has %v and %v", r.current, r.previous)
	}
}
