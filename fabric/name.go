package fabric

import "strings"

// CheckName validates the name of an entry. It returns Invalid if name is empty, "." or "..", or contains '/' or NUL,
// and NameTooLong above MaxName bytes.
func CheckName(name string) Code {
	if len(name) > MaxName {
		return NameTooLong
	}
	if name == "" || name == "." || name == ".." || strings.ContainsAny(name, "/\x00") {
		return Invalid
	}
	return OK
}

// HiddenDir is the directory in a portal's root where front ends keep their own state.
const HiddenDir = ".spokefs"
