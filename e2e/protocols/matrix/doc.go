// Package matrix tests that all protocols show the same files: each writes at one site, and all read at another.
package matrix
