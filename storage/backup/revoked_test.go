package backup

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage/mem"
)

func TestRevocationGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/revocation-v1.golden")
	if err != nil {
		t.Fatal(err)
	}
	b := &mem.Bucket{}
	if err := b.Put(t.Context(), "backup/revoked/20260102T030405.000Z-ABC", golden); err != nil {
		t.Fatal(err)
	}
	got, err := RevokedSince(t.Context(), b, time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC))
	if err != nil || !slices.Equal(got, []Revocation{{Spoke: "west"}}) {
		t.Errorf("got %v, %v", got, err)
	}
}
