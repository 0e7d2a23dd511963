// Package packages tests the ways to install spokefs: the files that 'make dist' builds, and 'go install'.
package packages
