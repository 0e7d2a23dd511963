// Package compat tests that spokefs still keeps the promises of its releases: their Go API compiles, and the stores
// that they wrote open whole. It has tests only. The released commands, flags, config keys and admin routes are
// checked in cmd/spokefs. docs/testing.md explains how to record a release.
package compat
