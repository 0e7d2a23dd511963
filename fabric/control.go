package fabric

// ControlFile is an optional interface of a File that carries a request to the node instead of stored
// data. Front ends let clients write to it even on a read-only portal, and sync it when it is closed,
// so that the writer learns whether the request was accepted.
type ControlFile interface {
	File
	Control()
}

// IsControlFile reports whether f is a ControlFile.
func IsControlFile(f File) bool {
	_, ok := f.(ControlFile)
	return ok
}
