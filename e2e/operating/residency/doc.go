// Package residency tests residency rules and the encryption of spokes with real processes and mounts, by searching the
// spokes' disks for known names and content.
package residency
