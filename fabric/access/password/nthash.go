package password

import (
	"encoding/binary"
	"fmt"
	"unicode/utf16"

	//lint:ignore SA1019 SMB's authentication is defined with MD4.
	"golang.org/x/crypto/md4"
)

// NTHash returns the hash with which an SMB server checks a password, in upper-case hexadecimal. It is fast and has no
// salt, so it suits only generated passwords.
func NTHash(password string) string {
	h := md4.New()
	binary.Write(h, binary.LittleEndian, utf16.Encode([]rune(password)))
	return fmt.Sprintf("%X", h.Sum(nil))
}
