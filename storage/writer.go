package storage

import "strings"

// A pack's key ends in the name of its writer, after the last hyphen. If a spoke writes the pack itself, that name tells which spoke.
// The hub has not verified the chunks of such a pack.

const spokeWriterPrefix = "by_"

// SpokeAsWriter returns the writer's name in the keys of a spoke's packs. A spoke's own name has no underscore.
func SpokeAsWriter(spoke string) string {
	return spokeWriterPrefix + strings.ReplaceAll(spoke, "-", "_")
}

// SpokeOfPack returns the spoke that writes a pack itself, or "" for a pack of the hub.
func SpokeOfPack(key string) string {
	writer := key[strings.LastIndexByte(key, '-')+1:]
	if spoke, ok := strings.CutPrefix(writer, spokeWriterPrefix); ok {
		return strings.ReplaceAll(spoke, "_", "-")
	}
	return ""
}
