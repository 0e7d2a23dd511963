// Package demo implements `spokefs demo`. It starts a hub and a spoke with a shaped link between them, loads a
// tree at the hub, and reads all of it at the spoke over every protocol. Then it edits files at both sites and
// checks that each site sees exactly those edits. It fails if one byte differs.
package demo
