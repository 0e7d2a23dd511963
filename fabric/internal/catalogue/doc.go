// Package catalogue writes and reads the catalogue of a directory in a snapshot: one file with the names, attributes and
// content roots of everything below it, in sorted pages. The hub stores that file as ordinary chunks, so nodes read it
// through their caches instead of asking for each name. The package does no I/O of its own.
//
// docs/internals/formats/catalogue.md has the format.
package catalogue
