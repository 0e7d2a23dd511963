package hubbucket

import "github.com/spokefs/spokefs/storage"

// Layers is the hub's bucket in three layers, each on top of the one before. A node fills it in once it has proved that the bucket
// is its hub's. Content and metadata are written only through Plain.
type Layers struct {
	Owned  *Owned
	Stored storage.Bucket // as stored, possibly encrypted, with its requests counted
	Plain  storage.Bucket // decrypted

	Rollbacks *Rollbacks
}
