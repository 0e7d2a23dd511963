package machine

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestMark(t *testing.T) {
	path, log := filepath.Join(t.TempDir(), "data"), slog.New(slog.DiscardHandler)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	first, err := claimUpTo(15, path, log)
	check(err)
	markedAs := func(version uint32, want string) {
		t.Helper()
		check(first.Mark(version))
		if got, _ := os.Readlink(filepath.Join(path, "LOCK")); got != want {
			t.Fatalf("after a mark for version %d, LOCK points to %q, want %q", version, got, want)
		}
		if _, err := claimUpTo(15, path, log); err == nil || !strings.Contains(err.Error(), "in use") {
			t.Fatalf("a second claim after a mark for version %d: %v", version, err)
		}
	}
	markedAs(13, "")                                                             // release 0.5.0 supports it, and knows no marks
	for _, left := range []string{"LOCK.new", "LOCK.needs-cluster-version-14"} { // as a crash leaves them
		check(os.WriteFile(filepath.Join(path, left), nil, 0o600))
	}
	markedAs(14, "LOCK.needs-cluster-version-14")
	markedAs(15, "LOCK.needs-cluster-version-15")
	check(first.Unlock())

	if _, err := claimUpTo(14, path, log); !errors.Is(err, fabric.Unsupported) {
		t.Errorf("a release that lacks the version: %v", err)
	}
	id := first.LockID
	first, err = claimUpTo(15, path, log)
	check(err)
	defer first.Unlock()
	if first.LockID != id || readOwner(first.Dir).PID != os.Getpid() {
		t.Errorf("the lock was %s, and is %s of %+v", id, first.LockID, readOwner(first.Dir))
	}
	markedAs(14, "LOCK.needs-cluster-version-15") // as after a restore of the hub
}
