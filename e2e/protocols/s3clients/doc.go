// Package s3clients tests the S3 server with real clients, against a hub and a spoke that run as processes. The
// spoke has TLS and virtual hosts. tools.sh installs the clients.
package s3clients
