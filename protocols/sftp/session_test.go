package sftp

import (
	"testing"

	"golang.org/x/crypto/ssh"
)

func TestModeIn(t *testing.T) {
	type modeAlone struct{ Flags, Mode uint32 }
	type everything struct {
		Flags                        uint32
		Size                         uint64
		UID, GID, Mode, Atime, Mtime uint32
	}
	for _, c := range []struct {
		attrs []byte
		mode  uint16
		ok    bool
	}{
		{ssh.Marshal(modeAlone{4, 0o100600}), 0o600, true},
		{ssh.Marshal(everything{15, 1, 2, 3, 0o4700, 4, 5}), 0o700, true},
		{ssh.Marshal(modeAlone{0, 0o600}), 0, false},
		{ssh.Marshal(modeAlone{5, 0o600}), 0, false}, // the size is cut off
		{nil, 0, false},
	} {
		if mode, ok := modeIn(c.attrs); mode != c.mode || ok != c.ok {
			t.Errorf("%x has the mode %o, %v", c.attrs, mode, ok)
		}
	}
}
