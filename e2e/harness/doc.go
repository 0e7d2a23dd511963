// Package harness runs real clients against a local server. It first checks for the programs, kernel
// modules and privileges that it needs, and names any that are missing.
package harness
