// Package streaming has what mounts and the reports of jobs must agree on about the mount option stream.
package streaming

// MinSize is the size from which the option applies to a file. A snapshot with such a file never turns to no-open.
const MinSize = 16 << 20

// Advice recommends the option.
const Advice = "The job reads large cached files in order. A mount with --stream serves them faster, if the job reads 1 MiB at a time."
