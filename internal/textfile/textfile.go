// Package textfile reads small text files as editors and Windows tools save them.
package textfile

import (
	"os"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode removes a byte-order mark, and converts UTF-16 to UTF-8 if the mark says so.
func Decode(p []byte) ([]byte, error) {
	p, _, err := transform.Bytes(unicode.BOMOverride(encoding.Nop.NewDecoder()), p)
	return p, err
}

// Read returns the decoded content of a file.
func Read(path string) (string, error) {
	p, err := os.ReadFile(path)
	if err == nil {
		p, err = Decode(p)
	}
	return string(p), err
}
