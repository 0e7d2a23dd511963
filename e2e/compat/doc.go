// Package compat tests that the stores which released programs wrote open whole. It has tests only. The released
// commands, flags, config keys and admin routes are checked in cmd/spokefs. CONTRIBUTING.md explains how to record a release.
package compat
