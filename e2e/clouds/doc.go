// Package clouds tests the hub on emulators of Google Cloud Storage and Azure Blob Storage. `make clouds` runs it.
package clouds
