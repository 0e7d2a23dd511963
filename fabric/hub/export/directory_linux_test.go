package export

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

func TestAListingFailsAtAnUnreadableDirectoryOfItsOwn(t *testing.T) {
	if os.Geteuid() == 0 { // modes do not apply to root
		if err := syscall.Seteuid(65534); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { syscall.Seteuid(0) })
	}
	base := t.TempDir()
	target, err := OpenDirectory(base, "out", NewOwner(1, "/", false))
	if err := errors.Join(err, os.Mkdir(base+"/out/closed", 0)); err != nil {
		t.Fatal(err)
	}
	defer target.Close()
	if err := target.list(t.Context(), func(string, string) {}); !errors.Is(err, syscall.EACCES) {
		t.Errorf("the listing ends with %v", err)
	}
}
