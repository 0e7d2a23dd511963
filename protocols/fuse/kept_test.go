package fuse

import (
	"encoding/json"
	"log/slog"
	"os"
	"strings"
	"testing"
)

// A later release must read the description that this one leaves with the keeper.
func TestDescriptionFormat(t *testing.T) {
	p, err := json.Marshal(description{
		Version: descriptionVersion, ID: "A", Dir: "/mnt/data", Place: Place{"/mnt/data", "0:57"}, Portal: "data",
		Namespace: 1 << 63, Root: 1, RootHandle: []byte{1}, Init: []byte{2}, Takeovers: 3,
	})
	if want, _ := os.ReadFile("testdata/description-v1.golden"); err != nil || string(p)+"\n" != string(want) {
		t.Errorf("%s, %v", p, err)
	}
	newer := Kept{Description: []byte(`{"version":2}`), Files: make([]*os.File, 2)}
	if _, _, err := Resume(t.Context(), Config{}, nil, newer, slog.Default()); err == nil || !strings.Contains(err.Error(), "version 2") {
		t.Errorf("a newer description: %v", err)
	}
}
