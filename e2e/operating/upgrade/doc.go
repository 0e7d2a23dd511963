// Package upgrade runs released programs beside the current one, as real processes with FUSE mounts.
//
// Each line of releases.txt has a release's number, its commit and its newest cluster version. build.sh builds them from git.
package upgrade
