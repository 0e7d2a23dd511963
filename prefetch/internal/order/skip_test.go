package order

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
)

func TestOnlyAnOrderThatHasNotBegunSkips(t *testing.T) {
	files := randperm.Perm(1, 1000)
	for read, want := range map[int]bool{0: true, 50: false} {
		s := NewSchedule(files, len(files))
		for _, file := range files[:read] {
			s.Match(file)
		}
		if got := slices.ContainsFunc(files[600:700], s.Skip); got != want {
			t.Errorf("after %d visits, the order has skipped: %v", read, got)
		}
	}
}
