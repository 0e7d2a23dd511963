// Package python gives the program the one file that it shares with the Python package.
package python

import _ "embed"

// Hook is the sitecustomize.py with which 'spokefs run' starts a job.
//
//go:embed spokefs/_startup/sitecustomize.py
var Hook []byte
