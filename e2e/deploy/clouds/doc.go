// Package clouds tests the hub on emulators of Google Cloud Storage and Azure Blob Storage.
package clouds
