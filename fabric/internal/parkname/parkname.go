// Package parkname has the names of the park directory, on which the hub and the spokes must agree. The directory is
// in the namespace's root, under the first of these names that is free or is a directory.
package parkname

import (
	"path"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// First is the usual name.
const First = ".spokefs-parked"

// The extended attributes of a parked file.
const (
	PathXattr       = "user.spokefs.parked.path"       // the path that the file had in the namespace
	IncompleteXattr = "user.spokefs.parked.incomplete" // set if only some ranges of bytes are valid, and lists them
	SkippedXattr    = "user.spokefs.parked.skipped"    // set if the file only stands for a change that was not applied, and names it
)

// NoRanges is the value of IncompleteXattr if no byte is valid.
const NoRanges = "none"

// Entry returns a name for the park directory: a unique prefix followed by the last name of a path, if that fits.
func Entry(prefix, was string) string {
	name := prefix + "-" + path.Base(was)
	if was == "" || len(name) > fabric.MaxName {
		return prefix
	}
	return name
}

// Candidate returns the name to try after i others.
func Candidate(i int) string {
	if i == 0 {
		return First
	}
	return First + strconv.Itoa(i)
}

// Reserved reports whether a name has the form of a candidate.
func Reserved(name string) bool {
	number, ok := strings.CutPrefix(name, First)
	return ok && strings.Trim(number, "0123456789") == ""
}
