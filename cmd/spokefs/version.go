package main

import (
	"regexp"
	"runtime/debug"
)

// sourceVersion is the number of the release that this source is, or with "-dev" of the release that it leads to.
// deploy/packages/version.sh reads this line, and 'make docs' copies the number to the chart and the Python package.
const sourceVersion = "0.7.0-dev"

// release is set by 'make dist', with the linker's -X flag.
var release string

// version returns what --version prints.
func version() string {
	if release != "" {
		return release
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return versionOfBuild(info)
}

// taggedVersion matches the version of a module that was built from a release's tag, as by 'go install'.
var taggedVersion = regexp.MustCompile(`^v\d+\.\d+\.\d+(-rc\.\d+)?$`)

// versionOfBuild returns the module's tag, or else the source's version with the commit if the build has recorded one.
func versionOfBuild(info *debug.BuildInfo) string {
	if taggedVersion.MatchString(info.Main.Version) {
		return info.Main.Version
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 7 {
			return "v" + sourceVersion + "+" + s.Value[:7]
		}
	}
	return "v" + sourceVersion
}
