package main

import (
	"os"
	"strings"
	"unsafe"

	"github.com/spokefs/spokefs/fabric/identity"
)

// hideTokens overwrites join tokens in the command line that other users see, as with ps. os.Args keeps them.
func hideTokens() {
	for i, arg := range os.Args {
		if at := strings.Index(arg, identity.TokenPrefix); at >= 0 {
			os.Args[i] = strings.Clone(arg)
			shown := unsafe.Slice(unsafe.StringData(arg), len(arg)) // Go does not copy the kernel's arguments
			for j := at + len(identity.TokenPrefix); j < len(shown); j++ {
				shown[j] = 'x'
			}
		}
	}
}
