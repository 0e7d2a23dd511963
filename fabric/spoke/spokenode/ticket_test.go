package spokenode

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/machine"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// A ticket is good for the next process on the same folder, and not for one on a copy of it.
func TestTicketOfACopy(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	at := func(path string) tickets {
		t.Helper()
		if err := os.Chmod(path, 0o700); err != nil {
			t.Fatal(err)
		}
		dir, err := machine.Host(slog.New(slog.DiscardHandler)).Claim(path)
		if err != nil {
			t.Fatal(err)
		}
		defer dir.Unlock()
		return tickets{dir.Dir, dir.LockID}
	}
	want := namespace.Ticket{Epoch: 7, Secret: [32]byte{1}}
	if err := at(first).Save(want); err != nil {
		t.Fatal(err)
	}
	if got, err := at(first).Load(); err != nil || got != want {
		t.Error(got, err)
	}
	p, err := os.ReadFile(filepath.Join(first, "ticket"))
	if err == nil {
		err = os.WriteFile(filepath.Join(second, "ticket"), p, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := at(second).Load(); err != nil || got != (namespace.Ticket{}) {
		t.Error("a copy has the ticket", got, err)
	}
}
